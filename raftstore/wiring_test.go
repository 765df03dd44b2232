package raftstore_test

import (
	"context"
	"time"

	"lictor/internal/schema"
	"lictor/raftstore"
	"lictor/raftstore/autopilot"
)

func init() {
	raftstore.NewSchema = schema.New
	raftstore.RunAutopilot = func(ctx context.Context, n *raftstore.Node, h raftstore.AutopilotHooks) {
		s := &autopilot.Service{Node: n, Members: h.Members, FetchStats: h.FetchStats, ForceLeave: h.ForceLeave}
		s.Run(ctx, 2*time.Second, func(autopilot.State) {})
	}
}
