package troubleshoot

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
)

// diagnoseAgent runs a diagnosis against an agent with fixed responses. Other paths fail for lack of a leader.
func diagnoseAgent(t *testing.T, run func(*diagnosis, context.Context, string) error, responses map[string]string) string {
	t.Helper()
	out, failed := runDiagnosis(t, run, responses)
	if !failed {
		t.Errorf("want findings, got:\n%s", out)
	}
	return out
}

// runDiagnosis returns the output, and whether the command would exit with 1.
func runDiagnosis(t *testing.T, run func(*diagnosis, context.Context, string) error, responses map[string]string) (string, bool) {
	t.Helper()
	agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if body, ok := responses[r.URL.Path]; ok {
			io.WriteString(w, body)
		} else {
			http.Error(w, "No cluster leader", http.StatusInternalServerError)
		}
	}))
	defer agent.Close()
	cl, err := apiclient.New(apiclient.Config{Address: agent.URL})
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	d := &diagnosis{console: &cli.Console{Out: &out, Err: &out}, client: cl}
	if err := run(d, t.Context(), "shop"); err != nil {
		t.Errorf("got error %v and:\n%s", err, &out)
	}
	failed := d.finish(t.Context(), nil) != nil
	return out.String(), failed
}

func TestLeaderIsProbed(t *testing.T) {
	responses := map[string]string{"/v1/agent/self": `{"Config": {"NodeName": "n1"}}`, "/v1/status/leader": `"10.0.0.1:8300"`}
	got := diagnoseAgent(t, (*diagnosis).leader, responses)
	if strings.Contains(got, "is the leader") || !strings.Contains(got, "FOUND  no leader: the last known leader at 10.0.0.1:8300") {
		t.Errorf("with a dead leader:\n%s", got)
	}
	responses[probePath] = "null"
	got = diagnoseAgent(t, (*diagnosis).leader, responses)
	if !strings.Contains(got, "is the leader") || !strings.Contains(got, "FOUND  cannot read the health of the servers") {
		t.Errorf("with a leader that fails after the probe:\n%s", got)
	}
}

func TestServiceReportsSyncFailures(t *testing.T) {
	got := diagnoseAgent(t, (*diagnosis).service, map[string]string{
		"/v1/agent/self":     `{"Config": {"NodeName": "n1"}, "Stats": {"agent": {"sync_failures": "3", "sync_error": "ACL not found"}}}`,
		"/v1/agent/services": `{"shop": {"Service": "shop"}, "shop-2": {"Service": "shop"}}`,
		"/v1/agent/checks": `{"http": {"Node": "n1", "CheckID": "http", "ServiceID": "shop", "Status": "critical"},
			"disk": {"Node": "n1", "CheckID": "disk", "Status": "warning"}, "other": {"CheckID": "other", "ServiceID": "cart"}}`,
		"/v1/health/service/shop": `[{"Node": {"Node": "n1"}, "Service": {"ID": "shop"}, "Checks": [{"CheckID": "http", "Status": "passing"}]}]`,
	})
	for _, want := range []string{
		"FOUND  service shop (shop-2) is registered on this agent but missing from the catalog",
		"FOUND  the agent reports critical for check http of node n1, but the catalog reports passing",
		"FOUND  the agent reports warning for check disk of node n1, but the catalog lacks that check",
		"FOUND  the agent on node n1 failed to sync 3 of its services and checks, so the catalog and DNS may be wrong: ACL not found",
	} {
		if !strings.Contains(got, want) || strings.Contains(got, "check other") {
			t.Errorf("want %q in:\n%s", want, got)
		}
	}
}

func TestMissingServiceMayBeHiddenByACLs(t *testing.T) {
	for enabled, hinted := range map[string]bool{"true": true, "false": false} {
		got := diagnoseAgent(t, (*diagnosis).service, map[string]string{
			"/v1/agent/self": `{"DebugConfig": {"ACLsEnabled": ` + enabled + `}}`, "/v1/health/service/shop": "[]",
			"/v1/agent/services": "{}", "/v1/agent/checks": "{}", "/v1/catalog/services": "{}",
		})
		if !strings.Contains(got, `no service "shop" is registered`) || strings.Contains(got, "the ACL token cannot read it") != hinted {
			t.Errorf("with ACLs enabled = %s:\n%s", enabled, got)
		}
	}
}

func TestLostQuorumSeenFromClient(t *testing.T) {
	const tags = `"Tags": {"role": "consul", "expect": "3"}`
	got := diagnoseAgent(t, (*diagnosis).leader, map[string]string{"/v1/agent/self": "{}", "/v1/agent/members": `[
		{"Name": "a", "Status": 4, ` + tags + `}, {"Name": "b", "Status": 1, ` + tags + `}, {"Name": "c", "Status": 4, ` + tags + `}]`})
	if !strings.Contains(got, "no leader: 2 of 3 servers are not alive") || strings.Contains(got, "bootstrap") {
		t.Errorf("got:\n%s", got)
	}
}

func TestLostAddressIsReportedOnce(t *testing.T) {
	got := diagnoseAgent(t, (*diagnosis).leader, map[string]string{"/v1/agent/self": `{"Stats": {"agent": {"address_error": "address lost"}}}`})
	if strings.Count(got, "FOUND  address lost") != 1 {
		t.Errorf("want one finding about the address in:\n%s", got)
	}
}

func TestDegradedServersAreNamed(t *testing.T) {
	got := diagnoseAgent(t, (*diagnosis).leader, map[string]string{
		"/v1/agent/self": `{"Config": {"NodeName": "n1"}}`, "/v1/status/leader": `"10.0.0.1:8300"`, probePath: "null",
		"/v1/operator/autopilot/health": `{"Healthy": true, "FailureTolerance": 1}`,
		"/v1/operator/autopilot/state": `{"Servers": {
			"1": {"Name": "s1", "Address": "10.0.0.1:8300", "NodeStatus": "alive"},
			"2": {"Name": "s2", "Address": "10.0.0.2:8300", "NodeStatus": "alive", "Degraded": "disk"},
			"3": {"Name": "s3", "Address": "10.0.0.3:8300", "NodeStatus": "alive", "Degraded": "network"},
			"4": {"Name": "s4", "Address": "10.0.0.4:8300", "NodeStatus": "failed", "Degraded": "network"}}}`,
	})
	for _, want := range []string{"server s2 at 10.0.0.2:8300 has a slow or failing disk", "server s3 at 10.0.0.3:8300 is slow or unreachable"} {
		if !strings.Contains(got, "FOUND  "+want) || strings.Count(got, "FOUND") != 2 {
			t.Errorf("want %q and one other finding in:\n%s", want, got)
		}
	}
}

func TestSilentServerHasNoLastContact(t *testing.T) {
	got := diagnoseAgent(t, (*diagnosis).leader, map[string]string{
		"/v1/agent/self": `{"Config": {"NodeName": "n1"}}`, "/v1/status/leader": `"10.0.0.1:8300"`, probePath: "null",
		"/v1/operator/autopilot/health": `{"Servers": [{"Name": "s2", "SerfStatus": "alive", "LastContact": "0s"},
			{"Name": "s3", "SerfStatus": "alive", "LastContact": "35s", "LastIndex": 42}]}`,
	})
	if strings.Contains(got, "0s ago") || !strings.Contains(got, "no contact with the leader") || !strings.Contains(got, "35s ago, last log index 42") {
		t.Errorf("got:\n%s", got)
	}
}

func TestServersThatCannotSignAreNamed(t *testing.T) {
	got, failed := runDiagnosis(t, (*diagnosis).leader, map[string]string{
		"/v1/agent/self": `{"Config": {"NodeName": "n1"}}`, "/v1/status/leader": `"10.0.0.1:8300"`, probePath: "null",
		"/v1/operator/autopilot/health": `{"Healthy": true, "FailureTolerance": 1}`,
		"/v1/operator/autopilot/state":  `{"SigningErrors": {"s2": "Vault is sealed"}}`,
	})
	if failed || !strings.Contains(got, "note   server s2 cannot sign mesh certificates: Vault is sealed") {
		t.Errorf("got:\n%s", got)
	}
}

// Gossip forgets a failed server after 72 hours, but Raft does not.
func TestUnhealthyServerWithoutNameHasItsRaftID(t *testing.T) {
	got := diagnoseAgent(t, (*diagnosis).leader, map[string]string{
		"/v1/agent/self": `{"Config": {"NodeName": "n1"}}`, "/v1/status/leader": `"10.0.0.1:8300"`, probePath: "null",
		"/v1/operator/autopilot/health": `{"Servers": [{"ID": "1234", "Address": "10.0.0.3:8300"}]}`,
	})
	for _, want := range []string{"server 1234 at 10.0.0.3:8300", "remove-peer -id=1234", "lictor cluster remove NAME", "lictor cluster status"} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in:\n%s", want, got)
		}
	}
}

func TestDisagreementOnACLsSaysThatDataIsOpen(t *testing.T) {
	for setting, want := range map[string]bool{"acl.enabled": true, "acl.default_policy": true, "domain": false} {
		got, failed := runDiagnosis(t, (*diagnosis).leader, map[string]string{
			"/v1/agent/self": `{"Config": {"NodeName": "n1"}}`, "/v1/status/leader": `"10.0.0.1:8300"`, probePath: "null",
			"/v1/operator/autopilot/health": `{"Healthy": true, "FailureTolerance": 1}`,
			"/v1/operator/autopilot/state":  `{"DifferingSettings": [{"Setting": "` + setting + `", "Values": {"s1": "a", "s2": "b"}}]}`,
		})
		if !failed || strings.Contains(got, "without a token") != want {
			t.Errorf("%s:\n%s", setting, got)
		}
	}
}
