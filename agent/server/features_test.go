package server

import (
	"testing"
	"time"

	"lictor/gossip"
)

func TestServerTagsFitInGossip(t *testing.T) {
	const limit = 512 // memberlist's
	const id = "adf4238a-882b-9ddc-4a9d-5b6758e4159e"
	tags := gossip.Tags{Server: true, Datacenter: string(make([]byte, 64)), ID: id, ClusterID: id, Build: "1.21.4:abcdef12", Lictor: true,
		ReconnectTimeout: 100 * time.Hour, Ports: gossip.Ports{Server: 65535, WAN: 65535, GRPC: 65535, GRPCTLS: 65535}, Transport: gossip.OverTLS,
		Expect: 5, ACLs: "1", ReadReplica: true, TLS: true, ConfigEntryVersion: 1, ServerFeatures: Features(), Features: []string{"fs", "si"}}
	size := 4 // serf's magic byte and the MessagePack map header
	for key, value := range tags.Encode() {
		size += 1 + len(key) + 1 + len(value)
		if len(value) > 31 {
			size += 2
		}
	}
	if size > limit {
		t.Errorf("the tags take %d bytes, more than %d", size, limit)
	}
}
