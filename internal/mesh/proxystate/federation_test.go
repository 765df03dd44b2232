package proxystate

import (
	"testing"

	"lictor/catalog"
	"lictor/internal/federationstate"
)

// The proxy's own token applies while the servers do not know that of its registration.
func TestWeakerTokenDoesNotRemoveRoutesToServers(t *testing.T) {
	gateway := &catalog.Entry{Node: &catalog.Node{Node: "g"}, Service: &catalog.Instance{Service: "mesh-gateway"}}
	former := federationstate.Routes{InEffect: true, Servers: []federationstate.Server{{Node: "s1"}}, Gateways: map[string][]*catalog.Entry{"dc2": {gateway}}}
	for rules, want := range map[string]int{writeWeb: 1, webIdentity: 0} {
		current := federationstate.Routes{InEffect: true, Gateways: map[string][]*catalog.Entry{}}
		b := &builder{stream: authorizer(rules)}
		if got := b.keepUnreadableRoutes(current, former); len(got.Servers) != want || len(got.Gateways) != want || len(current.Gateways) > 0 {
			t.Errorf("with the rules %s: got %+v from %+v, want %d servers and datacenters", rules, got, current, want)
		}
	}
}
