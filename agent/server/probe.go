package server

import (
	"context"
	"errors"

	"lictor/agent/router"
	"lictor/internal/rpc"
	"lictor/raftstore"
)

// A prober sends Raft's probes to other servers.
type prober struct{ pool *router.Pool }

// send implements raftstore.Config.SendProbe.
func (p prober) send(ctx context.Context, id, address string, request *raftstore.ProbeRequest) (report raftstore.ProbeReport, err error) {
	body, err := rpc.Append(nil, request)
	if err != nil {
		return report, err
	}
	reply, err := p.pool.CallUnpooled(ctx, rpc.Target{ID: id, Address: address}, rpc.Header{Direct: true}, raftstore.ProbeMethod.Name, body)
	var broken *rpc.ConnError
	switch {
	case err == nil:
		err = rpc.Decode(reply, &report)
	case ctx.Err() == nil && !errors.As(err, &broken) && !errors.Is(err, context.DeadlineExceeded):
		err = nil // the server responded, but is shedding load
	}
	return report, router.ExplainDialError(err)
}
