package testcluster

import (
	"net/url"
	"strconv"
	"strings"
	"testing"
	"time"
)

// An exchange is a request, with a text that its response must contain. An empty want requires only status 200.
type exchange struct{ request, body, want string }

func (c *Cluster) exchange(all []exchange) {
	c.Helper()
	for _, e := range all {
		method, path, _ := strings.Cut(e.request, " ")
		if a := c.Leader().Request(method, path, e.body); !strings.Contains(a.Body, e.want) || e.want == "" && !a.OK() {
			c.Errorf("%s %s: got %d %s, want %s", e.request, e.body, a.Status, a.Body, e.want)
		}
	}
}

// The expected values are those of Consul 1.21.4, unless a comment says otherwise.
func TestResponseDetails(t *testing.T) {
	t.Parallel()
	const register, config = "PUT /v1/catalog/register", "PUT /v1/config"
	const node = `"Node": "n1", "Address": "10.0.0.1", "ID": "aaaaaaa1-0000-4000-8000-000000000001"`
	const hostPattern = `^[\pL0-9-]{1,253}$`
	for name, exchanges := range map[string][]exchange{
		"empty lists": {
			{register, `{` + node + `}`, ""},
			{"GET /v1/catalog/node-services/n1", "", `"Services":[]`}, // Consul: null
			{register, `{` + node + `, "Service": {"Service": "web", "Tags": []}, "Check": {"Name": "c", "ServiceID": "web"}}`, ""},
			{"GET /v1/catalog/node-services/n1?filter=Port==1", "", `"Services":[]`},
			{"GET /v1/internal/ui/node/n1", "", `"Tags":[]`},
			{"GET /v1/internal/ui/node/n1", "", `"ServiceTags":[]`},
			{"GET /v1/internal/ui/node/s1", "", `"Tags":null`},
			{config, `{"Kind": "terminating-gateway", "Name": "out", "Services": []}`, ""},
			{"GET /v1/config/terminating-gateway/out", "", `"Services":[]`},
		},
		"node checks take a name or an ID": {
			{register, `{` + node + `, "Check": {"Name": "c"}}`, ""},
			{"GET /v1/health/node/n1", "", `"CheckID":"c"`},
			{"GET /v1/health/node/aaaaaaa1-0000-4000-8000-000000000001", "", `"CheckID":"c"`}, // Consul: []
		},
		"tags in transaction results are lists": { // Consul: null
			{register, `{` + node + `, "Service": {"Service": "web"}, "Check": {"Name": "c", "ServiceID": "web"}}`, ""},
			{"PUT /v1/txn", `[{"Service": {"Verb": "get", "Node": "s1", "Service": {"ID": "consul"}}}]`, `"Tags":[]`},
			{"PUT /v1/txn", `[{"KV": {"Verb": "set", "Key": "a"}}, {"Check": {"Verb": "get", "Check": {"Node": "n1", "CheckID": "c"}}}]`, `"ServiceTags":[]`},
			{"GET /v1/internal/ui/node/n1", "", `"Tags":null`}, // the stored row is unchanged
		},
		"long Unicode patterns": {
			{"GET /v1/catalog/nodes?filter=" + url.QueryEscape("Node matches `"+hostPattern+"`"), "", `"Node":"s1"`},
			{"PUT /v1/event/fire/e?node=" + url.QueryEscape(hostPattern), "", ""},
			{"POST /v1/query", `{"Name": "q", "Service": {"Service": "${match(1)}"},
				"Template": {"Type": "name_prefix_match", "Regexp": "^q-([\\pL0-9-]{1,253})$"}}`, ""},
			{"GET /v1/query/q-web/explain", "", `"Service":"web"`},
		},
		"IPv4-mapped address": {
			{"PUT /v1/agent/service/register", `{"Name": "web", "Address": "::ffff:127.0.0.9"}`, ""},
			{"GET /v1/agent/service/web", "", `"TaggedAddresses":{"lan_ipv4":{"Address":"::ffff:127.0.0.9","Port":0},"wan_ipv4":`},
			{"GET /v1/agent/service/web", "", `"Tags":[]`},
		},
		"config entries": {
			{config, `{"Kind": "service-resolver", "Name": "db", "Meta": {"a": "b"}}`, ""},
			{"GET /v1/discovery-chain/db", "", `"Default":true,"Protocol"`},
			{"GET /v1/discovery-chain/db", "", `"Resolver":{"Default":true`},
			{"DELETE /v1/config/service-resolver/db?cas=1", "", "false"},
			{"DELETE /v1/config/service-splitter/web?cas=0", "", "true"},
			{"DELETE /v1/config/service-splitter/web?cas=7", "", "true"},
		},
		"summaries": {
			{register, `{` + node + `, "Service": {"Service": "web"}}`, ""},
			{register, `{` + node + `, "Service": {"Service": "web", "ID": "web-2"}}`, ""},
			{"GET /v1/internal/ui/services", "", `"Nodes":["n1"],"ExternalSources":null,"InstanceCount":2`},
			{"GET /v1/internal/ui/service-topology/in?kind=ingress-gateway", "", `"Protocol":""`},
			{register, `{` + node + `, "Service": {"Service": "db-proxy", "Port": 80` + sidecarOf("db", "transparent", "other") + `}}`, ""},
			{"GET /v1/internal/ui/service-topology/web?kind=", "", `"Downstreams":[]`},
			{register, `{` + node + `, "Service": {"Service": "out", "Port": 80, "Kind": "terminating-gateway"}}`, ""},
			{config, `{"Kind": "terminating-gateway", "Name": "out", "Services": [{"Name": "db"}]}`, ""},
			{"GET /v1/internal/ui/services", "", `"ConnectedWithProxy":true,"ConnectedWithGateway":false`},
			{register, `{` + node + `, "Service": {"Service": "db"}}`, ""},
			{"GET /v1/internal/ui/services", "", `"ConnectedWithProxy":true,"ConnectedWithGateway":true`},
			{"GET /v1/internal/ui/service-topology/web?kind=", "", `"Downstreams":[{"Name":"db"`},
		},
		"Meta of exact intentions": {
			{"PUT /v1/connect/intentions/exact?source=a&destination=db", `{"Action": "allow", "Meta": {"k": "v"}}`, "Meta must not be specified"},
			{config, `{"Kind": "service-intentions", "Name": "db", "Meta": {"k": "v"}, "Sources": [{"Name": "b", "Action": "deny"}]}`, ""},
			// Not recorded from Consul: repeating the entry's Meta loses nothing, so it is accepted.
			{"PUT /v1/connect/intentions/exact?source=a&destination=db", `{"Action": "allow", "Meta": {"k": "v"}}`, ""},
			{"PUT /v1/connect/intentions/exact?source=c&destination=db", `{"Action": "allow", "Meta": {"k": "w"}}`, "or should be unchanged"},
			{"GET /v1/config/service-intentions/db", "", `"Meta":{"k":"v"}`},
		},
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, 1, 0, "", func(c *Cluster) {
				c.Sleep(10 * time.Second) // for the CA and the server's own registration
				c.exchange(exchanges)
			})
		})
	}
}

// A blocking query misses a change unless the index rises, also when the checks themselves are older.
func TestNodeChecksIndexRisesWhenTheIDMoves(t *testing.T) {
	t.Parallel()
	const id = "aaaaaaa1-0000-4000-8000-000000000001"
	Run(t, 1, 0, "", func(c *Cluster) {
		c.Sleep(10 * time.Second)
		previous := 0
		for _, step := range []struct{ registration, want string }{
			{`"Node": "n1", "Check": {"Name": "c1"}`, `[]`},
			{`"Node": "n2", "Check": {"Name": "c2"}`, `[]`},
			{`"Node": "n1", "ID": "` + id + `"`, `"CheckID":"c1"`},
			{`"Node": "n1", "ID": "bbbbbbb1-0000-4000-8000-000000000001"`, `[]`},
		} {
			c.exchange([]exchange{{"PUT /v1/catalog/register", `{"Address": "10.0.0.1", ` + step.registration + `}`, ""}})
			a := c.Leader().Request("GET", "/v1/health/node/"+id, "")
			index, _ := strconv.Atoi(a.Header.Get("X-Consul-Index"))
			if !strings.Contains(a.Body, step.want) || (strings.Contains(step.registration, "ID") && index <= previous) {
				t.Errorf("after %s: got %s at index %d, want %s after index %d", step.registration, a.Body, index, step.want, previous)
			}
			previous = index
		}
	})
}

func TestWildcardIntentionsAreReadableWithOneService(t *testing.T) {
	t.Parallel()
	Run(t, 1, 0, aclDenyConfig, func(c *Cluster) {
		web, none := "token="+c.tokenWith(`service "web" { policy = "read" }`), "token="+c.tokenWith(`node_prefix "" { policy = "read" }`)
		c.exchange([]exchange{
			{"PUT /v1/config", `{"Kind": "service-intentions", "Name": "*", "Sources": [{"Name": "*", "Action": "deny"}]}`, ""},
			{"GET /v1/connect/intentions?" + web, "", `"Action":"deny"`},
			{"GET /v1/connect/intentions/exact?source=*&destination=*&" + web, "", `"Action":"deny"`},
			{"GET /v1/connect/intentions/match?by=destination&name=*&" + web, "", `"Action":"deny"`},
			{"GET /v1/config/service-intentions?" + web, "", `"Action":"deny"`},
			{"GET /v1/config/service-intentions/*?" + web, "", `"Action":"deny"`},
			{"DELETE /v1/config/service-intentions/*?" + web, "", "Permission denied"},
			{"GET /v1/connect/intentions?" + none, "", `[]`},
			{"GET /v1/config/service-intentions/*?" + none, "", "Permission denied"},
		})
	})
}

func TestConnectLookupWithoutServiceReadRevealsNothing(t *testing.T) {
	t.Parallel()
	Run(t, 1, 0, aclDenyConfig, func(c *Cluster) {
		token := c.tokenWith(`node_prefix "" { policy = "read" }`)
		c.registerLabeled("n1", "web-proxy", "open", sidecarOf("web", "direct", "db"))
		if a := c.Leader().Request("GET", "/v1/catalog/connect/web?token="+token, ""); strings.TrimSpace(a.Body) != "[]" || a.Header.Get(filteredHeader) != "" {
			t.Errorf("got %s with %v", a.Body, a.Header)
		}
	})
}
