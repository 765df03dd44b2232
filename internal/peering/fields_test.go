package peering

import (
	"testing"

	"lictor/catalog"
	"lictor/internal/test/kit/fieldcheck"
)

func TestEveryFieldOfServiceReachesPeer(t *testing.T) {
	const mesh, importer = "a peer calls through the mesh gateways", "set by the importing cluster"
	fieldcheck.Conversion[catalog.Instance]{
		Convert: func(i *catalog.Instance) any {
			var received Instance
			encoded, err := InstanceOf(&catalog.Entry{Node: &catalog.Node{Node: i.Node}, Service: i}).MarshalMsg(nil)
			if err == nil {
				_, err = received.UnmarshalMsg(encoded)
			}
			if err != nil {
				t.Fatal(err)
			}
			return received.entry("dc2").Service
		},
		Dropped: map[string]string{
			"Kind": mesh, "Proxy": mesh, "Connect": mesh, "PeerName": importer, "CreateIndex": importer, "ModifyIndex": importer,
			"SocketPath": "unreachable from another host",
		},
	}.Run(t)
}
