package consulwire

import (
	"context"

	"lictor/internal/mesh/configentry"
	"lictor/internal/mesh/serviceconfig"
)

// A ServiceConfigRequest names its upstreams in either of two forms.
type ServiceConfigRequest struct {
	QueryRequest
	Name, Mode           string
	MeshGateway          configentry.MeshMode
	UpstreamServiceNames []serviceconfig.UpstreamID
	UpstreamIDs          []OlderUpstreamID
}

// An OlderUpstreamID names an upstream in the form that has no peer.
type OlderUpstreamID struct{ ID string }

// Current converts the ID to the current form.
func (older OlderUpstreamID) Current() (id serviceconfig.UpstreamID) {
	id.ServiceName.Name = older.ID
	return id
}

// An OlderUpstreamConfig is the central configuration of an upstream in the older form.
type OlderUpstreamConfig struct {
	Upstream OlderUpstreamID
	Config   map[string]any
}

// A ServiceConfigReply lists the upstreams in the form of the request.
type ServiceConfigReply struct {
	serviceconfig.Resolved
	UpstreamIDConfigs []OlderUpstreamConfig `codec:",omitempty"`
	QueryMeta
}

// serveServiceConfig recognizes the form by the request's keys, not their values: a transparent proxy may name no upstream,
// and still gets their configuration.
func serveServiceConfig(ctx context.Context, a *Adapter, body []byte) (any, error) {
	var keys map[string]any
	_ = Decode(body, &keys) // readMethod reports invalid arguments
	_, current := keys["UpstreamServiceNames"]
	_, older := keys["UpstreamIDs"]
	return readMethod(func(ctx context.Context, a *Adapter, args *ServiceConfigRequest) ([]byte, error) {
		return resolveServiceConfig(ctx, a, args, older && !current)
	}).Serve(ctx, a, body)
}

func resolveServiceConfig(ctx context.Context, a *Adapter, args *ServiceConfigRequest, olderForm bool) ([]byte, error) {
	upstreams := args.UpstreamServiceNames
	if len(upstreams) == 0 && len(args.UpstreamIDs) > 0 {
		upstreams, olderForm = ConvertRows(args.UpstreamIDs, OlderUpstreamID.Current), true
	}
	resolved, meta, err := queryMeshDocument[serviceconfig.Resolved](ctx, a, &args.QueryRequest, serviceconfig.Query, serviceconfig.Request{
		Service: args.Name, Mode: args.Mode, MeshGateway: args.MeshGateway.Mode, Upstreams: serviceconfig.UpstreamList(upstreams),
	})
	if err != nil {
		return nil, err
	}
	reply := ServiceConfigReply{Resolved: resolved, QueryMeta: meta}
	if olderForm {
		reply.UpstreamConfigs = nil
		for _, c := range resolved.UpstreamConfigs {
			if c.Upstream.Peer == "" {
				reply.UpstreamIDConfigs = append(reply.UpstreamIDConfigs, OlderUpstreamConfig{OlderUpstreamID{c.Upstream.ServiceName.Name}, c.Config})
			}
		}
	}
	return Encode(reply)
}
