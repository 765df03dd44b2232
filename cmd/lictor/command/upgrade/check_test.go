package upgrade

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"lictor/agent/config"
	"lictor/cmd/lictor/cli"
	"lictor/internal/foundation/release"
)

// run runs the command against the fixture. A body that is a number is sent as the status, and one that starts with "~" as filtered by ACLs.
func (f fixture) run(t *testing.T, args ...string) (output string, code int) {
	t.Helper()
	agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet {
			t.Errorf("the command sent %s %s", r.Method, r.URL)
		}
		body, filtered := strings.CutPrefix(f.body(r.URL.Path, r.URL.Query()), "~")
		if filtered {
			w.Header().Set("X-Consul-Results-Filtered-By-ACLs", "true")
		}
		if status, err := strconv.Atoi(body); err == nil {
			w.WriteHeader(status)
		}
		io.WriteString(w, body)
	}))
	defer agent.Close()
	var out bytes.Buffer
	fs := flag.NewFlagSet("check", flag.ContinueOnError)
	command := NewCheck(config.Load)(fs, &cli.Console{Out: &out, Err: &out, Getenv: func(string) string { return "" }})
	if err := fs.Parse(append([]string{"-http-addr=" + agent.URL}, args...)); err != nil {
		t.Fatal(err)
	}
	var exit *cli.ExitError
	if err := command(t.Context(), nil); errors.As(err, &exit) {
		return out.String() + exit.Error(), exit.Code
	} else if err != nil {
		t.Fatal(err)
	}
	return out.String(), 0
}

func TestExitCodes(t *testing.T) {
	const state, token, from = "/v1/operator/autopilot/state", "-token=a", "-from=0.4.0"
	file := func(text string) string {
		path := filepath.Join(t.TempDir(), "agent.hcl")
		if err := os.WriteFile(path, []byte("data_dir = \"data\"\nbind_addr = \"127.0.0.1\"\n"+text), 0o600); err != nil {
			t.Fatal(err)
		}
		return "-config-file=" + path
	}
	for name, c := range map[string]struct {
		fixture fixture
		args    []string
		code    int
		output  string
	}{
		"nothing applies":    {fixture{}, []string{token, from}, 0, "Can spare a server:  yes"},
		"manual notes":       {fixture{}, []string{token, from}, 0, "on every agent's configuration.\n"},
		"no ACLs, no token":  {setting(`"ACLsEnabled":false`), []string{from}, 0, "Not checked: 0."},
		"valid files":        {fixture{}, []string{token, from, file("")}, 0, "the files are valid"},
		"a note applies":     {policy(`{"acl": "read" "mesh": "read"}`), []string{token, from}, exitNotesApply, `found: policies that would be refused: ["app"]`},
		"denied":             {route("/v1/acl/policies", "403"), []string{token, from}, exitUnchecked, "could not check: GET /v1/acl/policies"},
		"filtered":           {route("/v1/catalog/services "+isSidecar, "~{}"), []string{token}, exitUnchecked, "ACLs hide some results"},
		"anonymous":          {fixture{}, []string{from}, exitUnchecked, "without a token"},
		"members hidden":     {route("/v1/agent/members", "~[]"), []string{token}, exitUnchecked, "Upgrade from 0.1.0 (assumed) to"},
		"invalid response":   {route("/v1/acl/policies", "<html>"), []string{token, from}, exitUnchecked, "invalid response"},
		"servers unknown":    {route(state, "500"), []string{token, from}, exitUnchecked, "Can spare a server:  could not check"},
		"single server":      {route(state, `{"Healthy":true}`), []string{token, from}, exitBlocked, "loses the quorum"},
		"unhealthy server":   {route(state, `{"FailureTolerance":1,"Servers":{"a":{"Name":"s2"}}}`), []string{token, from}, exitBlocked, `["s2"]`},
		"invalid files":      {fixture{}, []string{token, from, file("nope = 1")}, exitBlocked, "agent.hcl:3: nope"},
		"later member":       {route("/v1/agent/members", `[{"Name":"s2","Release":"9.0.0"}]`), []string{token, from}, exitBlocked, "a later release"},
		"invalid -from":      {fixture{}, []string{"-from=0.3"}, cli.ExitFailure, "Invalid -from"},
		"future -from":       {fixture{}, []string{"-from=9.0.0"}, cli.ExitFailure, "Invalid -from"},
		"another datacenter": {fixture{}, []string{token, "-datacenter=dc2"}, cli.ExitFailure, "one of its agents"},
		"Consul":             {route("/v1/agent/self", `{}`), nil, cli.ExitFailure, "migrate check"},
	} {
		if output, code := c.fixture.run(t, c.args...); code != c.code || !strings.Contains(output, c.output) {
			t.Errorf("%s: want exit code %d and %q, got %d:\n%s", name, c.code, c.output, code, output)
		}
	}
}

func (f fixture) report(t *testing.T) (r report) {
	t.Helper()
	output, _ := f.run(t, "-token=a", "-format=json")
	if err := json.Unmarshal([]byte(output), &r); err != nil {
		t.Fatalf("%v:\n%s", err, output)
	}
	return r
}

func hasID(all []finding, id string) bool {
	return slices.ContainsFunc(all, func(f finding) bool { return f.ID == id })
}

func TestStartsAtTheOldestMember(t *testing.T) {
	for _, c := range []struct {
		agent, member, from string
		assumed             bool
	}{
		{"0.7.1", `"Release":"0.7.1"`, "0.7.1", false},
		{"0.7.1", `"Release":"0.7.0"`, "0.7.0", false},
		{"0.7.0-dev", `"Release":"0.7.1"`, "0.7.0", false},
		{"0.3.0-dev", `"Tags":{"build":"1.21.4:c60bc282"}`, "0.3.0", false},
		{"0.4.0-dev", `"Release":"0.3.0"`, "0.3.0", false},
		{"0.4.0-dev", `"Release":"0.2.0","Status":3`, "0.4.0", false},
		{"0.4.0-dev", `"Release":"0.2.0","Status":4`, "0.2.0", false},
		{"0.4.0-dev", `"Tags":{"build":"1.21.4:"}`, "0.1.0", false},
		{"0.4.0-dev", `"Tags":{"build":"1.21.4:12345678"}`, "0.4.0", false},
		{"0.3.0-dev", `"Tags":{"build":"1.16.0:12345678"}`, "0.3.0", false},
		{"0.3.0-dev", `"Tags":{"build":"1.21.4:aaaaaaaa"}`, "0.3.0", false},
		{"0.3.0-dev", `"Tags":{"build":"1.21.4:8fc11c4e"}`, "0.2.0", false},
		{"0.3.0-dev", `"Tags":{"build":"1.21.4:12345678","role":"consul"}`, "0.2.0", false},
		{"0.3.0-dev", `"Tags":{"build":"1.21.4:12345678"}`, "0.1.0", true},
	} {
		r := route("/v1/agent/self", selfOf(c.agent, "")).with("/v1/agent/members", `[{"Name":"n2",`+c.member+`}]`).
			with("/v1/operator/upgrade", `{"Servers":[{"Name":"n2","Release":"0.2.0"}]}`).report(t)
		if r.From != c.from || hasID(r.Unchecked, "releases") != c.assumed {
			t.Errorf("agent %s, member %s: starts at %s with %v unchecked, want %s", c.agent, c.member, r.From, r.Unchecked, c.from)
		}
		if got, want := hasID(r.Manual, "windows-recovery"), release.AtLeast("0.2.0", c.from); got != want {
			t.Errorf("from %s: listing the notes of 0.3.0 is %t, want %t", r.From, got, want)
		}
	}
}

func TestMissingRouteDecidesOnlyWithAnOldServer(t *testing.T) {
	for build, unchecked := range map[string]bool{"8fc11c4e": false, "835bec73": true} {
		r := route("/v1/agent/self", selfOf("0.2.0-dev", "")).with("/v1/operator/quota", "404").
			with("/v1/agent/members", `[{"Name":"s2","Status":1,"Tags":{"role":"consul","build":"1.21.4:`+build+`"}}]`).report(t)
		if hasID(r.Unchecked, "quota-wildcard") != unchecked || slices.Contains(r.NotApplicable, "quota-wildcard") == unchecked {
			t.Errorf("with a server of %s, unchecked are %v and not applicable are %v", build, r.Unchecked, r.NotApplicable)
		}
	}
}
