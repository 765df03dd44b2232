package agent

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"lictor/internal/foundation/problem"
)

// startWithoutServers runs a client agent with default-deny ACLs that joins nobody. Its recovery token is "recovery".
func startWithoutServers(t *testing.T) *testAgent {
	t.Helper()
	c, err := newTestAgent(t, ports(t)+fmt.Sprintf(`node_name = "c1" server = false bind_addr = "127.0.0.1" data_dir = %q
		performance { rpc_hold_timeout = "10ms" }
		acl { enabled = true default_policy = "deny" tokens { agent_recovery = "recovery" } }`, t.TempDir()))
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Stop(); err != nil {
			t.Errorf("stop: %v", err)
		}
	})
	return c
}

func TestProblemsNeedAgentRead(t *testing.T) {
	s := start(t, t.TempDir(), `acl { enabled = true default_policy = "deny" tokens { initial_management = "root" default = "root" } }`)
	for i, test := range []struct {
		rules string
		want  int
	}{
		{`agent "n1" { policy = "read" }`, http.StatusOK},
		{`agent "n2" { policy = "read" }`, http.StatusForbidden},
		{`operator = "write" node_prefix "" { policy = "write" }`, http.StatusForbidden},
	} {
		secret := fmt.Sprintf("5b0c7a52-7a44-4b0e-9c1d-%012d", i)
		s.put("/v1/acl/policy", fmt.Sprintf(`{"Name": "p%d", "Rules": %q}`, i, test.rules))
		s.put("/v1/acl/token", fmt.Sprintf(`{"SecretID": %q, "Policies": [{"Name": "p%d"}]}`, secret, i))
		for _, query := range []string{"?token=", "?log&token="} {
			if status, body := s.call("GET", "/v1/agent/problems"+query+secret, ""); status != test.want {
				t.Errorf("%s with %s: got %d %s, want %d", query, test.rules, status, body, test.want)
			}
		}
	}
}

func TestProblemsAreReadableWithoutServers(t *testing.T) {
	c := startWithoutServers(t)
	c.Problems.Report(problem.CertificateInvalid, "staged.pem", errors.New("staged error"))
	var problems []problem.Problem
	if err := json.Unmarshal([]byte(c.get("/v1/agent/problems?token=recovery")), &problems); err != nil {
		t.Fatal(err)
	}
	if !slices.ContainsFunc(problems, func(p problem.Problem) bool { return p.Code == problem.CertificateInvalid && p.Error == "staged error" }) {
		t.Errorf("the recovery token reads %+v, which lacks the staged problem", problems)
	}
	for _, token := range []string{"", "unverified"} {
		if status, body := c.call("GET", "/v1/agent/problems?token="+token, ""); status == http.StatusOK || strings.Contains(body, "staged") {
			t.Errorf("token %q gets %d %s, want an error without the problem", token, status, body)
		}
	}
}

func TestUnreachableIdentityProviderIsAProblem(t *testing.T) {
	s := newACLAgent(t)
	s.must("PUT", "/v1/acl/auth-method", fmt.Sprintf(`{"Name": "ci", "Type": "jwt", "Config": {"JWKSURL": "https://127.0.0.1:%d/keys"}}`, freePort(t)))
	const bearer = "eyJhbGciOiJSUzI1NiJ9.e30.c2lnbmF0dXJl"
	_, body := s.call("POST", "/v1/acl/login", `{"AuthMethod": "ci", "BearerToken": "`+bearer+`"}`)
	if got := s.Problems.LastError(problem.IdentityProviderFailed); !strings.Contains(got, "127.0.0.1") || strings.Contains(got, bearer) {
		t.Errorf("the problem is %q after the response %s", got, body)
	}
}

func TestProblemAndStartTimeGauges(t *testing.T) {
	before := time.Now().Unix()
	c := startWithoutServers(t)
	after := time.Now().Unix()
	gauge := func(series string) int64 {
		t.Helper()
		text := c.get("/v1/agent/metrics?format=prometheus&token=recovery")
		match := regexp.MustCompile(`(?m)^` + regexp.QuoteMeta(series) + ` (\S+)$`).FindStringSubmatch(text)
		if match == nil {
			t.Fatalf("%s is missing from:\n%s", series, text)
		}
		value, err := strconv.ParseFloat(match[1], 64)
		if err != nil {
			t.Fatal(err)
		}
		return int64(value)
	}
	if got := gauge("consul_agent_start_time"); got < before || got > after {
		t.Errorf("the start time is %d, want %d to %d", got, before, after)
	}

	const series = `consul_agent_problems{code="certificate_invalid",needs_action="true"}`
	c.Problems.Report(problem.CertificateInvalid, "staged.pem", errors.New("staged error"))
	if got := gauge(series); got != 1 {
		t.Errorf("%s is %d during the problem, want 1", series, got)
	}
	c.Problems.Report(problem.CertificateInvalid, "staged.pem", nil)
	if got := gauge(series); got != 0 {
		t.Errorf("%s is %d after the problem, want 0", series, got)
	}
}
