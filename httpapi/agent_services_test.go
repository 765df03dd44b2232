package httpapi

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/hashicorp/consul/api"
	"github.com/mitchellh/hashstructure"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/foundation/telemetry"
	"lictor/internal/registry"
	"lictor/internal/view"
)

// A fakeRegistry implements registry.LocalServices and registry.LocalChecks in memory and records the calls.
type fakeRegistry struct {
	mu          sync.Mutex // guards services and changed, which a test changes while a request waits
	services    map[string]*catalog.Instance
	checks      map[string]*catalog.Check
	changed     chan struct{}
	calls       []string
	lastService *catalog.ServiceDefinition
	lastCheck   *catalog.CheckDefinition
}

func newFakeRegistry() *fakeRegistry {
	return &fakeRegistry{services: map[string]*catalog.Instance{}, checks: map[string]*catalog.Check{}, changed: make(chan struct{})}
}

func (r *fakeRegistry) Services() map[string]*catalog.Instance { return r.services }
func (r *fakeRegistry) Checks() map[string]*catalog.Check      { return r.checks }
func (r *fakeRegistry) CheckRow(id string) *catalog.Check      { return r.checks[id] }

func (r *fakeRegistry) TakenChecks(d *catalog.CheckDefinition) []*catalog.Check {
	if c := r.checks[d.Identity()]; c != nil {
		return []*catalog.Check{c}
	}
	return nil
}

func (r *fakeRegistry) Followers(string) []string { return nil }

func (r *fakeRegistry) Service(id string) (*catalog.Instance, <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.services[id], r.changed
}

func (r *fakeRegistry) ServiceHealth(id, name string) (instances []*catalog.Instance, checks []*catalog.Check) {
	for _, instance := range r.services {
		if instance.ID == id || instance.Service == name {
			instances = append(instances, instance)
		}
	}
	for _, c := range r.checks {
		checks = append(checks, c)
	}
	return instances, checks
}

func (r *fakeRegistry) AffectedServices(d *catalog.ServiceDefinition) ([]string, error) {
	names := []string{d.Name}
	if old := r.services[d.Identity()]; old != nil {
		names = append(names, old.Service)
	}
	return names, nil
}

func (r *fakeRegistry) put(instance *catalog.Instance) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.services[instance.ID] = instance
	close(r.changed)
	r.changed = make(chan struct{})
}

func (r *fakeRegistry) RegisterService(_ context.Context, d *catalog.ServiceDefinition, token string, replace bool) error {
	r.lastService = d
	r.calls = append(r.calls, "register "+d.Identity()+" "+token)
	if replace {
		r.calls = append(r.calls, "replace")
	}
	r.put(d.Instance("node1"))
	return nil
}

func (r *fakeRegistry) DeregisterService(_ context.Context, id string) error {
	r.calls = append(r.calls, "deregister "+id)
	return nil
}

func (r *fakeRegistry) SetServiceMaintenance(_ context.Context, id string, on bool, reason, _ string) error {
	r.calls = append(r.calls, "maintain "+id+" "+reason)
	return nil
}

func (r *fakeRegistry) SetNodeMaintenance(_ context.Context, _ bool, reason, _ string) error {
	r.calls = append(r.calls, "maintain node "+reason)
	return nil
}

func (r *fakeRegistry) RegisterCheck(_ context.Context, d *catalog.CheckDefinition, token string) error {
	r.lastCheck = d
	r.calls = append(r.calls, "check "+d.Identity()+" "+token)
	return nil
}

func (r *fakeRegistry) DeregisterCheck(_ context.Context, id string) error {
	r.calls = append(r.calls, "uncheck "+id)
	return nil
}

func (r *fakeRegistry) AwaitHeartbeat(context.Context, string) {}

func (r *fakeRegistry) RecordHeartbeat(id, status, output string) error {
	r.calls = append(r.calls, strings.Join([]string{"update", id, status, output}, " "))
	return nil
}

// newAgentServer returns a Server for r. The token "none" is denied everything, and any other is allowed everything.
func newAgentServer(r *fakeRegistry) *Server {
	return New(Config{
		Views:    view.New(view.Config{}),
		Registry: &registry.Local{Node: "node1", Services: r, Checks: r}, Datacenter: "dc1", Node: "node1", Log: slog.New(slog.DiscardHandler),
		SetNodeMaintenance: r.SetNodeMaintenance,
		Resolve: func(_ context.Context, token string) (acl.Authorizer, error) {
			if token == "none" {
				return acl.DenyAll(), nil
			}
			return acl.AllowAll(), nil
		},
	})
}

func doRequest(s *Server, method, path, body string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	s.ServeHTTP(w, httptest.NewRequest(method, path, strings.NewReader(body)))
	return w
}

// TestContentHash pins a hash that the api module's tests expect, and checks that hashing the api module's type gives the same
// value.
func TestContentHash(t *testing.T) {
	for want, d := range map[string]*catalog.ServiceDefinition{
		"3e352f348d44f7eb": {Name: "foo", Tags: []string{"bar", "baz"}, Port: 8000},
		"": {
			Name: "p", Kind: catalog.ConnectProxy, Port: 1, Address: "10.0.0.1", Meta: map[string]string{"k": "v"},
			Proxy: &catalog.Proxy{
				DestinationServiceName: "web", Config: map[string]any{"a": 1.5}, TransparentProxy: &catalog.TransparentProxy{},
				Upstreams: []catalog.Upstream{{DestinationName: "db", LocalBindPort: 5}},
				Expose:    catalog.Expose{Paths: []catalog.ExposePath{{Path: "/h", ListenerPort: 1}}},
			},
		},
		" ": {Name: "native", Connect: &catalog.ConnectDefinition{Native: true}, Locality: &catalog.Locality{Region: "r"}},
	} {
		got, err := hashService(d.Instance("node1"), "dc1", proxyExtras{})
		if err != nil {
			t.Fatal(err)
		}
		if want := strings.TrimSpace(want); want != "" && got.ContentHash != want {
			t.Errorf("%s: hash %s, want %s", d.Name, got.ContentHash, want)
		}
		body, _ := json.Marshal(got)
		var clientService api.AgentService
		if err := json.Unmarshal(body, &clientService); err != nil {
			t.Fatal(err)
		}
		clientService.ContentHash = ""
		hash, err := hashstructure.Hash(&clientService, nil)
		if err != nil {
			t.Fatal(err)
		}
		if got, _ := json.Marshal(got.ContentHash); string(got) != `"`+hexOf(hash)+`"` {
			t.Errorf("%s: hash %s, the client's is %s", d.Name, got, hexOf(hash))
		}
	}
}

func hexOf(n uint64) string {
	const digits = "0123456789abcdef"
	out := []byte{}
	for ; n > 0; n >>= 4 {
		out = append([]byte{digits[n&15]}, out...)
	}
	return string(out)
}

func TestServiceHashBlocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newFakeRegistry()
		s := newAgentServer(r)
		r.put((&catalog.ServiceDefinition{Name: "web"}).Instance("node1"))
		hash := doRequest(s, get, "/v1/agent/service/web", "").Header().Get("X-Consul-ContentHash")
		start := time.Now()
		if w := doRequest(s, get, "/v1/agent/service/web?wait=10s&hash="+hash, ""); w.Code != 200 || time.Since(start) != 10*time.Second {
			t.Errorf("returned %d after %s", w.Code, time.Since(start))
		}
		start = time.Now()
		go func() {
			time.Sleep(time.Second)
			r.put((&catalog.ServiceDefinition{Name: "web"}).Instance("node1")) // no change
			time.Sleep(time.Second)
			r.put((&catalog.ServiceDefinition{Name: "web", Port: 1}).Instance("node1"))
		}()
		w := doRequest(s, get, "/v1/agent/service/web?hash="+hash, "")
		if w.Header().Get("X-Consul-ContentHash") == hash || time.Since(start) != 2*time.Second {
			t.Errorf("returned after %s", time.Since(start))
		}
	})
}

func TestServiceBodies(t *testing.T) {
	for body, want := range map[string]*catalog.ServiceDefinition{
		`{"name":"web","PORT":80,"tags":["a"]}`:               {Name: "web", Port: 80, Tags: []string{"a"}},
		`{"Name":"web","Check":null,"Checks":null,"Tags":[]}`: {Name: "web", Tags: []string{}},
		`{"Name":"web","enable_tag_override":true,"tagged_addresses":{"lan_x":{"address":"a","port":1}},"Meta":{"a_b":"c_d"}}`: {
			Name: "web", EnableTagOverride: true, Meta: map[string]string{"a_b": "c_d"},
			TaggedAddresses: map[string]catalog.ServiceAddress{"lan_x": {Address: "a", Port: 1}}},
		`{"Name":"web","Check":{"Args":["a","b"],"interval":"10s","docker_container_id":"c","Header":{"X_y":["1"]}},"checks":[{"ttl":1000000000}]}`: {
			Name: "web", Check: &catalog.CheckDefinition{ScriptArgs: []string{"a", "b"}, Interval: 10e9, DockerContainerID: "c",
				Header: map[string][]string{"X_y": {"1"}}},
			Checks: []*catalog.CheckDefinition{{TTL: 1e9}}},
		`{"Name":"p","Proxy":{"destination_service_name":"d","config":{"local_x":1},"envoy_extensions":[{"name":"x"}],"upstreams":[{"local_bind_port":5,"config":{"a_b":true}}]},
		  "Connect":{"sidecar_service":{"check":{"tcp_use_tls":true}}}}`: {
			Name: "p", Proxy: &catalog.Proxy{DestinationServiceName: "d", Config: map[string]any{"local_x": 1.0},
				EnvoyExtensions: []catalog.EnvoyExtension{{Name: "x"}},
				Upstreams:       []catalog.Upstream{{LocalBindPort: 5, Config: map[string]any{"a_b": true}}}},
			Connect: &catalog.ConnectDefinition{SidecarService: &catalog.ServiceDefinition{Check: &catalog.CheckDefinition{TCPUseTLS: true}}}},
	} {
		got, _, err := decodeService(httptest.NewRequest(put, "/", strings.NewReader(body)))
		if err != nil {
			t.Errorf("%s: %v", body, err)
		} else if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s: %s", body, diff)
		}
	}
}

func TestServiceThatWasReadCanBeRegisteredAgain(t *testing.T) {
	for _, body := range []string{
		`{"ID":"a","Name":"web","Tags":["v1"],"Meta":{"k":"v"},"Address":"10.0.0.1","Ports":[{"Name":"http","Port":80,"Default":true}],
		  "TaggedAddresses":{"wan":{"Address":"10.0.0.2","Port":81}},"Weights":{"Passing":3,"Warning":2},"Locality":{"Region":"r","Zone":"z"}}`,
		`{"ID":"a","Name":"web","Kind":"connect-proxy","Port":80,"Proxy":{"DestinationServiceName":"db",
		  "Upstreams":[{"DestinationName":"cache","Datacenter":"dc2","LocalBindPort":81}],
		  "Expose":{"Paths":[{"Path":"/health","ListenerPort":82,"LocalPathPort":83}]}}}`,
	} {
		s := newAgentServer(newFakeRegistry())
		registerAndRead := func(body string) string {
			if w := doRequest(s, put, "/v1/agent/service/register", body); w.Code != http.StatusOK {
				t.Fatalf("%s: %d %s", body, w.Code, w.Body)
			}
			return doRequest(s, get, "/v1/agent/service/a", "").Body.String()
		}
		read := registerAndRead(body)
		// The health endpoints also return the indexes and PeerName.
		if again := registerAndRead(`{"Name":"web","CreateIndex":5,"ModifyIndex":6,"PeerName":"",` + read[1:]); again != read {
			t.Errorf("the service changed from %s to %s", read, again)
		}
	}
}

func TestServiceThatWasReadCanMove(t *testing.T) {
	const tags = `"TaggedAddresses":{"lan_ipv4":{"Address":"10.0.0.1","Port":80},"wan_ipv4":{"Address":"192.0.2.1","Port":80},
		"lan":{"Address":"10.0.0.1","Port":80}}`
	for fields, want := range map[string]string{
		`"Service":"web","Address":"10.0.0.2","Port":80`:          "lan_ipv4:{10.0.0.2 80} wan_ipv4:{192.0.2.1 80}",
		`"content_hash":"1","Address":"10.0.0.1","Port":81`:       "lan_ipv4:{10.0.0.1 81} wan_ipv4:{192.0.2.1 80}",
		`"Service":"web","Address":"fd00::2","Port":80`:           "lan_ipv6:{fd00::2 80} wan_ipv4:{192.0.2.1 80} wan_ipv6:{fd00::2 80}",
		`"Service":"web","Address":"web.example.com","Port":80`:   "wan_ipv4:{192.0.2.1 80}",
		`"Service":"web","Address":"10.0.0.1","Port":80`:          "lan_ipv4:{10.0.0.1 80} wan_ipv4:{192.0.2.1 80}",
		`"Address":"10.0.0.2","Port":80`:                          "lan_ipv4:{10.0.0.1 80} wan_ipv4:{192.0.2.1 80}",
		`"Service":"web","ID":"b","Address":"10.0.0.2","Port":80`: "lan_ipv4:{10.0.0.1 80} wan_ipv4:{192.0.2.1 80}",
	} {
		s := newAgentServer(newFakeRegistry())
		for _, fields := range []string{`"Address":"10.0.0.1","Port":80`, fields} {
			if w := doRequest(s, put, "/v1/agent/service/register", `{"Name":"web",`+fields+","+tags+"}"); w.Code != http.StatusOK {
				t.Fatalf("%s: %d %s", fields, w.Code, w.Body)
			}
		}
		var services map[string]*AgentService
		if err := json.Unmarshal(doRequest(s, get, "/v1/agent/services", "").Body.Bytes(), &services); err != nil {
			t.Fatal(err)
		}
		last := services["b"]
		if last == nil {
			last = services["web"]
		}
		if got := fmt.Sprint(last.TaggedAddresses); got != "map[lan:{10.0.0.1 80} "+want+"]" {
			t.Errorf("%s: the tagged addresses are %s, want %s", fields, got, want)
		}
	}
}

// A caller reads a service and sends it back, perhaps twice.
func TestServiceThatIsSentBackTwice(t *testing.T) {
	at := func(address string) catalog.ServiceAddress { return catalog.ServiceAddress{Address: address, Port: 80} }
	type tags = map[string]catalog.ServiceAddress
	both := func(address string) tags { return tags{"lan_ipv4": at(address), "wan_ipv4": at(address)} }
	for name, c := range map[string]struct {
		registered, edit map[string]any
		want             tags
	}{
		"move":                {nil, map[string]any{"Address": "10.0.0.2"}, both("10.0.0.2")},
		"move without a hash": {nil, map[string]any{"Address": "10.0.0.2", "ContentHash": ""}, both("10.0.0.2")},
		"move to a host name": {nil, map[string]any{"Address": "web.example.com"}, nil},
		"move to IPv6":        {nil, map[string]any{"Address": "fd00::2"}, tags{"lan_ipv6": at("fd00::2"), "wan_ipv6": at("fd00::2")}},
		"move with a WAN address": {map[string]any{"TaggedAddresses": tags{"wan_ipv4": at("192.0.2.1")}}, map[string]any{"Address": "10.0.0.2"},
			tags{"lan_ipv4": at("10.0.0.2"), "wan_ipv4": at("192.0.2.1")}},
		"move with explicit addresses": {map[string]any{"TaggedAddresses": both("192.0.2.1")}, map[string]any{"Address": "10.0.0.2"}, both("192.0.2.1")},
		"set both addresses":           {nil, map[string]any{"TaggedAddresses": both("192.0.2.1")}, both("192.0.2.1")},
		"replace both without a hash": {map[string]any{"TaggedAddresses": both("192.0.2.1")},
			map[string]any{"TaggedAddresses": both("192.0.2.2"), "ContentHash": ""}, both("192.0.2.2")},
		"set the LAN address with an outdated hash": {nil,
			map[string]any{"TaggedAddresses": tags{"lan_ipv4": at("192.0.2.1"), "wan_ipv4": at("10.0.0.1")}, "ContentHash": "outdated"},
			tags{"lan_ipv4": at("192.0.2.1"), "wan_ipv4": at("10.0.0.1")}},
		"set one without a hash": {nil, map[string]any{"TaggedAddresses": tags{"lan_ipv4": at("192.0.2.1")}, "ContentHash": ""},
			tags{"lan_ipv4": at("192.0.2.1"), "wan_ipv4": at("10.0.0.1")}},
	} {
		s := newAgentServer(newFakeRegistry())
		body := map[string]any{"Name": "web", "Address": "10.0.0.1", "Port": 80}
		sendAndRead := func(into any) {
			sent, _ := json.Marshal(body)
			if w := doRequest(s, put, "/v1/agent/service/register", string(sent)); w.Code != http.StatusOK {
				t.Fatalf("%s: %d %s", name, w.Code, w.Body)
			}
			if err := json.Unmarshal(doRequest(s, get, "/v1/agent/service/web", "").Body.Bytes(), into); err != nil {
				t.Fatal(err)
			}
		}
		maps.Copy(body, c.registered)
		sendAndRead(&body)
		maps.Copy(body, c.edit)
		for request := range 2 {
			var got AgentService
			if sendAndRead(&got); fmt.Sprint(got.TaggedAddresses) != fmt.Sprint(c.want) {
				t.Errorf("%s, request %d: the tagged addresses are %v, want %v", name, request+1, got.TaggedAddresses, c.want)
			}
		}
	}
}

// Programs that use Consul's server types encode every field of a check, even of an unused one.
func TestCheckWithEveryField(t *testing.T) {
	const unused = `"HTTP":"","ScriptArgs":[],"Header":{},"Interval":0,"H2PingUseTLS":false,"ProxyHTTP":"","ProxyGRPC":""`
	for check, want := range map[string]int{`{` + unused + `}`: 0, `{` + unused + `,"TTL":"1m"}`: 1} {
		sidecar := `"Connect":{"SidecarService":{"Check":` + check + `}}`
		d, _, err := decodeService(httptest.NewRequest(put, "/", strings.NewReader(`{"Name":"web","Check":`+check+`,`+sidecar+`}`)))
		if err == nil {
			err = d.Validate()
		}
		if err != nil {
			t.Errorf("%s: %v", check, err)
		} else if len(d.AllChecks()) != want || len(d.Connect.SidecarService.AllChecks()) != want {
			t.Errorf("%s: the service has %d checks and its sidecar %d, want %d", check, len(d.AllChecks()), len(d.Connect.SidecarService.AllChecks()), want)
		}
		body := `{"Node":"n","Service":{"Service":"web",` + sidecar + `}}`
		if err := newAgentServer(newFakeRegistry()).unmarshalIgnoring([]byte(body), new(catalog.Register), ignoredInRequest); err != nil {
			t.Errorf("%s: %v", body, err)
		}
	}
}

func TestInvalidServiceBodies(t *testing.T) {
	s := newAgentServer(newFakeRegistry())
	for body, want := range map[string]string{
		"":                                   "Request decode failed: EOF",
		"null":                               "Missing service name",
		"{bad":                               "Request decode failed: invalid character 'b' looking for beginning of object key string",
		`{"Name":"x","Nonsense":1}`:          `Request decode failed: json: unknown field "Nonsense"`,
		`{"Name":"x","Service":{"Port":1}}`:  `Request decode failed: json: unknown field "Service"`,
		`{"Service":"x"}`:                    "Missing service name",
		`{"Name":"x","Namespace":"a"}`:       `Request decode failed: json: unknown field "Namespace"`,
		`{"Name":"x","Check":{"TTL":"abc"}}`: `Request decode failed: invalid value in Check.TTL: invalid duration "abc": use a number with the unit ms, s, m or h, such as 90s or 720h`,
		`{"Name":"x","Check":{"Name":"c"}}`:  "Invalid check: TTL must be > 0 for TTL checks",
		`{"Name":"x","Address":"::"}`:        "Invalid service address",
		`{"Name":"x","Connect":{"SidecarService":{"ID":"y"}}}`:                   "Invalid SidecarService: sidecar service ID can not be specified",
		`{"Name":"x","Connect":{"SidecarService":{"Check":{"HTTP":"http://"}}}}`: "Invalid check: Interval must be > 0 for Script, HTTP, H2PING, TCP, UDP or OSService checks",
	} {
		w := doRequest(s, put, "/v1/agent/service/register", body)
		if w.Code != http.StatusBadRequest || w.Body.String() != want {
			t.Errorf("%s: %d %s, want %s", body, w.Code, w.Body, want)
		}
	}
	if w := doRequest(s, put, "/v1/agent/service/register", `"`+strings.Repeat("x", maxBody)+`"`); w.Code != http.StatusRequestEntityTooLarge {
		t.Errorf("an oversized body returned %d", w.Code)
	}
}

func TestAgentRequests(t *testing.T) {
	for _, test := range []struct{ method, path, body, wantCalls string }{
		{put, "/v1/agent/service/register?token=t", `{"Name":"new"}`, "register new t"},
		{put, "/v1/agent/service/register?replace-existing-checks", `{"Name":"a"}`, "register a ,replace"},
		{put, "/v1/agent/service/register?replace-existing-checks=true", `{"Name":"a"}`, "register a ,replace"},
		{put, "/v1/agent/service/register?replace-existing-checks=maybe", `{"Name":"a"}`, "register a "},
		{put, "/v1/agent/service/deregister/a/b%20c", "", "deregister a/b c"},
		{put, "/v1/agent/service/maintenance/web?enable=true&reason=x+y", "", "maintain web x y"},
		{put, "/v1/agent/maintenance?enable=0", "", "maintain node "},
		{put, "/v1/agent/check/register", `{"Name":"mem","TTL":"1s","Notes":"n"}`, "check mem "},
		{put, "/v1/agent/check/deregister/c1", "", "uncheck c1"},
		{put, "/v1/agent/check/pass/c1?note=all+good", "", "update c1 passing all good"},
		{put, "/v1/agent/check/warn/c1", "", "update c1 warning "},
		{put, "/v1/agent/check/fail/c1", "", "update c1 critical "},
		{put, "/v1/agent/check/update/c1", `{"status":"passing","Output":"o"}`, "update c1 passing o"},
	} {
		r := newFakeRegistry()
		r.put(&catalog.Instance{ID: "web", Service: "web"})
		r.put(&catalog.Instance{ID: "a/b c", Service: "web"})
		r.checks["c1"] = &catalog.Check{CheckID: "c1", ServiceID: "web", ServiceName: "web"}
		s := newAgentServer(r)
		w := doRequest(s, test.method, test.path, test.body)
		if got := strings.Join(r.calls, ","); w.Code != 200 || w.Body.Len() != 0 || got != test.wantCalls || w.Header().Get("Content-Type") != "application/json" {
			t.Errorf("%s: %d %s, calls %q, want %q", test.path, w.Code, w.Body, got, test.wantCalls)
		}
		r.calls = nil
		separator := "?"
		if strings.Contains(test.path, "?") {
			separator = "&"
		}
		path := strings.Replace(test.path, "token=t", "", 1) + separator + "token=none"
		if w := doRequest(s, test.method, path, test.body); w.Code != http.StatusForbidden || len(r.calls) != 0 {
			t.Errorf("%s without access: %d %s", test.path, w.Code, w.Body)
		}
		if w := doRequest(s, get, test.path, test.body); w.Code != http.StatusMethodNotAllowed || len(r.calls) != 0 {
			t.Errorf("GET %s: %d", test.path, w.Code)
		}
	}
}

func TestAgentReadsAreFiltered(t *testing.T) {
	r := newFakeRegistry()
	r.put(&catalog.Instance{ID: "web", Service: "web"})
	r.checks["c1"] = &catalog.Check{CheckID: "c1", ServiceID: "web", ServiceName: "web"}
	r.checks["n1"] = &catalog.Check{CheckID: "n1"}
	s := newAgentServer(r)
	for _, path := range []string{"/v1/agent/services", "/v1/agent/checks"} {
		if w := doRequest(s, get, path+"?token=none", ""); w.Code != 200 || w.Body.String() != "{}" || w.Header().Get("X-Consul-Results-Filtered-By-ACLs") != "true" {
			t.Errorf("%s: %d %s", path, w.Code, w.Body)
		}
	}
	for _, path := range []string{"/v1/agent/service/web", "/v1/agent/health/service/id/web", "/v1/agent/health/service/name/web"} {
		if w := doRequest(s, get, path+"?token=none", ""); w.Code != http.StatusForbidden {
			t.Errorf("%s: %d %s", path, w.Code, w.Body)
		}
	}
}

func TestAgentErrors(t *testing.T) {
	r := newFakeRegistry()
	r.put(&catalog.Instance{ID: "web", Service: "web"})
	s := newAgentServer(r)
	s.ACLs, s.SetToken = true, func(name, secret string) error { return fmt.Errorf("the token %s becomes %q", name, secret) }
	for _, test := range []struct {
		method, path, body string
		status             int
		text               string
	}{
		{get, "/v1/agent/service/none", "", 404, "unknown service ID: none"},
		{put, "/v1/agent/service/deregister/none", "", 404, `Unknown service ID "none". Ensure that the service ID is passed, not the service name.`},
		{put, "/v1/agent/service/maintenance/?enable=true", "", 400, "Missing service ID"},
		{put, "/v1/agent/service/maintenance/web", "", 400, "Missing value for enable"},
		{put, "/v1/agent/service/maintenance/web?enable=x", "", 400, `Invalid value for enable: "x"`},
		{put, "/v1/agent/check/deregister/none", "", 404, `Unknown check ID "none". Ensure that the check ID is passed, not the check name.`},
		{put, "/v1/agent/check/update/none", `{}`, 400, "Invalid check status: ''"},
		{put, "/v1/agent/check/update/none", `{"Status":"passing"}`, 404, `Unknown check ID "none". Ensure that the check ID is passed, not the check name.`},
		{put, "/v1/agent/check/register", `{"TTL":"1s"}`, 400, "Missing check name"},
		{put, "/v1/agent/check/register", `{"Name":"x","TTL":"1s","Status":"odd"}`, 400, "Bad check status"},
		{put, "/v1/agent/check/register", `{"Name":"x"}`, 400, "Invalid check: TTL must be > 0 for TTL checks"},
		{put, "/v1/agent/check/register", `{"Name":"x","ServiceID":"none","TTL":"5s"}`, 404, `ServiceID "none" does not exist`},
		{get, "/v1/agent/services?filter=Nope+==+v", "", 500, `Failed to create boolean expression evaluator: Selector "Nope" is not valid`},
		{get, "/v1/agent/health/service/id/", "", 500, "Missing serviceID"},
		{get, "/v1/agent/health/service/name/", "", 500, "Missing service Name"},
		{get, "/v1/agent/service/web?hash=x&wait=y", "", 400, "Invalid wait time"},
		{put, "/v1/agent/token/default", `{"Secret":"x"}`, 400, `Request decode failed: json: unknown field "Secret"`},
	} {
		if w := doRequest(s, test.method, test.path, test.body); w.Code != test.status || w.Body.String() != test.text {
			t.Errorf("%s: %d %s, want %d %s", test.path, w.Code, w.Body, test.status, test.text)
		}
	}
}

func TestAgentHealth(t *testing.T) {
	r := newFakeRegistry()
	s := newAgentServer(r)
	r.put(&catalog.Instance{ID: "w1", Service: "web", Weights: &catalog.Weights{Passing: 1, Warning: 1}})
	r.put(&catalog.Instance{ID: "w2", Service: "web"})
	set := func(id, service, status string) {
		r.checks[id] = &catalog.Check{CheckID: id, ServiceID: service, Status: status}
	}
	for _, step := range []struct {
		change             func()
		status             int
		reason, nameStatus string
	}{
		{func() {}, 200, "passing", "passing"},
		{func() { set("c1", "w1", "warning") }, 429, "warning", "warning"},
		{func() { set("c2", "w2", "critical") }, 429, "warning", "critical"},
		{func() { set("n", "", "critical") }, 503, "critical", "critical"},
		{func() { set("_service_maintenance:w2", "w2", "critical") }, 503, "critical", "maintenance"},
		{func() { set("_node_maintenance", "", "critical") }, 503, "maintenance", "maintenance"},
	} {
		step.change()
		w := doRequest(s, get, "/v1/agent/health/service/id/w1", "")
		if w.Code != step.status || w.Header().Get("X-Consul-Reason") != step.reason || !json.Valid(w.Body.Bytes()) {
			t.Errorf("%d %s, want %d %s", w.Code, w.Header().Get("X-Consul-Reason"), step.status, step.reason)
		}
		w = doRequest(s, get, "/v1/agent/health/service/name/web?format=text", "")
		if w.Body.String() != step.nameStatus || w.Header().Get("Content-Type") != "text/plain" {
			t.Errorf("status by name is %s, want %s", w.Body, step.nameStatus)
		}
	}
	r.put(&catalog.Instance{ID: "w3", Service: "db"})
	r.checks["t"] = &catalog.Check{CheckID: "t", ServiceID: "w3", Status: "passing", ServiceTags: []string{"a"}}
	r.checks["u"] = &catalog.Check{CheckID: "u", ServiceID: "w3", Status: "passing", ServiceTags: []string{}}
	if w := doRequest(s, get, "/v1/agent/health/service/id/w3", ""); !strings.Contains(w.Body.String(), `"ServiceTags":["a"]`) || !strings.Contains(w.Body.String(), `"ServiceTags":null`) {
		t.Errorf("tags: %s", w.Body)
	}
	if w := doRequest(s, get, "/v1/agent/health/service/id/none", ""); w.Code != 404 || w.Body.String() != `{"AggregatedStatus":"critical","Service":null,"Checks":null}` {
		t.Errorf("unknown: %d %s", w.Code, w.Body)
	}
	if w := doRequest(s, get, "/v1/agent/health/service/name/none", ""); w.Code != 404 || w.Body.String() != `[]` {
		t.Errorf("unknown: %d %s", w.Code, w.Body)
	}
}

func FuzzAgentBodies(f *testing.F) {
	f.Add(`{"Name":"web","Check":{"Args":["a"],"Interval":"1s"},"Connect":{"SidecarService":{}},"Proxy":{"Upstreams":[{}]}}`)
	f.Add(`{"name":"x","checks":[null,{"ttl":1e99}],"meta":{"a":null}}`)
	f.Add(`[[[[{"_":{}}]]]]`)
	f.Fuzz(func(t *testing.T, body string) {
		s := newAgentServer(newFakeRegistry())
		for _, path := range []string{"/v1/agent/service/register", "/v1/agent/check/register", "/v1/agent/check/update/x"} {
			if w := doRequest(s, put, path, body); w.Code >= 500 {
				t.Errorf("%s %s: %d %s", path, body, w.Code, w.Body)
			}
		}
	})
}

// The Accept header also selects the response format.
func TestAccept(t *testing.T) {
	r := newFakeRegistry()
	r.put(&catalog.Instance{ID: "web", Service: "web"})
	s := newAgentServer(r)
	var err error
	if s.Metrics, err = telemetry.New(telemetry.Config{}); err != nil {
		t.Fatal(err)
	}
	const (
		health, metrics = "/v1/agent/health/service/id/web", "/v1/agent/metrics"
		json, text      = "application/json", "text/plain"
	)
	for _, c := range []struct{ path, accept, want string }{
		{health, "", json}, {health, "*/*", json}, {health, "text/plain", text}, {health, "text/plain;q=0.9, */*", text}, {health, "application/json, text/plain", json},
		{metrics, "", json}, {metrics, "text/plain", json}, {metrics, "*/*", json},
		{metrics, "application/openmetrics-text;version=1.0.0;q=0.5,text/plain;version=0.0.4;q=0.2,*/*;q=0.1", text},
		{metrics, "text/plain;version=0.0.4;q=0.5, application/openmetrics-text", text},
		{metrics, "text/plain;version=0.0.4;q=1,*/*;q=0.1", text}, {metrics, "text/plain; charset=utf-8; version=0.0.4", text},
		{metrics, "application/json, text/plain, */*", json}, {metrics, "application/json;version=0.0.4, text/plain", json},
	} {
		request := httptest.NewRequest(get, c.path, nil)
		request.Header.Set("Accept", c.accept)
		w := httptest.NewRecorder()
		s.ServeHTTP(w, request)
		if got, _, _ := strings.Cut(w.Header().Get("Content-Type"), ";"); w.Code != http.StatusOK || got != c.want {
			t.Errorf("%s for %q: %d %s, want %s", c.path, c.accept, w.Code, got, c.want)
		}
	}
}
