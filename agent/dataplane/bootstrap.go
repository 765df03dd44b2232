package dataplane

import (
	"cmp"
	"context"
	"encoding/json"
	"time"

	"github.com/hashicorp/consul/proto-public/pbdataplane"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/types/known/structpb"

	"lictor/catalog"
	"lictor/internal/grpcserver"
	"lictor/internal/mesh/xds/accesslog"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/view"
)

// Bootstrap serves the calls that a pod makes before it starts Envoy.
type Bootstrap struct {
	Gate       *Gate
	Discovery  *Discovery
	Datacenter string
}

// GetSupportedDataplaneFeatures requires any real token.
func (b Bootstrap) GetSupportedDataplaneFeatures(ctx context.Context, _ *pbdataplane.GetSupportedDataplaneFeaturesRequest) (
	*pbdataplane.GetSupportedDataplaneFeaturesResponse, error) {
	b.Discovery.closeIfReturned(ctx) // first, because a server without a leader may be unable to resolve the token
	err := b.Gate.serve(ctx, call{token: grpcserver.Token(ctx)}, func(ctx context.Context, h rpc.Header) error {
		az, err := b.Gate.authenticate(ctx)
		if err != nil {
			return err
		}
		b.Discovery.pods.update(ctx, func(p *pod) { p.client.accessor = az.Accessor() })
		return b.Gate.countRead(ctx, h)
	})
	if err != nil {
		return nil, err
	}
	return &pbdataplane.GetSupportedDataplaneFeaturesResponse{SupportedDataplaneFeatures: []*pbdataplane.DataplaneFeatureSupport{
		{FeatureName: pbdataplane.DataplaneFeatures_DATAPLANE_FEATURES_WATCH_SERVERS, Supported: true},
		{FeatureName: pbdataplane.DataplaneFeatures_DATAPLANE_FEATURES_ENVOY_BOOTSTRAP_CONFIGURATION, Supported: true},
	}}, nil
}

// GetEnvoyBootstrapParams requires service:read on the proxy. Its read barrier shows it a registration or token from just before.
func (b Bootstrap) GetEnvoyBootstrapParams(ctx context.Context, req *pbdataplane.GetEnvoyBootstrapParamsRequest) (
	params *pbdataplane.GetEnvoyBootstrapParamsResponse, err error) {
	//lint:ignore SA1019 releases before 1.3 send only service_id
	id := cmp.Or(req.GetProxyId(), req.GetServiceId())
	q := catalog.ProxyOnNode{Node: cmp.Or(req.GetNodeId(), req.GetNodeName()), ID: id, MergeCentralConfig: true}
	c := call{token: grpcserver.Token(ctx), arguments: map[string]string{"node": q.Node, "proxy_id": q.ID}, waitsForLeader: true}
	ctx, end := b.Discovery.pods.open(ctx, false, func(p *pod) { p.started = time.Now() })
	defer end()
	err = b.Gate.serve(ctx, c, func(ctx context.Context, h rpc.Header) error {
		if q.Node == "" {
			return status.Error(codes.InvalidArgument, "node_name or node_id is required")
		}
		answer, err := b.readProxy(ctx, h, q)
		if err != nil {
			return err
		}
		switch found := answer.Value(); {
		case found.Filtered:
			return status.Errorf(codes.PermissionDenied, "Permission denied: the token lacks service:read on proxy %.256q, or it is not registered", q.ID)
		case found.Node == nil:
			return status.Errorf(codes.NotFound, "proxy %.256q is not registered on node %.256q", q.ID, q.Node)
		default:
			if params, err = b.paramsOf(found.Node.Node, found.Services[0]); err != nil {
				return status.Errorf(codes.Internal, "invalid configuration of proxy %q: %v", q.ID, err)
			}
			return nil
		}
	})
	return params, err
}

// readProxy falls back to this server's state, so that a pod can start on a server that is cut off, and move later. That state does
// not prove that a proxy or token is missing.
func (b Bootstrap) readProxy(ctx context.Context, h rpc.Header, q catalog.ProxyOnNode) (view.Answer[*catalog.NodeServiceList], error) {
	answer, err := view.Read(ctx, b.Gate.Views, catalog.ProxyQuery, &view.Options{Header: h}, q)
	if status.Code(statusOf(err)) != codes.Unavailable || rpc.CodeOf(err) == rpc.Limited {
		return answer, err
	}
	localCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second) // the pod may just have been sent away
	defer cancel()
	stale := &view.Options{Header: h, ReadOptions: state.ReadOptions{Consistency: state.Stale}}
	if local, err := view.Read(localCtx, b.Gate.Views, catalog.ProxyQuery, stale, q); err == nil && local.Value().Node != nil && !local.Value().Filtered {
		return local, nil
	}
	return answer, cmp.Or(context.Cause(ctx), err)
}

func (b Bootstrap) paramsOf(node string, proxy *catalog.Instance) (*pbdataplane.GetEnvoyBootstrapParamsResponse, error) {
	params := &pbdataplane.GetEnvoyBootstrapParamsResponse{Identity: proxy.ProxiedService(), Namespace: "default", Partition: "default",
		Datacenter: b.Datacenter, NodeName: node, Config: new(structpb.Struct)}
	//lint:ignore SA1019 consul-dataplane reads it
	params.Service = params.Identity
	if len(proxy.Proxy.Config) > 0 {
		text, err := json.Marshal(proxy.Proxy.Config)
		if err != nil {
			return nil, err
		}
		if err := params.Config.UnmarshalJSON(text); err != nil {
			return nil, err
		}
	}
	loggers, err := accesslog.Filter(proxy.Proxy.AccessLogs)
	if err != nil {
		return nil, err
	}
	for _, logger := range loggers {
		text, err := protojson.Marshal(logger)
		if err != nil {
			return nil, err
		}
		params.AccessLogs = append(params.AccessLogs, string(text))
	}
	return params, nil
}
