package outbound

import (
	"testing"

	"lictor/catalog"
	"lictor/internal/rpc"
)

func TestPeerServiceDoesNotGetLocalVirtualIP(t *testing.T) {
	const localIP = "240.0.0.1"
	c := clientOf("1.21.4", func(string, fields) any { return localIP })
	ip, err := fetch(t, c, rpc.Header{}, catalog.VirtualAddressQuery, catalog.VirtualAddress{Service: "web"})
	if ip != localIP || err != nil {
		t.Errorf("a local service: got %q, %v", ip, err)
	}
	ip, err = fetch(t, c, rpc.Header{}, catalog.VirtualAddressQuery, catalog.VirtualAddress{Service: "web", Peer: "far"})
	if ip != "" || rpc.CodeOf(err) != rpc.NotImplemented {
		t.Errorf("a peer's service: got %q, %v", ip, err)
	}
}
