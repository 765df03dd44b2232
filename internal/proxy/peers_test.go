package proxy

import (
	"errors"
	"testing"
)

// The connect rows of an imported service are the peer's gateways. The resolver has no watches here, so reading them would panic.
func TestPeersAreNeverResolved(t *testing.T) {
	r := resolver{snapshot: &snapshot{settings: &Settings{}}, upstream: &Upstream{DestinationName: "api", DestinationPeer: "east"}}
	if route := r.route(); !errors.Is(route.err, errPeer) || len(route.targets) > 0 {
		t.Errorf("an upstream in a peer has the error %v and the targets %v", route.err, route.targets)
	}
	if endpoints, err := r.endpoints(&target{Service: "api", Peer: "east"}); !errors.Is(err, errPeer) || len(endpoints) > 0 {
		t.Errorf("a redirect to a peer has the error %v and the endpoints %v", err, endpoints)
	}
}
