package autopilot_test

import (
	"lictor/internal/schema"
	"lictor/raftstore"
	"lictor/raftstore/autopilot"
)

func init() {
	autopilot.NewSchema = func() *raftstore.Schema { return schema.New(nil) }
}
