package troubleshoot

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"lictor/internal/apiclient"
	"lictor/internal/peering"
)

// A peerTarget is a service of a cluster peer.
type peerTarget struct{ peer, service string }

func (t peerTarget) String() string { return fmt.Sprintf("service %q of peer %q", t.service, t.peer) }

// peerUse says how a peerTarget is called.
type peerUse struct{ builtinProxy, localGateway bool }

// explainPeers explains why calls to the collected services of peers fail.
func (s *meshSearch) explainPeers(ctx context.Context) {
	if len(s.targets) == 0 {
		return
	}
	var peerings []peering.Peering
	err := s.client.Get(ctx, "/v1/peerings", nil, &peerings)
	if err != nil {
		s.note("failed to list the peerings, which needs peering:read: %s", err)
	}
	for _, t := range slices.SortedFunc(maps.Keys(s.targets), func(a, b peerTarget) int { return cmp.Compare(a.String(), b.String()) }) {
		var p *peering.Peering
		if i := slices.IndexFunc(peerings, func(p peering.Peering) bool { return p.Name == t.peer }); i >= 0 {
			p = &peerings[i]
		} else if err == nil {
			s.note("%s is unreachable: there is no such peering. Create it with lictor peering generate-token and establish", t)
			continue
		}
		s.explainPeerTarget(ctx, t, s.targets[t], p)
	}
}

// addPeerTargets collects the service of a peer that an upstream names, or its redirects and failovers to peers.
func (s *meshSearch) addPeerTargets(ctx context.Context, c meshCall) {
	if c.query {
		return
	}
	if c.peer != "" {
		s.add(c.peer, c.service, peerUse{c.builtin, c.mode == "local"})
		return
	}
	if chain := s.chain(ctx, c.chainKey); chain != nil {
		for _, t := range chain.Targets {
			if t.Peer != "" {
				s.add(t.Peer, t.Service, peerUse{c.builtin, cmp.Or(c.mode, t.MeshGateway.Mode) == "local"})
			}
		}
	}
}

func (s *meshSearch) add(peer, service string, use peerUse) {
	t := peerTarget{strings.ToLower(peer), service}
	old, known := s.targets[t]
	if !known && len(s.targets) == maxMeshReads {
		s.truncated = true
		return
	}
	s.targets[t] = peerUse{old.builtinProxy || use.builtinProxy, old.localGateway || use.localGateway}
}

// explainPeerTarget takes nil for a peering that the token cannot read.
func (s *meshSearch) explainPeerTarget(ctx context.Context, t peerTarget, use peerUse, p *peering.Peering) {
	if use.builtinProxy {
		s.note("%s is unreachable for the built-in proxy, which cannot call peers: use Envoy", t)
	}
	if cause := peeringCause(p); cause != "" {
		s.note("%s is unreachable: %s", t, cause)
		return
	}
	if p != nil && p.State == peering.Failing {
		s.note("the peering with %s is FAILING, so calls use its last known gateways and health. The leader's log has the cause", t.peer)
	}
	gateways, _, err := s.client.ConnectHealth(ctx, t.service, url.Values{"peer": {t.peer}})
	if err != nil {
		s.note("failed to read %s: %s", t, err)
		return
	}
	switch cause := importCause(t, p, gateways); {
	case cause != "":
		s.note("%s is unreachable: %s", t, cause)
	case use.localGateway && s.meshGateways(ctx, s.home).lacking():
		s.note("%s is unreachable: the mesh gateway mode is local, but this datacenter has no healthy mesh gateway that the token can read", t)
	case !use.builtinProxy:
		addLine(&s.imports, "%s is exported and healthy. The peer's intentions decide who may call it", t)
		from := "the sidecars"
		if use.localGateway {
			from = "the local mesh gateways"
			if local := s.meshGateways(ctx, s.home); local.known {
				from += " at " + dialed(local.healthy, false)
			}
		}
		addLine(&s.imports, "%s dial the mesh gateways of peer %q at %s", from, t.peer, dialed(usable(gateways, false), true))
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
		return "mesh traffic is off in the peer; " + peering.MeshHint
	}
	return ""
}

// importCause returns why the connect rows of an imported service, one for each of the peer's gateways, offer no way to it.
func importCause(t peerTarget, p *peering.Peering, gateways []apiclient.ServiceEntry) string {
	isService := func(name string) bool { return strings.EqualFold(name, t.service) }
	switch {
	case len(usable(gateways, false)) > 0:
		return ""
	case len(gateways) > 0:
		return "it has no healthy instance with Envoy on a Lictor agent, or all of the peer's mesh gateways are critical. " +
			"Run lictor troubleshoot service for both in the peer"
	case p == nil:
		return "it is not exported, the peer has no mesh gateway, or the peering has no mesh traffic; " + peering.MeshHint
	case !slices.ContainsFunc(p.StreamStatus.ImportedServices, isService):
		return "the peer does not export it. Run lictor services export there; " +
			"a wildcard export covers only registered services, and names with a resolver, router or splitter"
	}
	return "it is exported, but the peer has no mesh gateway, the service has no sidecar there, or this token cannot read imported services"
}
