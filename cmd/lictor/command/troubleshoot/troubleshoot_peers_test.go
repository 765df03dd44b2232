package troubleshoot

import (
	"cmp"
	"flag"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"lictor/cmd/lictor/cli"
	"lictor/internal/peering"
)

func TestPeerUpstreams(t *testing.T) {
	const (
		direct   = `"Proxy":{"Upstreams":[{"DestinationName":"api","DestinationPeer":"East"}]}`
		failover = `"Proxy":{"Upstreams":[{"DestinationName":"backend"}]}`
		local    = `"Proxy":{"MeshGateway":{"Mode":"local"},"Upstreams":[{"DestinationName":"api","DestinationPeer":"east"}]}`
		healthy  = `[{"Checks":[{"Status":"critical"}]},{"Service":{"Address":"192.0.2.1","Port":8443},"Checks":[{"Status":"passing"}]}]`
		critical = `[{"Checks":[{"Status":"critical"}]}]`
		works    = `ok     service "api" of peer "east" is exported and healthy`
		denied   = "denied"
	)
	east := func(state, fields string) string { return `[{"Name":"east","State":"` + state + `"` + fields + `}]` }
	const both = `,"Mesh":true,"PeerMesh":true`
	on := east("ACTIVE", both+`,"StreamStatus":{"ImportedServices":["api"]}`)
	for name, c := range map[string]struct{ sidecar, peerings, imported, gateways, want string }{
		"no peer": {sidecar: `"Proxy":{"Upstreams":[{"DestinationName":"db"}]}`},
		"works":   {direct, on, healthy, "", works},
		"gateway addresses": {direct, on, healthy, "", works + `. The peer's intentions decide who may call it
ok     the sidecars dial the mesh gateways of peer "east" at ["192.0.2.1:8443"]`},
		"failover":           {failover, on, healthy, "", works},
		"no peering":         {direct, "", "", "", "there is no such peering"},
		"pending":            {direct, east("PENDING", `,"Mesh":true`), "", "", "is PENDING, not ACTIVE"},
		"terminated":         {direct, east("TERMINATED", ""), "", "", "has deleted the peering"},
		"failing":            {direct, east("FAILING", both), healthy, "", "The leader's log has the cause\n" + works},
		"off here":           {failover, east("ACTIVE", ""), "", "", "off in this cluster; " + peering.MeshHint},
		"off there":          {direct, east("ACTIVE", `,"Mesh":true`), "", "", "mesh traffic is off in the peer; " + peering.MeshHint},
		"not exported":       {direct, east("ACTIVE", both), "", "", "does not export it"},
		"no gateway there":   {direct, on, "", "", "it is exported, but the peer has no mesh gateway"},
		"unhealthy":          {direct, on, critical, "", "no healthy instance"},
		"no gateway here":    {local, on, healthy, critical, "the mesh gateway mode is local"},
		"gateway here":       {local, on, healthy, healthy, works},
		"built-in proxy":     {failover + `,"Meta":{"lictor-builtin-proxy":"sidecar"}`, on, healthy, "", "cannot call peers: use Envoy"},
		"unreadable peering": {direct, denied, healthy, "", works},
	} {
		responses := map[string]string{
			"/v1/health/connect/web": `[{"Service":{` + c.sidecar + `}}]`, "/v1/peerings": c.peerings, "/v1/health/connect/api?east": c.imported,
			"/v1/discovery-chain/backend": `{"Chain":{"Targets":{"a":{"Service":"backend"},"b":{"Service":"api","Peer":"east"}}}}`,
			"/v1/catalog/services":        `{"gateway":[]}`, "/v1/health/service/gateway": c.gateways,
		}
		agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			body := cmp.Or(responses[strings.TrimSuffix(r.URL.Path+"?"+r.URL.Query().Get("peer"), "?")], "null")
			if body == denied {
				w.WriteHeader(http.StatusForbidden)
			}
			_, _ = io.WriteString(w, body)
		}))
		var out strings.Builder
		console := &cli.Console{Out: &out, Err: &out, Getenv: func(key string) string { return map[string]string{"CONSUL_HTTP_ADDR": agent.URL}[key] }}
		client, err := console.ClientFlags(flag.NewFlagSet("", flag.ContinueOnError)).Client()
		if err != nil {
			t.Fatal(err)
		}
		d := &diagnosis{console: console, client: client}
		d.mesh(t.Context(), "web", "dc1", peerTarget{})
		agent.Close()
		got := output{d, &out}.String()
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") || strings.Contains(got, works) != strings.Contains(c.want, works) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
		if d.result() != nil {
			t.Errorf("%s: the exit code changed", name)
		}
	}
}
