package consulwire

import (
	"context"

	"lictor/internal/rpc"
	"lictor/raftstore"
)

var statusMethods = map[string]Method{
	"Status.Leader": readMethod(statusLeader),
	"Status.Peers":  readMethod(statusPeers),
	"Status.Ping":   readMethod(statusPing),
}

// statusRequest omits the token: the status is public, even with an unknown token.
type statusRequest struct{ Datacenter string }

func statusLeader(ctx context.Context, a *Adapter, args *statusRequest) (string, error) {
	return raftstore.LeaderMethod.Call(ctx, a.Caller, rpc.Header{Datacenter: args.Datacenter}, &struct{}{})
}

func statusPeers(ctx context.Context, a *Adapter, args *statusRequest) ([]string, error) {
	return raftstore.PeersMethod.Call(ctx, a.Caller, rpc.Header{Datacenter: args.Datacenter}, &struct{}{})
}

func statusPing(context.Context, *Adapter, *statusRequest) (struct{}, error) { return struct{}{}, nil }
