package grpcapi

import (
	"testing"

	"lictor/catalog"
	"lictor/internal/test/kit/fieldcheck"
)

const (
	enterprise = "only Consul Enterprise has namespaces and partitions"
	unrecorded = "not encoded: its field number has to come from a recording of Consul"
)

func TestEveryFieldOfServiceIsEncoded(t *testing.T) {
	fieldcheck.Conversion[catalog.Instance]{
		Opaque: true,
		Convert: func(i *catalog.Instance) any {
			m, err := encodeService(i)
			if err != nil {
				t.Fatal(err)
			}
			return m
		},
		Dropped: map[string]string{
			"Node": "sent beside the service", "Connect.SidecarService": "has no effect in the catalog",
			"Ports": "Consul 1.21 has no named ports", "Proxy.Expose.Port": "not in Consul's API",
			"Proxy.Upstreams.DestinationNamespace": enterprise, "Proxy.Upstreams.DestinationPartition": enterprise,
			"Proxy.Upstreams.CentrallyConfigured": unrecorded, "Proxy.MutualTLSMode": unrecorded, "PeerName": unrecorded,
			"Proxy.EnvoyExtensions.ConsulVersion": unrecorded, "Proxy.EnvoyExtensions.EnvoyVersion": unrecorded,
			"Connect.PeerMeta": "proxies on Consul agents take no part in mesh traffic between peers",
		},
	}.Run(t)
}

func TestEveryFieldOfCheckIsEncoded(t *testing.T) {
	fieldcheck.Conversion[catalog.Check]{
		Opaque:  true,
		Convert: func(c *catalog.Check) any { return encodeCheck(c) },
		Dropped: map[string]string{"Definition.SessionName": unrecorded, "PeerName": unrecorded,
			"Definition.SuccessBeforePassing": "Lictor only", "Definition.FailuresBeforeWarning": "Lictor only", "Definition.FailuresBeforeCritical": "Lictor only"},
	}.Run(t)
}
