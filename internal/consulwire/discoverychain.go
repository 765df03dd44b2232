package consulwire

import (
	"context"

	"lictor/internal/mesh/discoverychain"
	"lictor/internal/rpc"
)

var discoveryChainMethods = map[string]Method{
	"DiscoveryChain.Get": readMethod(discoveryChainGet),
}

type discoveryChainRequest struct {
	queryRequest
	discoverychain.Overrides
	Name                 string
	EvaluateInDatacenter string
}

type discoveryChainReply struct {
	Chain *discoverychain.Chain
	queryMeta
}

func discoveryChainGet(ctx context.Context, a *Adapter, args *discoveryChainRequest) (discoveryChainReply, error) {
	if args.Name == "" {
		return discoveryChainReply{}, rpc.Errorf(rpc.Invalid, "Must provide service name")
	}
	req := discoverychain.Request{Service: args.Name, Datacenter: args.EvaluateInDatacenter}
	if err := req.SetOverrides(args.Overrides); err != nil {
		return discoveryChainReply{}, rpc.Errorf(rpc.Invalid, "%v", err)
	}
	reply, meta, err := queryMeshDocument[discoveryChainReply](ctx, a, &args.queryRequest, discoverychain.Query, req)
	reply.queryMeta = meta
	return reply, err
}
