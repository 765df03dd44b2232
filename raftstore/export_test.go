package raftstore

import (
	"context"

	"lictor/internal/session"
)

// The tests use the real schema and autopilot. Both import this package, so wiring_test.go supplies them.
var (
	NewSchema    func(*session.Delays) *Schema
	RunAutopilot func(context.Context, *Node, AutopilotHooks)
)

// AutopilotHooks connect autopilot to a test cluster.
type AutopilotHooks struct {
	Members    func() []Member
	FetchStats func(context.Context, Member) (LogStats, error)
	ForceLeave func(Member)
}
