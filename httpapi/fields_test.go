package httpapi

import (
	"testing"

	"lictor/catalog"
	"lictor/internal/test/kit/fieldcheck"
)

func TestEveryFieldOfServiceIsShown(t *testing.T) {
	fieldcheck.Conversion[catalog.Instance]{
		Convert: func(i *catalog.Instance) any {
			service, err := hashService(i, "dc1", proxyExtras{extensions: true, accessLogs: true})
			if err != nil {
				t.Fatal(err)
			}
			return service
		},
		Values: map[string]any{"Kind": catalog.ConnectProxy},
		Dropped: map[string]string{
			"Node":                   "always the agent's node",
			"CreateIndex":            "local registrations have no Raft index",
			"ModifyIndex":            "local registrations have no Raft index",
			"Connect.SidecarService": "the sidecar is a separate service",
			"Connect.PeerMeta":       "local services are never imported",
			"Proxy.MutualTLSMode":    "not in the response type of Consul's API",
			"Proxy.Expose.Port":      "not in the response type of Consul's API",
		},
	}.Run(t)
}

func TestEveryFieldOfCheckIsShown(t *testing.T) {
	const omitted = "Consul omits it from /v1/agent/health"
	fieldcheck.Conversion[catalog.Check]{
		Convert: func(c *catalog.Check) any { return toAgentCheck(c) },
		Dropped: map[string]string{
			"Type": omitted, "Interval": omitted, "Timeout": omitted, "Definition": omitted,
			"PeerName":    "local checks are never imported",
			"CreateIndex": "local checks have no Raft index",
			"ModifyIndex": "local checks have no Raft index",
		},
	}.Run(t)
}
