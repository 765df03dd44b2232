package troubleshoot

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
)

func TestFindingsUseTheAgentsErrors(t *testing.T) {
	const (
		server   = `[{"Name": "s1", "Status": 1, "Tags": {"role": "consul"}}]`
		blocked  = `[{"Code": "rpc_failed", "Summary": "cannot connect", "Subject": "s1", "Error": "firewall"}]`
		noLeader = `{"DebugConfig": {"ServerMode": true}, "Stats": {"consul": {"no_leader": "voters: a", "voter_errors": "b: expired | c: refused", "quorum_running": `
	)
	leader, service := (*diagnosis).leader, (*diagnosis).service
	for name, c := range map[string]struct {
		run                                 func(*diagnosis, context.Context, string) error
		datacenter, self, members, problems string
		once, never                         []string
	}{
		"blocked port":      {leader, "", "{}", server, blocked, []string{"firewall", "cannot reach the servers"}, []string{"no leader"}},
		"older agent":       {leader, "", "{}", server, "", []string{"i/o timeout", "cannot reach the servers"}, []string{"no leader"}},
		"remote datacenter": {leader, "dc2", "{}", server, blocked, []string{"servers of its datacenter: cannot connect"}, []string{"dc2 is unreachable"}},
		"catalog":           {service, "", "{}", server, blocked, []string{"firewall"}, []string{"troubleshoot leader"}},
		"join": {leader, "", "{}", "[]", `[{"Code": "join_failed", "Error": "wrong key"}, {"Code": "no_servers", "Error": "none"}]`,
			[]string{"wrong key"}, []string{"Set retry_join", "no_servers"}},
		"running quorum": {leader, "", noLeader + `"true"}}}`, server, "[]", []string{" b: expired\n", " c: refused\n"}, []string{"raft recover"}},
		"lost quorum":    {leader, "", noLeader + `"false"}}}`, server, "[]", []string{"raft recover"}, nil},
		"sync error": {service, "", `{"Stats": {"agent": {"sync_failures": "1", "sync_error": "rejected"}}}`, server,
			`[{"Code": "sync_failed", "Error": "rejected"}]`, []string{"rejected"}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			var failed atomic.Bool // the problems appear only after a request has failed
			agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				body := map[string]string{"/v1/agent/self": c.self, "/v1/agent/members": c.members, "/v1/agent/problems": c.problems}[r.URL.Path]
				if body == "" {
					failed.Store(true)
					http.Error(w, "rpc to 10.0.0.1:8300: i/o timeout", http.StatusInternalServerError)
					return
				}
				if r.URL.Path == "/v1/agent/problems" && !failed.Load() {
					body = "[]"
				}
				io.WriteString(w, body)
			}))
			defer agent.Close()
			cl, err := apiclient.New(apiclient.Config{Address: agent.URL})
			if err != nil {
				t.Fatal(err)
			}
			var out strings.Builder
			d := &diagnosis{console: &cli.Console{Out: &out, Err: &out}, client: cl, datacenter: c.datacenter}
			if err := c.run(d, t.Context(), "shop"); err != nil || d.finish(t.Context(), nil) == nil {
				t.Errorf("got error %v and %d findings", err, d.found)
			}
			for want, texts := range [][]string{c.never, c.once} {
				for _, text := range texts {
					if strings.Count(out.String(), text) != want {
						t.Errorf("want %q %d times in:\n%s", text, want, &out)
					}
				}
			}
		})
	}
}

func TestExpiringCertificateKeepsTheExitCode(t *testing.T) {
	got, failed := runDiagnosis(t, (*diagnosis).leader, map[string]string{
		"/v1/agent/self": `{"Config": {"NodeName": "n1"}}`, "/v1/status/leader": `"10.0.0.1:8300"`, probePath: "null",
		"/v1/operator/autopilot/health": `{"Healthy": true, "FailureTolerance": 1}`,
		"/v1/agent/problems":            `[{"Code": "certificate_expiring", "Error": "the CA is valid until tomorrow", "Persistent": true}]`,
	})
	if failed || !strings.Contains(got, "the CA is valid until tomorrow") {
		t.Errorf("failed = %v with:\n%s", failed, got)
	}
}

func TestFindingsComeFirst(t *testing.T) {
	got, _ := runDiagnosis(t, (*diagnosis).leader, map[string]string{
		"/v1/agent/self":     `{"DebugConfig": {"ServerMode": true}, "Stats": {"consul": {"no_leader": "voters: b is unreachable"}}}`,
		"/v1/agent/members":  `[{"Name": "s1", "Status": 1, "Tags": {"role": "consul"}}]`,
		"/v1/agent/problems": `[{"Code": "join_incomplete", "Summary": "cannot join", "Error": "refused"}]`,
	})
	if !regexp.MustCompile(`(?s)^FOUND  no leader: voters: b is unreachable\n.*\nnote   cannot join.*\nok     the agent`).MatchString(got) {
		t.Errorf("got:\n%s", got)
	}
}

func TestSoleServerMayBootstrap(t *testing.T) {
	for name, self := range map[string]string{
		"first start": `{"DebugConfig": {"ServerMode": true, "Bootstrap": true}, "Stats": {"consul": {"no_leader": "no voters yet"}}}`,
		"restart":     `{"DebugConfig": {"ServerMode": true}, "Stats": {"consul": {"no_leader": ""}}}`,
	} {
		got, _ := runDiagnosis(t, (*diagnosis).leader, map[string]string{
			"/v1/agent/self": self, "/v1/agent/members": `[{"Name": "s1", "Status": 1, "Tags": {"role": "consul"}}]`,
		})
		expectTexts(t, name, got, "It elects itself", "!not configured to bootstrap")
	}
}

func TestRecoveryIsAdvisedOnlyWithoutAMajority(t *testing.T) {
	const alive, failed = `{"Status": 1, "Tags": {"role": "consul"}}`, `{"Status": 4, "Tags": {"role": "consul"}}`
	for third, want := range map[string]string{alive: "!raft recover", failed: "raft recover"} {
		got, _ := runDiagnosis(t, (*diagnosis).leader, map[string]string{
			"/v1/agent/self": "{}", "/v1/agent/members": "[" + alive + "," + failed + "," + third + "]",
		})
		expectTexts(t, third, got, "servers are not alive", want)
	}
}

func TestDeletedRegistrationTokenIsAFinding(t *testing.T) {
	for response, want := range map[string]string{
		`[{"ServiceID": "web1", "Error": "ACL not found"}]`: "FOUND  instance web1 was registered with an ACL token that no longer works",
		`[{"Code": "rpc_failed", "Error": "older agent"}]`:  "!FOUND",
	} {
		d, out := fixedAgent(t, http.StatusNotFound, map[string]string{"/v1/agent/problems": response})
		d.registrationTokens(t.Context(), "web")
		expectTexts(t, response, out.String(), want)
	}
}
