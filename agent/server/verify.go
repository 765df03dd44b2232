package server

import (
	"context"

	"lictor/raftstore/verify"
)

// newVerifier builds the replica verification service.
func (s *Server) newVerifier() *verify.Service {
	return verify.New(verify.Config{Node: s.Raft, NameOf: s.directory.nameOf, Call: s.Router.CallServer,
		Go: func(task func(context.Context)) { s.Go(func() { task(s.Context) }) }})
}
