package troubleshoot

import (
	"cmp"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"lictor/cmd/lictor/cli"
	"lictor/internal/test/kit/testport"
)

const mockProxyToken = "0b7f2c58-1e64-4a3d-8c19-5e6f7a8b9c02"

// runWithMockEnvoy runs a command against an admin API with these responses. The agent allows every call, unless there are
// responses for its paths without /v1/.
func runWithMockEnvoy(t *testing.T, command func(*flag.FlagSet, *cli.Console) cli.RunFunc, responses map[string]string, args ...string) (string, error) {
	t.Helper()
	agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body := responses[strings.TrimPrefix(r.URL.Path, "/v1/")]
		if body == forbiddenResponse {
			w.WriteHeader(http.StatusForbidden)
		}
		if r.URL.Path == "/v1/connect/intentions/check" {
			body = cmp.Or(body, `{"Allowed":true}`)
		}
		_, _ = io.WriteString(w, cmp.Or(body, "{}"))
	}))
	defer agent.Close()
	envoy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(fmt.Sprint(r.Header, r.URL), mockProxyToken) {
			t.Error("Envoy got the token")
		}
		if responses[r.URL.Path] == "redirect" {
			http.Redirect(w, r, agent.URL, http.StatusFound)
		}
		_, _ = io.WriteString(w, cmp.Or(responses[r.URL.Path], "{}"))
	}))
	defer envoy.Close()
	var out strings.Builder
	fs := flag.NewFlagSet("", flag.ContinueOnError)
	run := command(fs, &cli.Console{Out: &out, Err: &out, Getenv: func(string) string { return "" }})
	if err := fs.Parse(append(args, "-token="+mockProxyToken, "-http-addr="+agent.URL, "-envoy-admin-endpoint="+envoy.Listener.Addr().String())); err != nil {
		t.Fatal(err)
	}
	err := run(t.Context(), nil)
	for _, forbidden := range []string{mockProxyToken, "PRIVATE", "\x1b"} {
		if text := fmt.Sprint(out.String(), err); strings.Contains(text, forbidden) {
			t.Errorf("the output has %q: %s", forbidden, text)
		}
	}
	return out.String(), err
}

func mockEnvoyDump(listeners, clusters string) string {
	return `{"configs":[{"bootstrap":{"node":{"cluster":"web"},"token":"` + mockProxyToken + `"}},{"dynamic_listeners":[` + listeners +
		`]},{"dynamic_active_clusters":[` + clusters + `]}]}`
}

func mockEnvoyListener(id, filter string) string {
	return `{"name":"` + id + `:::1:5000","active_state":{"listener":{"address":{"socket_address":{"address":"::1","port_value":5000}},` +
		`"traffic_direction":"OUTBOUND","filter_chains":[{"filters":[{"config_discovery":{}},{"typed_config":{"cluster":{"custom":1}}},` +
		`{"typed_config":` + filter + `}]}]}}}`
}

func TestTroubleshootProxy(t *testing.T) {
	open := httptest.NewServer(http.NotFoundHandler())
	defer open.Close()
	reachable, closed := open.Listener.Addr().String(), testport.Addr(t)
	at := func(d time.Duration) string { return time.Now().Add(d).Format(time.RFC3339) }
	leaf := func(from, until time.Duration) string {
		return `{"certificates":[{"cert_chain":[{"valid_from":"` + at(from) + `","expiration_time":"` + at(until) + `"}]}]}`
	}
	cluster := func(name, sni string) string {
		return `{"cluster":{"name":"` + name + `","transport_socket":{"typed_config":{"sni":"` + sni + `","common_tls_context":{"validation_context":` +
			`{"match_typed_subject_alt_names":[{"matcher":{"exact":"spiffe://x.consul/ns/default/dc/dc1/svc/db"}}]}}}}}}`
	}
	host := func(address, health string, failures int) string {
		return fmt.Sprintf(`{"cluster_statuses":[{"name":"db","host_statuses":[{"address":{"socket_address":{"address":"127.0.0.1","port_value":%s}},`+
			`"health_status":{%s},"stats":[{"name":"cx_connect_fail","value":"%d"},{"name":"cx_total","value":"9"}]}]}]}`,
			strings.TrimPrefix(address, "127.0.0.1:"), health, failures)
	}
	withApp := func(address string, failures int) string {
		app := strings.Replace(host(address, "", failures), `{"cluster_statuses":[{"name":"db"`, `,{"name":"local_app"`, 1)
		return strings.TrimSuffix(host(reachable, "", 0), "]}") + app
	}
	tcp, local := mockEnvoyListener("db", `{"cluster":"db"}`), cluster("db", "db.default.dc1.internal.x.consul")
	peer := mockEnvoyDump(tcp, cluster("db", "db.default.default.west.external.x.consul"))
	rejected := func(age time.Duration, details string) string {
		return mockEnvoyDump(tcp+`,{"name":"x","error_state":{"last_update_attempt":"`+at(-age)+`","details":"`+details+`"}}`, local)
	}
	failover := mockEnvoyDump(mockEnvoyListener("db", `{"cluster":"all"}`),
		local+`,{"cluster":{"name":"all","cluster_type":{"typed_config":{"clusters":["empty","db"]}}}}`)
	split := `{"route_config":{"virtual_hosts":[{"routes":[{"route":{"weighted_clusters":{"clusters":[{"name":"db","weight":1},{"name":"off"}]}}}]}]}}`
	leafIn := func(datacenter string) string {
		return strings.Replace(leaf(-time.Hour, time.Hour), `{"valid_from"`,
			`{"subject_alt_names":[{"uri":"spiffe://x.consul/ns/default/dc/`+datacenter+`/svc/web"}],"valid_from"`, 1)
	}
	type responses = map[string]string
	for name, c := range map[string]struct {
		responses responses
		findings  int
		want      string
	}{
		"no endpoints":     {responses{"/clusters": "{}"}, 1, "node:read"},
		"far application":  {responses{"/clusters": host(reachable, "", 2)}, 0, "the destination's sidecar may not reach its application"},
		"healthy":          {nil, 0, "intentions allow web to call db"},
		"expired":          {responses{"/certs": leaf(-2*time.Hour, -time.Hour)}, 1, "certificate expired at"},
		"not yet valid":    {responses{"/certs": leaf(time.Hour, 2*time.Hour)}, 1, "not valid before"},
		"no certificate":   {responses{"/certs": "{}"}, 1, "no leaf certificate"},
		"missing route":    {responses{"/config_dump": mockEnvoyDump(mockEnvoyListener("db", `{"rds":{"route_config_name":"r"}}`), "")}, 1, "the route r"},
		"missing cluster":  {responses{"/config_dump": mockEnvoyDump(tcp, "")}, 1, "no active cluster db"},
		"unused split":     {responses{"/config_dump": mockEnvoyDump(mockEnvoyListener("db", split), local)}, 0, "cluster db: 1 of 1"},
		"failed over":      {responses{"/config_dump": failover}, 0, "failed over to target 1"},
		"critical":         {responses{"/clusters": host(closed, `"eds_health_status":"UNHEALTHY"`, 2)}, 1, "no healthy endpoint"},
		"ejected":          {responses{"/clusters": host(reachable, `"failed_outlier_check":true`, 0)}, 1, "ejected " + reachable},
		"peer":             {responses{"/config_dump": peer}, 0, "The peer's intentions decide"},
		"peer's gateway":   {responses{"/config_dump": peer, "/clusters": host(closed, "", 2)}, 1, "mesh gateway at " + closed + " is unreachable"},
		"other datacenter": {responses{"/certs": leafIn("dc2"), "/clusters": host(closed, "", 2)}, 1, "mesh gateway mode"},
		"own datacenter":   {responses{"/certs": leafIn("dc1"), "/clusters": host(closed, "", 2)}, 1, "any firewall on the way.\n"},
		"past failures":    {responses{"/clusters": host(reachable, "", 2)}, 0, "now, but 2 of 9 connections have failed since Envoy started"},
		"application":      {responses{"/clusters": withApp(reachable, 0)}, 0, "application accepts connections at " + reachable},
		"uncalled and off": {responses{"/clusters": withApp(closed, 0)}, 0, "application does not listen at " + closed},
		"called and off":   {responses{"/clusters": withApp(closed, 2)}, 1, "application at " + closed + " is unreachable"},
		"past rejection":   {responses{"/config_dump": rejected(time.Hour, "bad"), "/stats": `{"stats":[{"name":"a.update_rejected","value":2}]}`}, 0, "started: 2"},
		"key in a reason":  {responses{"/config_dump": rejected(0, `bad: key { inline_string: PRIVATE }`)}, 1, "bad: key\n"},
		"token and escape": {responses{"/config_dump": rejected(0, `\u001b[2J `+mockProxyToken)}, 1, "[2J <hidden>"},
	} {
		all := responses{"/config_dump": mockEnvoyDump(tcp, local), "/certs": leaf(-time.Hour, time.Hour), "/clusters": host(reachable, "", 0)}
		maps.Copy(all, c.responses)
		out, err := runWithMockEnvoy(t, NewProxy, all, "-upstream-envoy-id=db")
		if err != nil || !strings.Contains(out, c.want) || strings.Count(out, "FOUND") != c.findings {
			t.Errorf("%s: want %d findings and %q, got %v and\n%s", name, c.findings, c.want, err, out)
		}
	}
}

func TestProbeTimeoutIsNoClosedPort(t *testing.T) {
	var out strings.Builder
	d := &envoyDiagnosis{out: diagnosis{console: &cli.Console{Out: &out, Err: &out}}, state: new(envoyState), probes: map[string]error{}}
	const clusters = `{"cluster_statuses":[{"name":"local_app","host_statuses":[{"address":{"socket_address":{"address":"127.0.0.1","port_value":1}}}]}]}`
	if err := json.Unmarshal([]byte(clusters), d.state); err != nil {
		t.Fatal(err)
	}
	expired, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	d.checkApplication(expired)
	if text := (output{&d.out, &out}).String(); !strings.Contains(text, "did not accept a connection within 2s") || strings.Contains(text, "does not listen") {
		t.Errorf("got %q", text)
	}
}

func TestTroubleshootRefusesOtherServers(t *testing.T) {
	for body, want := range map[string]string{
		"<html>" + mockProxyToken: "invalid character", `{"configs":[`: "unexpected EOF", "[]": "cannot unmarshal", "{}": "is not Envoy's", "redirect": "status 302",
	} {
		out, err := runWithMockEnvoy(t, NewUpstreams, map[string]string{"/config_dump": body})
		if err == nil || !strings.Contains(err.Error(), want) || out != "" {
			t.Errorf("%s: want %q, got %v and %q", body, want, err, out)
		}
	}
}

func TestTroubleshootBoundsEnvoyOutput(t *testing.T) {
	var listeners, routes []string
	for i := range maxListedUpstreams + 4 {
		listeners = append(listeners, mockEnvoyListener(fmt.Sprint(`\u001bs`, i), `{"cluster":"db"}`))
		routes = append(routes, fmt.Sprintf(`{"route":{"cluster":"c%d"}}`, i))
	}
	listeners = append(listeners, mockEnvoyListener("router", `{"route_config":{"virtual_hosts":[{"routes":[`+strings.Join(routes, ",")+`]}]}}`))
	responses := map[string]string{"/config_dump": mockEnvoyDump(strings.Join(listeners, ","), "")}
	out, err := runWithMockEnvoy(t, NewUpstreams, responses)
	if lines := strings.Count(out, "\n"); err != nil || lines > maxListedUpstreams+10 || !strings.Contains(out, "  and 5 more\n") {
		t.Errorf("upstreams: %d lines, %v", lines, err)
	}
	out, err = runWithMockEnvoy(t, NewProxy, responses, "-upstream-envoy-id=router")
	if err != nil || strings.Count(out, "\n") > 30 || !strings.Contains(out, "only 10 of 1004 clusters") {
		t.Errorf("proxy: %v\n%s", err, out)
	}
}

func TestProxyWithoutUpstream(t *testing.T) {
	out, err := runWithMockEnvoy(t, NewProxy, map[string]string{"/config_dump": mockEnvoyDump("", "")})
	if err == nil || !strings.Contains(err.Error(), "Missing -upstream-envoy-id") || !strings.Contains(out, "no leaf certificate") {
		t.Errorf("got %v and:\n%s", err, out)
	}
}

func TestProxyNotesOtherProtocols(t *testing.T) {
	for _, c := range []struct {
		listener                         string
		connections, malformed, requests int
		want                             string
	}{
		{"upstream.db", 2, 1, 1, "something other than HTTP to upstream.db"},
		{"public_listener", 2, 1, 1, "something other than HTTP to public_listener"},
		{"upstream.db", 2, 0, 0, "connected to upstream.db, but none has sent an HTTP request"},
		{"public_listener", 2, 0, 0, ""},
		{"upstream.db", 2, 0, 1, ""},
		{"upstream.db", 0, 0, 0, ""},
	} {
		stats := fmt.Sprintf(`{"stats":[{"name":"http.%s.downstream_cx_total","value":%d},{"name":"http.%[1]s.downstream_cx_protocol_error","value":%[3]d},`+
			`{"name":"http.%[1]s.downstream_rq_total","value":%[4]d}]}`, c.listener, c.connections, c.malformed, c.requests)
		out, err := runWithMockEnvoy(t, NewProxy, map[string]string{"/config_dump": mockEnvoyDump("", ""), "/stats": stats}, "-upstream-envoy-id=db")
		if err != nil || !strings.Contains(out, c.want) || strings.Contains(out, "protocol") != (c.want != "") {
			t.Errorf("%+v: got %v and:\n%s", c, err, out)
		}
	}
}

func TestProxyFollowsPartialFailover(t *testing.T) {
	cluster := func(name string) string {
		return `{"cluster":{"name":"` + name + `","transport_socket":{"typed_config":{"common_tls_context":{"validation_context":` +
			`{"match_typed_subject_alt_names":[{"matcher":{"exact":"spiffe://x.consul/ns/default/dc/dc1/svc/` + name + `"}}]}}}}}},`
	}
	dump := mockEnvoyDump(mockEnvoyListener("db", `{"cluster":"all"}`),
		cluster("db")+cluster("spare")+cluster("last")+`{"cluster":{"name":"all","cluster_type":{"typed_config":{"clusters":["db","spare","last"]}}}}`)
	const down = `{"health_status":{"eds_health_status":"UNHEALTHY"}}`
	for healthy, spills := range map[int]bool{1: true, 2: true, 3: false} {
		clusters := `{"cluster_statuses":[{"name":"db","host_statuses":[` + strings.Repeat("{},", healthy) + down + `]},` +
			`{"name":"spare","host_statuses":[{},` + down + `]},{"name":"last","host_statuses":[{}]}]}`
		out, err := runWithMockEnvoy(t, NewProxy, map[string]string{"/config_dump": dump, "/clusters": clusters}, "-upstream-envoy-id=db")
		if err != nil || strings.Contains(out, "some calls to target 1") != spills || strings.Contains(out, "web to call spare") != spills ||
			!strings.Contains(out, "web to call db") || strings.Contains(out, "last") {
			t.Errorf("%d healthy endpoints and one other: got %v and:\n%s", healthy, err, out)
		}
	}
}
