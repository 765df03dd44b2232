package authz

import (
	"regexp"
	"slices"
	"strings"

	rbacv3 "github.com/envoyproxy/go-control-plane/envoy/config/rbac/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"

	"lictor/internal/mesh/configentry"
)

// PeerHeader is where a mesh gateway names the caller of an HTTP service: the peer, a space, and the URIs of its certificate.
const PeerHeader = "x-lictor-peer"

// A Peer is a cluster whose services can call. Federated datacenters share their roots, so only its own datacenter counts.
type Peer struct {
	Name         string
	TrustDomains []string
	Datacenter   string
}

// A caller selects whose intentions a policy applies. The zero value stands for local services.
type caller struct {
	Peer
	relayed bool // by the mesh gateway; otherwise the connection has the peer's certificate
}

// ForPeer returns the policy for a filter chain that trusts only the roots of one peer.
func (p Policy) ForPeer(peer Peer) Policy { return p.of(caller{Peer: peer}) }

func (p Policy) of(c caller) Policy {
	p.caller, p.RelayedPeers, p.RefuseGateway, p.AnyTrustDomain = c, nil, false, false
	return p
}

func (p Policy) relayed() (all []Policy) {
	for _, peer := range p.RelayedPeers {
		all = append(all, p.of(caller{peer, true}))
	}
	return all
}

// localWildcard returns the local intention that decides for a peer's services if none names them, or nil. It can only restrict.
func (p Policy) localWildcard(sorted []*configentry.Intention) *configentry.Intention {
	local := slices.DeleteFunc(slices.Clone(sorted), func(i *configentry.Intention) bool { return i.SourcePeer != "" || i.SourceName != wildcard })
	if !p.DefaultAllow || len(local) == 0 {
		return nil
	}
	return local[max(0, slices.IndexFunc(local, func(i *configentry.Intention) bool { return i.Action == configentry.Deny }))]
}

// peerIdentity matches the services of the policy's peer whose names match a subexpression.
func (p Policy) peerIdentity(name string) *rbacv3.Principal {
	id := "spiffe://" + alternatives(p.caller.TrustDomains) + "/ns/default/dc/" + regexp.QuoteMeta(p.caller.Datacenter) + "/svc/" + name
	if !p.caller.relayed {
		return authenticated(id)
	}
	gateway := authenticated("spiffe://" + alternatives(p.TrustDomains) + "/gateway/mesh/dc/" + regexp.QuoteMeta(p.Datacenter))
	header := &routev3.HeaderMatcher{Name: PeerHeader,
		HeaderMatchSpecifier: &routev3.HeaderMatcher_StringMatch{StringMatch: regex("^" + regexp.QuoteMeta(p.caller.Name) + " " + id + "$")}}
	return allIDs(gateway, &rbacv3.Principal{Identifier: &rbacv3.Principal_Header{Header: header}})
}

func authenticated(pattern string) *rbacv3.Principal {
	return &rbacv3.Principal{Identifier: &rbacv3.Principal_Authenticated_{Authenticated: &rbacv3.Principal_Authenticated{
		PrincipalName: regex("^" + pattern + "$"),
	}}}
}

func anyGateway() *rbacv3.Principal { return authenticated("spiffe://[^/]+/gateway/mesh/dc/.*") }

// addPeerRules adds the rules of the relayed peers. Under default allow, it denies the mesh gateway unless it speaks for one of them.
func (p Policy) addPeerRules(rules *rbacv3.RBAC, http bool) {
	unknown := []*rbacv3.Principal{anyGateway()}
	for _, peer := range p.relayed() {
		unknown = append(unknown, notID(peer.identity(wildcard)))
		for name, policy := range peer.rules(http).Policies {
			rules.Policies[name+"-peer-"+peer.caller.Name] = policy
		}
	}
	if p.DefaultAllow && p.RefuseGateway {
		rules.Policies["lictor-mesh-gateway"] = &rbacv3.Policy{Principals: []*rbacv3.Principal{allIDs(unknown...)}, Permissions: []*rbacv3.Permission{allRules()}}
	}
}

func (c caller) isSource(i *configentry.Intention) bool {
	return strings.EqualFold(i.SourcePeer, c.Name)
}
