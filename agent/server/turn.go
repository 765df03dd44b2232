package server

import (
	"context"

	"lictor/raftstore/autopilot"
)

// AwaitTurn is autopilot.Service.AwaitTurn.
func (s *Server) AwaitTurn(ctx context.Context, how autopilot.Stop) (release func(), err error) {
	return s.services.autopilot.AwaitTurn(ctx, how)
}

// MarkStopping is autopilot.Service.MarkStopping. It does nothing if the server has failed to start.
func (s *Server) MarkStopping() {
	if s.services != nil {
		s.services.autopilot.MarkStopping()
	}
}
