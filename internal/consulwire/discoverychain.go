package consulwire

import (
	"context"

	"lictor/internal/mesh/discoverychain"
	"lictor/internal/rpc"
)

var discoveryChainMethods = map[string]Method{
	"DiscoveryChain.Get": readMethod(discoveryChainGet),
}

type DiscoveryChainRequest struct {
	QueryRequest
	discoverychain.Overrides
	Name                 string
	EvaluateInDatacenter string
}

type DiscoveryChainReply struct {
	Chain *discoverychain.Chain
	QueryMeta
}

func discoveryChainGet(ctx context.Context, a *Adapter, args *DiscoveryChainRequest) (DiscoveryChainReply, error) {
	if args.Name == "" {
		return DiscoveryChainReply{}, rpc.Errorf(rpc.Invalid, "Must provide service name")
	}
	req := discoverychain.Request{Service: args.Name, Datacenter: args.EvaluateInDatacenter}
	if err := req.SetOverrides(args.Overrides); err != nil {
		return DiscoveryChainReply{}, rpc.Errorf(rpc.Invalid, "%v", err)
	}
	reply, meta, err := queryMeshDocument[DiscoveryChainReply](ctx, a, &args.QueryRequest, discoverychain.Query, req)
	reply.QueryMeta = meta
	return reply, err
}
