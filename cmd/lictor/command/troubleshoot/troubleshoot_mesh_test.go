package troubleshoot

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"sync/atomic"
	"testing"

	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
)

const (
	forbiddenResponse = "403"
	failedResponse    = "500"
	filteredResponse  = "filtered"
	healthySidecar    = `[{"Service":{"Kind":"connect-proxy","Address":"192.0.2.7","Port":21000}}]`
)

// diagnoseMesh follows the upstreams of web in a mesh that is healthy, except for the given responses. Their keys are paths
// without /v1/, and may end in ?filter or @DATACENTER.
func diagnoseMesh(t *testing.T, responses map[string]string, only peerTarget) (out string, requests int64) {
	t.Helper()
	var count atomic.Int64
	agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		count.Add(1)
		key := strings.TrimPrefix(r.URL.Path, "/v1/")
		body := cmp.Or(responses[key+"@"+r.FormValue("dc")], responses[key], map[string]string{
			"discovery-chain":    chainResponse("", `"a":{"Datacenter":"dc1","Service":"`+path.Base(key)+`"}`),
			"health/connect":     healthySidecar,
			"health/checks":      `[{}]`,
			"connect/intentions": `{}`,
		}[path.Dir(key)], "null")
		if key == "connect/intentions/check" {
			body = cmp.Or(responses[key], `{"Allowed":true}`)
		} else if r.URL.Query().Has("filter") {
			body = cmp.Or(responses[key+"?filter"], body)
		}
		switch body {
		case forbiddenResponse:
			w.WriteHeader(http.StatusForbidden)
		case failedResponse:
			w.WriteHeader(http.StatusInternalServerError)
		case filteredResponse:
			w.Header().Set("X-Consul-Results-Filtered-By-ACLs", "true")
			body = "[]"
		}
		_, _ = io.WriteString(w, body)
	}))
	defer agent.Close()
	client, err := apiclient.New(apiclient.Config{Address: agent.URL})
	if err != nil {
		t.Fatal(err)
	}
	var text strings.Builder
	d := &diagnosis{console: &cli.Console{Out: &text, Err: &text}, client: client}
	d.mesh(t.Context(), "web", "dc1", only)
	if d.finish(t.Context(), nil) != nil {
		t.Errorf("the exit code changed:\n%s", &text)
	}
	return text.String(), count.Load()
}

func chainResponse(failover, targets string) string {
	return `{"Chain":{"Default":true,"Nodes":{"r":{"Resolver":{"Target":"a","Failover":{"Targets":[` + failover + `]}}}},"Targets":{` + targets + `}}}`
}

func sidecarResponse(proxy string) string {
	return `[{"Service":{"Kind":"connect-proxy","Proxy":{` + proxy + `}}}]`
}

func TestMeshUpstreams(t *testing.T) {
	type responses = map[string]string
	const (
		web, db, chain = "health/connect/web", "health/connect/db", "discovery-chain/db"
		check, match   = "connect/intentions/check", "connect/intentions/match"
		denied         = `{"Allowed":false}`
		intention      = `{"web":[{"SourceName":"web","SourcePeer":"east","DestinationName":"db","Action":"allow"},{"SourceName":"*","DestinationName":"db",`
		topology       = "internal/ui/service-topology/web"
	)
	failing := func(kind, status string) string {
		return `[{"Service":{"Kind":"connect-proxy"},"Checks":[{"ServiceID":"x","Type":"` + kind + `","Status":"` + status + `"}]}]`
	}
	oneDown := func(healthy int) string {
		return "[" + strings.Repeat("{},", healthy) + failing("alias", "critical")[1:]
	}
	subset := func(s string) string {
		return chainResponse("", `"a":{"Service":"db","Datacenter":"dc1","ServiceSubset":"v2","Subset":{`+s+`}}`)
	}
	remote := chainResponse("", `"a":{"Service":"db","Datacenter":"dc2","MeshGateway":{"Mode":"local"}}`)
	failover := chainResponse(`"b"`, `"a":{"Service":"db","Datacenter":"dc1"},"b":{"Service":"spare","Datacenter":"dc1"}`)
	transparent := sidecarResponse(`"Mode":"transparent"`)
	query := sidecarResponse(`"Upstreams":[{"DestinationType":"prepared_query","DestinationName":"q"}]`)
	for name, c := range map[string]struct {
		responses  responses
		notes      int
		want, only string
	}{
		"healthy":            {responses{}, 0, `ok     upstream "db": 1 of 1 instances are healthy`, ""},
		"no check":           {responses{"health/checks/db": "[]"}, 0, "No check tests whether its application listens", ""},
		"own sidecar":        {responses{web: failing("tcp", "critical")}, 1, "calls from and to an instance of web fail", ""},
		"own application":    {responses{web: failing("alias", "critical")}, 0, "", ""},
		"other sidecar":      {responses{db: failing("tcp", "critical")}, 1, "is healthy: the sidecar", ""},
		"other application":  {responses{db: failing("alias", "critical")}, 1, "is healthy: the application", ""},
		"warning":            {responses{db: failing("alias", "warning")}, 0, "1 of 1", ""},
		"only passing":       {responses{db: failing("alias", "warning"), chain: subset(`"OnlyPassing":true`)}, 1, "has OnlyPassing", ""},
		"empty subset":       {responses{db + "?filter": "[]", chain: subset(`"Filter":"x"`)}, 1, "the subset is empty", ""},
		"misspelled":         {responses{db: "[]", "catalog/services": `{"dbs":[]}`}, 1, "Did you mean: dbs?", ""},
		"no sidecar":         {responses{db: "[]", "health/service/db": "[{}]"}, 1, "has no sidecar", ""},
		"default deny":       {responses{check: denied}, 1, "no intention allows web to call db", ""},
		"deny":               {responses{check: denied, match: intention + `"Action":"deny"}]}`}, 1, "the intention * => db denies", ""},
		"not replicated":     {responses{check: denied, match: intention + `"Action":"allow"}]}`}, 1, "* => db allows the calls, but", ""},
		"permissions":        {responses{check: denied, match: intention + `"Permissions":[{}]}]}`}, 1, "* => db depends on the request", ""},
		"JWT":                {responses{match: intention + `"Action":"allow","JWT":{}}]}`}, 1, "needs a valid JWT", ""},
		"hidden intentions":  {responses{check: denied, match: forbiddenResponse}, 1, "needs intention:read", ""},
		"hidden chain":       {responses{chain: forbiddenResponse}, 1, "the token cannot read it", ""},
		"hidden instances":   {responses{db: filteredResponse}, 1, "ACLs may hide some", ""},
		"hidden sidecars":    {responses{web: filteredResponse}, 1, "the token hides sidecars of web", ""},
		"unused failover":    {responses{chain: failover, "health/connect/spare": "[]"}, 0, `upstream "db": 1 of 1`, ""},
		"failover":           {responses{chain: failover, db: "[]"}, 1, `ok     upstream "db", failing over to service "spare"`, ""},
		"partial failover":   {responses{chain: failover, db: oneDown(2), "health/connect/spare": "[]"}, 2, `failing over to service "spare": no service`, ""},
		"enough instances":   {responses{chain: failover, db: oneDown(3), "health/connect/spare": "[]"}, 0, "3 of 4", ""},
		"nowhere to spill":   {responses{db: oneDown(1)}, 0, "1 of 2", ""},
		"no remote gateway":  {responses{chain: remote, "catalog/services@dc1": `{"g":[]}`, "health/service/g": healthySidecar}, 1, "dc2 has no healthy mesh", ""},
		"query":              {responses{web: query, "query/q/execute": `{"Service":"db","Nodes":[{}]}`, check: denied}, 1, `query "q": no intention`, ""},
		"not an upstream":    {responses{}, 1, `no sidecar of web has the upstream "api"`, "api"},
		"transparent denied": {responses{web: transparent, check: denied}, 1, `no route to "db": no intention allows`, "db"},
		"gateways": {responses{chain: remote, "catalog/services": `{"g":[]}`,
			"health/service/g": `[{"Service":{"Address":"10.0.0.1","Port":1,"TaggedAddresses":{"wan":{"Address":"192.0.2.1","Port":2}}}}]`},
			0, `gateways of dc1 at ["10.0.0.1:1"]. Calls dial the mesh gateways of dc2 at ["192.0.2.1:2"]`, ""},
		"transparent ignores services outside the mesh": {responses{web: transparent, "health/connect/consul": "[]", "health/service/consul": "[{}]",
			topology: `{"Upstreams":[{"Name":"consul","Intention":{"Allowed":true}},{"Name":"db","Intention":{"Allowed":true}}]}`}, 0, `upstream "db": 1 of 1`, ""},
	} {
		c.responses[web] = cmp.Or(c.responses[web], sidecarResponse(`"Upstreams":[{"DestinationName":"db"},{"DestinationName":"x","CentrallyConfigured":true}]`))
		if out, _ := diagnoseMesh(t, c.responses, peerTarget{service: c.only}); !strings.Contains(out, c.want) || strings.Count(out, "note   ") != c.notes {
			t.Errorf("%s: want %d notes and %q, got:\n%s", name, c.notes, c.want, out)
		}
	}
}

func TestFailedReadIsNoVerdict(t *testing.T) {
	const web, db, chain = "health/connect/web", "health/connect/db", "discovery-chain/db"
	subset := chainResponse("", `"a":{"Service":"db","Datacenter":"dc1","ServiceSubset":"v2","Subset":{"Filter":"x"}}`)
	remote := chainResponse("", `"a":{"Service":"db","Datacenter":"dc2","MeshGateway":{"Mode":"remote"}}`)
	for name, c := range map[string]struct {
		responses      map[string]string
		want, invented string
	}{
		"sidecars": {map[string]string{web: failedResponse}, "failed to read the sidecars of web", "no sidecar of web has the upstream"},
		"subset":   {map[string]string{chain: subset, db + "?filter": "[]", db: failedResponse, "health/service/db": "[{}]"}, "failed to read it", "has no sidecar"},
		"gateways": {map[string]string{chain: remote, "catalog/services": failedResponse}, "mesh gateways of dc2 were not checked", "no healthy mesh gateway"},
	} {
		c.responses[web] = cmp.Or(c.responses[web], sidecarResponse(`"Upstreams":[{"DestinationName":"db"}]`))
		if out, _ := diagnoseMesh(t, c.responses, peerTarget{service: "db"}); !strings.Contains(out, c.want) || strings.Contains(out, c.invented) {
			t.Errorf("%s: want %q and not %q, got:\n%s", name, c.want, c.invented, out)
		}
	}
}

func TestUpstreamPeerSelectsImport(t *testing.T) {
	explicit := sidecarResponse(`"Upstreams":[{"DestinationName":"db"},{"DestinationName":"db","DestinationPeer":"east"},` +
		`{"DestinationName":"db","DestinationPeer":"west"}]`)
	const imported = `service "db" of peer "west" is exported and healthy`
	for name, c := range map[string]struct{ sidecar, peer, want string }{
		"explicit":     {explicit, "west", imported},
		"upper case":   {explicit, "West", imported},
		"transparent":  {sidecarResponse(`"Mode":"transparent"`), "west", imported},
		"no peering":   {sidecarResponse(`"Mode":"transparent"`), "north", `service "db" of peer "north" is unreachable: there is no such peering`},
		"another peer": {explicit, "north", `no sidecar of web has the upstream "db" of peer "north"`},
	} {
		responses := map[string]string{"health/connect/web": c.sidecar, "peerings": `[{"Name":"west","State":"ACTIVE","Mesh":true,"PeerMesh":true}]`}
		out, _ := diagnoseMesh(t, responses, peerTarget{c.peer, "db"})
		if !strings.Contains(out, c.want) || strings.Contains(out, "east") || strings.Contains(out, `upstream "db":`) {
			t.Errorf("%s: want %q and no other upstream, got:\n%s", name, c.want, out)
		}
	}
}

func TestThousandUpstreams(t *testing.T) {
	var upstreams, edges []string
	for n := range 1000 {
		upstreams = append(upstreams, fmt.Sprintf(`{"DestinationName":"s%03d"}`, n))
		edges = append(edges, fmt.Sprintf(`{"Name":"s%03d","ConnectedWithProxy":%t,"Intention":{"Allowed":true}}`, n, n%2 == 0))
	}
	responses := map[string]string{
		"health/connect/web":               sidecarResponse(`"Upstreams":[` + strings.Join(upstreams, ",") + `]`),
		"internal/ui/service-topology/web": `{"Upstreams":[` + strings.Join(edges[:999], ",") + `]}`,
		"health/connect/s999":              "[]",
	}
	for _, allowed := range []bool{true, false} {
		responses["connect/intentions/check"] = fmt.Sprintf(`{"Allowed":%t}`, allowed)
		out, requests := diagnoseMesh(t, responses, peerTarget{})
		if requests > 5*maxMeshReads || strings.Count(out, "\n") > 2*maxMeshLines || !strings.Contains(out, "not all upstreams") {
			t.Errorf("%d requests gave:\n%s", requests, out)
		}
		if first := strings.Split(out, "\n")[1]; !strings.Contains(first, `no service "s999" is registered`) {
			t.Errorf("the faulty upstream is not first:\n%s", out)
		}
	}
}

func TestDialedAddressHasOnePairOfBrackets(t *testing.T) {
	for _, address := range []string{"2001:db8::7", "[2001:db8::7]"} {
		var i apiclient.ServiceEntry
		i.Service.Address, i.Service.Port = address, 21000
		if got, want := dialed([]apiclient.ServiceEntry{i}, true), cli.QuoteNames([]string{"[2001:db8::7]:21000"}); got != want {
			t.Errorf("address %s is printed as %s, want %s", address, got, want)
		}
	}
}
