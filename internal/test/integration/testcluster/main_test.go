package testcluster

import (
	"runtime/debug"
	"testing"
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(400) // trades memory for CPU
	m.Run()
}
