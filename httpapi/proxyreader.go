package httpapi

import (
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"slices"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/mesh/configentry"
	"lictor/internal/mesh/discoverychain"
	"lictor/internal/proxy/proxycheck"
	"lictor/internal/rpc"
	"lictor/internal/view"
)

// A proxyReader implements proxycheck.Cluster with the views of this agent's datacenter, and the token of one request.
type proxyReader struct {
	server   *Server
	caller   *http.Request
	filtered bool
}

func readForProxies[A comparable, R any](ctx context.Context, p *proxyReader, q rpc.Query[A, R], args A) (value R, err error) {
	opts := new(view.Options)
	opts.Token, opts.Source = requestToken(p.caller), clientSource(p.caller)
	answer, err := view.Read(ctx, p.server.Views, q, opts, args)
	if err != nil {
		return value, err
	}
	p.filtered = p.filtered || answer.Result.Filtered()
	return answer.Value(), nil
}

// Filtered tells a caller without a token nothing, like markFiltered.
func (p *proxyReader) Filtered() bool { return p.filtered && requestToken(p.caller) != "" }

func (p *proxyReader) Sidecars(ctx context.Context, service string) ([]proxycheck.Sidecar, error) {
	return p.instances(ctx, catalog.ServiceNodes{Service: service, Connect: true})
}

func (p *proxyReader) Instances(ctx context.Context, proxyService string) ([]proxycheck.Sidecar, error) {
	return p.instances(ctx, catalog.ServiceNodes{Service: proxyService})
}

func (p *proxyReader) instances(ctx context.Context, args catalog.ServiceNodes) ([]proxycheck.Sidecar, error) {
	listing, err := readForProxies(ctx, p, catalog.ServiceNodesQuery, args)
	var sidecars []proxycheck.Sidecar
	for _, row := range listing.Rows {
		sidecars = append(sidecars, proxycheck.Sidecar{
			Node: row.Node, Datacenter: row.Datacenter,
			ServiceKind: row.ServiceKind, ServiceID: row.ServiceID, ServiceMeta: row.ServiceMeta, ServiceProxy: row.ServiceProxy,
		})
	}
	return sidecars, err
}

func (p *proxyReader) ServiceNames(ctx context.Context, filter string) ([]string, error) {
	services, err := readForProxies(ctx, p, catalog.ServicesQuery, catalog.Services{Filter: filter})
	return slices.Sorted(maps.Keys(services.Tags)), err
}

func (p *proxyReader) Agents(context.Context) ([]proxycheck.Agent, error) {
	az, err := p.server.authorizer(p.caller)
	if err != nil {
		return nil, err
	}
	var agents []proxycheck.Agent
	for _, m := range p.server.Pools.Members(false) {
		if az.Allow(acl.Node, m.Name, acl.Read) {
			agents = append(agents, proxycheck.Agent{Name: m.Name, Release: m.Release, Tags: m.Tags})
		}
	}
	return agents, nil
}

func (p *proxyReader) Entry(ctx context.Context, kind, name string, out any) error {
	listing, err := readForProxies(ctx, p, configentry.GetQuery, configentry.Get{Kind: kind, Name: name})
	if err != nil || len(listing.Rows) == 0 {
		return err
	}
	return json.Unmarshal([]byte(listing.Rows[0].Text), out)
}

func (p *proxyReader) Intentions(ctx context.Context, destination string) ([]*configentry.Intention, error) {
	document, err := readForProxies(ctx, p, configentry.MatchQuery, configentry.Match{Names: catalog.ListOf(destination)})
	if err != nil {
		return nil, err
	}
	var matches map[string][]*configentry.Intention
	err = json.Unmarshal([]byte(document.Text), &matches)
	return matches[destination], err
}

func (p *proxyReader) Chain(ctx context.Context, service string) (json.RawMessage, error) {
	document, err := readForProxies(ctx, p, discoverychain.Query, discoverychain.Request{Service: service})
	return json.RawMessage(document.Text), err
}
