package diagnose

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"lictor/catalog"
	"lictor/internal/peering"
)

// maxPeerReads limits the discovery chains, and also the imported services, that one diagnosis reads.
const maxPeerReads = 100

type gatewayMode struct{ Mode string }

// A peerTarget is a service of a cluster peer.
type peerTarget struct{ peer, service string }

func (t peerTarget) String() string { return fmt.Sprintf("service %q of peer %q", t.service, t.peer) }

// peerUse says how a peerTarget is called.
type peerUse struct{ builtinProxy, localGateway bool }

// A peerSearch collects the services of peers that a service's upstreams lead to.
type peerSearch struct {
	*diagnosis
	targets   map[peerTarget]peerUse
	chains    map[chainKey]map[string]chainTarget
	truncated bool
}

type chainKey struct{ service, datacenter string }

type chainTarget struct {
	Service, Peer string
	MeshGateway   gatewayMode
}

type meshSidecar struct {
	Meta  map[string]string
	Proxy struct {
		MeshGateway gatewayMode
		Upstreams   []struct {
			DestinationType, DestinationName, DestinationPeer, Datacenter string
			MeshGateway                                                   gatewayMode
		}
	}
}

// peerUpstreams explains why calls to peers fail. It reports no finding: a service with such an upstream has exit code 0, and scripts rely on that.
func (d *diagnosis) peerUpstreams(ctx context.Context, name string) {
	s := peerSearch{diagnosis: d, targets: map[peerTarget]peerUse{}, chains: map[chainKey]map[string]chainTarget{}}
	s.addChain(ctx, chainKey{service: name}, "", false) // gateways and transparent proxies call it without an upstream
	var sidecars []struct{ Service meshSidecar }
	_ = d.client.Get(ctx, "/v1/health/connect/"+name, url.Values{"merge-central-config": {""}}, &sidecars) // builtinProxies reports unreadable sidecars
	for _, sidecar := range sidecars {
		s.addSidecar(ctx, sidecar.Service)
	}
	if s.truncated {
		d.note("only %d upstreams of %s were checked for services of peers", maxPeerReads, name)
	}
	if len(s.targets) == 0 {
		return
	}
	var peerings []peering.Peering
	err := d.client.Get(ctx, "/v1/peerings", nil, &peerings)
	if err != nil {
		d.note("failed to list the peerings, which needs peering:read: %s", err)
	}
	for _, t := range slices.SortedFunc(maps.Keys(s.targets), func(a, b peerTarget) int { return cmp.Compare(a.String(), b.String()) }) {
		var p *peering.Peering
		if i := slices.IndexFunc(peerings, func(p peering.Peering) bool { return p.Name == t.peer }); i >= 0 {
			p = &peerings[i]
		} else if err == nil {
			d.note("%s is unreachable: there is no such peering. Create it with lictor peering generate-token and establish; %s", t, peering.MeshHint)
			continue
		}
		d.explainPeerTarget(ctx, t, s.targets[t], p)
	}
}

func (s *peerSearch) addSidecar(ctx context.Context, sidecar meshSidecar) {
	builtin := sidecar.Meta[catalog.BuiltinProxyMeta] != ""
	for _, u := range sidecar.Proxy.Upstreams {
		switch mode := cmp.Or(u.MeshGateway.Mode, sidecar.Proxy.MeshGateway.Mode); {
		case u.DestinationType == "prepared_query" || u.DestinationName == "*":
		case u.DestinationPeer != "":
			s.add(u.DestinationPeer, u.DestinationName, peerUse{builtin, mode == "local"})
		default:
			s.addChain(ctx, chainKey{u.DestinationName, u.Datacenter}, mode, builtin)
		}
	}
}

// addChain adds the redirects and failovers to peers. A chain that the token cannot read is left out.
func (s *peerSearch) addChain(ctx context.Context, key chainKey, mode string, builtin bool) {
	if _, known := s.chains[key]; !known {
		if len(s.chains) > maxPeerReads {
			s.truncated = true
			return
		}
		var response struct {
			Chain struct{ Targets map[string]chainTarget }
		}
		query := url.Values{}
		if key.datacenter != "" {
			query.Set("compile-dc", key.datacenter)
		}
		_ = s.client.Get(ctx, "/v1/discovery-chain/"+key.service, query, &response)
		s.chains[key] = response.Chain.Targets
	}
	for _, t := range s.chains[key] {
		if t.Peer != "" {
			s.add(t.Peer, t.Service, peerUse{builtin, cmp.Or(mode, t.MeshGateway.Mode) == "local"})
		}
	}
}

func (s *peerSearch) add(peer, service string, use peerUse) {
	t := peerTarget{strings.ToLower(peer), service}
	old, known := s.targets[t]
	if !known && len(s.targets) == maxPeerReads {
		s.truncated = true
		return
	}
	s.targets[t] = peerUse{old.builtinProxy || use.builtinProxy, old.localGateway || use.localGateway}
}

// explainPeerTarget takes nil for a peering that the token cannot read.
func (d *diagnosis) explainPeerTarget(ctx context.Context, t peerTarget, use peerUse, p *peering.Peering) {
	if use.builtinProxy {
		d.note("%s is unreachable for the built-in proxy, which cannot call peers: use Envoy", t)
	}
	if cause := peeringCause(p); cause != "" {
		d.note("%s is unreachable: %s", t, cause)
		return
	}
	if p != nil && p.State == peering.Failing {
		d.note("the peering with %s is FAILING, so calls use its last known gateways and health. The leader's log has the cause", t.peer)
	}
	var gateways []serviceInstance
	if err := d.client.Get(ctx, "/v1/health/connect/"+t.service, url.Values{"peer": {t.peer}}, &gateways); err != nil {
		d.note("failed to read %s: %s", t, err)
		return
	}
	switch cause := importCause(t, p, gateways); {
	case cause != "":
		d.note("%s is unreachable: %s", t, cause)
	case use.localGateway && d.lacksMeshGateway(ctx):
		d.note("%s is unreachable: the mesh gateway mode is local, but this datacenter has no healthy mesh gateway that the token can read", t)
	case !use.builtinProxy:
		d.ok("%s is exported and healthy. The peer's intentions decide who may call it", t)
	}
}

// peeringCause returns why a peering carries no mesh traffic, or "" if it does or is nil.
func peeringCause(p *peering.Peering) string {
	switch {
	case p == nil:
		return ""
	case p.State == peering.Terminated:
		return "the peer has deleted the peering. Establish it again with a new token"
	case !p.Mesh:
		return "mesh traffic is off in this cluster; " + peering.MeshHint
	case !p.PeerMesh && p.State != peering.Active:
		return "the peering is " + p.State + ", not ACTIVE. Establish it, or read the leader's log for why the clusters do not connect"
	case !p.PeerMesh:
		return "mesh traffic is off in the peer, or its servers are older than 0.9.0; " + peering.MeshHint
	}
	return ""
}

// importCause returns why the connect rows of an imported service, one for each of the peer's gateways, offer no way to it.
func importCause(t peerTarget, p *peering.Peering, gateways []serviceInstance) string {
	isService := func(name string) bool { return strings.EqualFold(name, t.service) }
	switch {
	case slices.ContainsFunc(gateways, isUsable):
		return ""
	case len(gateways) > 0:
		return "it has no healthy instance with Envoy on an agent of 0.9.0 or later, or all of the peer's mesh gateways are critical. " +
			"Run lictor troubleshoot service for both in the peer"
	case p == nil:
		return "it is not exported, the peer has no mesh gateway, or the peering has no mesh traffic; " + peering.MeshHint
	case !slices.ContainsFunc(p.StreamStatus.ImportedServices, isService):
		return "the peer does not export it. Run lictor services export there; a wildcard export covers only registered services"
	}
	return "it is exported, but the peer has no mesh gateway, the service has no sidecar there, or this token cannot read imported services"
}

func isUsable(i serviceInstance) bool {
	return !slices.ContainsFunc(i.Checks, func(c healthCheck) bool { return c.Status == catalog.Critical })
}

// lacksMeshGateway reports whether the datacenter has no healthy mesh gateway. It is false if the catalog cannot be read.
func (d *diagnosis) lacksMeshGateway(ctx context.Context) bool {
	var names map[string][]string
	if d.client.Get(ctx, "/v1/catalog/services", url.Values{"filter": {`ServiceKind == "mesh-gateway"`}}, &names) != nil {
		return false
	}
	for name := range names {
		var gateways []serviceInstance
		if d.client.Get(ctx, "/v1/health/service/"+name, nil, &gateways) != nil || slices.ContainsFunc(gateways, isUsable) {
			return false
		}
	}
	return true
}
