package troubleshoot

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
)

// expectTexts requires each of the texts in out, or its absence if it starts with "!".
func expectTexts(t *testing.T, name, out string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if text, absent := strings.CutPrefix(text, "!"); strings.Contains(out, text) == absent {
			t.Errorf("%s: %q is present = %t in:\n%s", name, text, absent, out)
		}
	}
}

// fixedAgent returns a diagnosis of an agent with these responses by path, which may end in ?wan. Other requests fail with status.
func fixedAgent(t *testing.T, status int, responses map[string]string) (*diagnosis, output) {
	t.Helper()
	agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		key := r.URL.Path
		if r.URL.Query().Has("wan") {
			key += "?wan"
		}
		if responses[key] == "" {
			w.WriteHeader(status)
		}
		_, _ = w.Write([]byte(responses[key]))
	}))
	t.Cleanup(agent.Close)
	cl, err := apiclient.New(apiclient.Config{Address: agent.URL})
	if err != nil {
		t.Fatal(err)
	}
	text := new(strings.Builder)
	d := &diagnosis{console: &cli.Console{Out: text, Err: text}, client: cl}
	return d, output{d, text}
}

const probePath = "/v1/catalog/node/" + probeNode

// An output is the text of a diagnosis.
type output struct {
	d    *diagnosis
	text *strings.Builder
}

// String includes the steps that wait for the end of the run.
func (o output) String() string {
	_ = o.d.flush() // only JSON can fail
	return o.text.String()
}

func TestUnreachableDatacenterHasItsAddresses(t *testing.T) {
	const self = `{"Config": {"NodeName": "n1", "Datacenter": "dc1"}, "DebugConfig": {"ServerMode": true}}`
	member := func(address, status string) string {
		return `{"Name": "s.dc2", "Addr": "` + address + `", "Port": 8302, "Status": ` + status + `, "Tags": {"dc": "dc2"}}`
	}
	alive, failed, left := member("192.168.2.1", "1"), member("192.168.2.2", "4"), member("192.168.2.3", "3")
	for name, c := range map[string]struct {
		datacenter, members string
		want                []string
	}{
		"failed":            {"dc2", failed, []string{"192.168.2.2:8302 (failed)", "advertise_addr_wan", "!note"}},
		"alive":             {"dc2", alive, []string{"192.168.2.1:8302 (alive)", "advertise_addr_wan", "!note"}},
		"unknown":           {"dc3", failed, []string{"retry_join_wan", "advertise_addr_wan", "!192.168"}},
		"not selected":      {"", failed + "," + left, []string{"note   datacenter dc2 has no live server", "192.168.2.2", "advertise_addr_wan"}},
		"one server is up":  {"", failed + "," + alive, []string{"!note"}},
		"its servers left":  {"", left, []string{"!note"}},
		"it has no members": {"", "", []string{"!note"}},
	} {
		responses := map[string]string{"/v1/agent/self": self, "/v1/agent/members?wan": "[" + c.members + "]"}
		if c.datacenter == "" {
			responses["/v1/status/leader"], responses[probePath] = `"10.0.0.1:8300"`, "null"
			responses["/v1/operator/autopilot/health"] = `{"Healthy": true, "FailureTolerance": 1}`
		}
		d, out := fixedAgent(t, http.StatusInternalServerError, responses)
		d.datacenter = c.datacenter
		if err := d.leader(t.Context(), ""); err != nil || (d.result() != nil) != (c.datacenter != "") {
			t.Errorf("%s: got error %v and %d findings", name, err, d.found)
		}
		expectTexts(t, name, out.String(), c.want...)
	}
}

func TestUnresolvedTokenPointsToTheLog(t *testing.T) {
	for _, status := range []int{http.StatusInternalServerError, http.StatusForbidden} {
		d, _ := fixedAgent(t, status, nil)
		for _, err := range []error{d.leader(t.Context(), ""), d.federation(t.Context(), "")} {
			failure, ok := errors.AsType[*cli.ExitError](err)
			if !ok || failure.Code != cli.ExitFailure {
				t.Fatalf("status %d: got %v", status, err)
			}
			expectTexts(t, http.StatusText(status), failure.Error()+failure.Hint, "recovery token", "problem=")
		}
	}
}

func TestMissingGRPCPortIsNamed(t *testing.T) {
	const off, on = `"GRPCPort": -1, "GRPCTLSPort": -1`, `"GRPCPort": -1, "GRPCTLSPort": 8503`
	const noPort = "node n1 has no gRPC port"
	for name, c := range map[string]struct {
		path, ports, node, service, status string
		want                               []string
	}{
		"sidecar":           {"connect", off, "n1", `"Kind": "connect-proxy"`, "critical", []string{noPort, "!Start its proxy"}},
		"gateway":           {"service", off, "n1", `"Kind": "mesh-gateway"`, "critical", []string{noPort}},
		"TLS port":          {"connect", on, "n1", `"Kind": "connect-proxy"`, "critical", []string{"!gRPC", "!ports.grpc", "Start its proxy"}},
		"another node":      {"connect", off, "n2", `"Kind": "connect-proxy"`, "critical", []string{"!" + noPort, "Start its proxy", "ports.grpc"}},
		"running proxy":     {"connect", off, "n1", `"Kind": "connect-proxy"`, "passing", []string{"!gRPC"}},
		"ordinary instance": {"service", off, "n1", `"ID": "shop"`, "critical", []string{"!gRPC"}},
	} {
		out, _ := runDiagnosis(t, (*diagnosis).service, map[string]string{
			"/v1/agent/self": `{"Config": {"NodeName": "n1"}, "DebugConfig": {` + c.ports + `}}`, "/v1/agent/services": "{}", "/v1/agent/checks": "{}",
			"/v1/catalog/services": "{}", "/v1/health/service/shop": "[]",
			"/v1/health/" + c.path + "/shop": `[{"Node": {"Node": "` + c.node + `"}, "Service": {` + c.service +
				`}, "Checks": [{"ServiceID": "p", "Type": "tcp", "Status": "` + c.status + `"}]}]`,
		})
		expectTexts(t, name, out, c.want...)
	}
}

func TestDisconnectedEnvoyGetsTheAgentsCause(t *testing.T) {
	for name, c := range map[string]struct {
		self, problems string
		want           []string
	}{
		"no port": {`{"Config": {"NodeName": "n1"}, "DebugConfig": {"GRPCPort": -1, "GRPCTLSPort": -1}}`, "[]", []string{"n1 has no gRPC port", "!ACL token"}},
		"refused": {"{}", `[{"Code": "xds_refused", "Error": "ACL not found"}]`, []string{"ACL not found [xds_refused", "!has no gRPC port"}},
		"denied":  {forbiddenResponse, "", []string{"ports.grpc", "!has no gRPC port"}},
	} {
		out, err := runWithMockEnvoy(t, NewProxy, map[string]string{"agent/self": c.self, "agent/problems": c.problems,
			"/config_dump": mockEnvoyDump("", ""), "/stats": `{"stats":[{"name":"control_plane.connected_state","value":0}]}`}, "-upstream-envoy-id=db")
		if err != nil || strings.Count(out, "FOUND") != 1 {
			t.Errorf("%s: want only the finding about the connection, got %v and:\n%s", name, err, out)
		}
		expectTexts(t, name, out, c.want...)
	}
}

func TestUpstreamInAnotherDatacenterNamesTheGatewayMode(t *testing.T) {
	chain := chainResponse("", `"a":{"Service":"db","Datacenter":"dc2"}`)
	responses := map[string]string{"health/connect/web": sidecarResponse(`"Upstreams":[{"DestinationName":"db"}]`), "discovery-chain/db": chain}
	out, _ := diagnoseMesh(t, responses, peerTarget{})
	expectTexts(t, "healthy", out, "192.0.2.7:21000", "mesh gateway mode", "!note")
	responses["health/connect/db"] = failedResponse
	out, _ = diagnoseMesh(t, responses, peerTarget{})
	expectTexts(t, "unreachable", out, "lictor troubleshoot leader -datacenter=dc2")
}

func TestSyncFailureTellsAnUnknownTokenFromAMissingPermission(t *testing.T) {
	out := diagnoseAgent(t, (*diagnosis).service, map[string]string{"/v1/agent/self": `{"Stats": {"agent": {"sync_failures": "1", "sync_error": "x"}}}`})
	expectTexts(t, "sync", out, "ACL not found", "Permission denied", "quota", "config_file_service_registration")
}
