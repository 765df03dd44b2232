//go:build e2e && linux

package guides

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"lictor/internal/test/kit/manual"
	"lictor/internal/test/kit/proccluster"
)

// The sections of gateway-federation.md.
const (
	sharedConfig     = "Create the shared configuration"
	primary          = "Start the primary"
	primaryGateway   = "Start the primary's gateway"
	secondary        = "Start a secondary"
	secondaryGateway = "Start the secondary's gateway"
	checkFederation  = "Check the federation"
)

const (
	inPrimary    = "lictor troubleshoot federation"
	inSecondary  = inPrimary + " -http-addr=127.0.0.2:8500"
	withRecovery = inSecondary + ` -token="$recovery"`
)

// noDirectRoute gives both servers a WAN address to which the test's network namespace has no route.
var noDirectRoute = []string{"ports { grpc", "advertise_addr_wan = \"192.0.2.1\"\nports { grpc"}

// A federationExample is a reader of gateway-federation.md who makes mistakes.
type federationExample struct {
	t        *testing.T
	shell    *manual.Shell
	sections []*manual.Page
}

// newFederationExample takes pairs of old and new text.
func newFederationExample(t *testing.T, pairs ...string) *federationExample {
	t.Parallel()
	const name = "docs/operations/gateway-federation.md"
	repo, err := filepath.Abs("../../../..")
	proccluster.Must(t, err)
	content, err := os.ReadFile(filepath.Join(repo, name))
	proccluster.Must(t, err)
	text := string(content)
	for pair := range slices.Chunk(pairs, 2) {
		if !strings.Contains(text, pair[0]) {
			t.Fatalf("%s lacks %q", name, pair[0])
		}
		text = strings.ReplaceAll(text, pair[0], pair[1])
	}
	page, err := manual.Parse(name, text)
	proccluster.Must(t, err)
	return &federationExample{t, startShell(t, repo), page.Sections()}
}

func (e *federationExample) follow(headings ...string) {
	e.t.Helper()
	for _, heading := range headings {
		i := slices.IndexFunc(e.sections, func(p *manual.Page) bool { return p.Heading == heading })
		if i < 0 {
			e.t.Fatalf("the page has no section %q", heading)
		}
		e.shell.RunPage(e.t, e.sections[i])
	}
}

// fails waits until a command fails and prints want.
func (e *federationExample) fails(command, want string) {
	e.t.Helper()
	var printed string
	proccluster.Eventually(e.t, command+" fails", proccluster.Every(time.Second, proccluster.Contains(func() string {
		var ok bool
		if printed, ok = e.shell.Run(e.t, command); ok {
			return "it succeeded"
		}
		return printed
	}, want)))
	e.t.Log(printed)
}

// succeeds waits until a command succeeds.
func (e *federationExample) succeeds(command string) {
	e.t.Helper()
	page, err := manual.Parse("a condition", "<!-- test: wait until "+command+" -->")
	proccluster.Must(e.t, err)
	e.shell.RunPage(e.t, page)
}

// TestPagesOnExistingFederation follows the steps to turn the feature on, and to remove a datacenter.
func TestPagesOnExistingFederation(t *testing.T) {
	t.Parallel()
	t.Run("federation", func(t *testing.T) {
		e := newFederationExample(t, "wan_federation = true", "wan_federation = false",
			`primary_gateways = ["127.0.1.1:8443"]`, `retry_join_wan = ["127.0.0.1"]`, ".log 2>&1 &", ".log 2>&1 & pids+=($!)",
			"<!-- test: skip the example has no dc3 -->", "", "federation-state/dc3", "federation-state/dc2")
		e.follow(sharedConfig, primary, primaryGateway, secondary, secondaryGateway)
		e.succeeds("lictor catalog services -datacenter=dc2 | grep mesh-gateway")
		e.succeeds(`sed -i 's/wan_federation = false/wan_federation = true/; s/retry_join_wan.*/primary_gateways = ["127.0.1.1:8443"]/' server.hcl dc2.hcl`)
		for dc, pid := range map[string]string{"dc1": "${pids[0]}", "dc2": "${pids[2]}"} {
			e.shell.Run(t, "kill "+pid+"; wait "+pid+"; lictor agent -config-file=server.hcl -config-file=gossip.hcl -config-file="+dc+".hcl >>"+dc+".log 2>&1 &")
			e.succeeds("lictor kv put -datacenter=dc2 restarted " + dc)
		}
		e.fails(inSecondary, "is not in effect in datacenter dc2")
		e.succeeds("lictor operator gateway-federation enable")
		e.succeeds("lictor operator gateway-federation enable -datacenter=dc2")
		// Only a new connection tries the gateways again. A join opens one, so the test need not wait for gossip's next push/pull.
		e.succeeds("lictor join -wan s2.dc2/127.0.0.2; " + inPrimary + " | grep 'dc2 responds through mesh gateways'")
		e.succeeds("lictor join -wan -http-addr=127.0.0.2:8500 s1.dc1/127.0.0.1; " + inSecondary + " | grep 'dc1 responds through mesh gateways'")
		e.follow(checkFederation)

		e.succeeds("lictor leave -http-addr=127.0.0.2:8500")
		e.succeeds("lictor force-leave -wan -prune s2.dc2")
		e.succeeds(`test -z "$(lictor members -wan | grep dc2)"`)
		e.follow("Remove a datacenter")
		e.succeeds(`curl -fsS -H "X-Consul-Token: $CONSUL_HTTP_TOKEN" localhost:8500/v1/internal/federation-states | jq -e 'map(.Datacenter) == ["dc1"]'`)
		e.succeeds(inPrimary)
	})
}

// TestPagesWithFaults checks that troubleshoot federation names each cause of a failed join.
func TestPagesWithFaults(t *testing.T) {
	t.Parallel()
	t.Run("federation.gateways", func(t *testing.T) {
		e := newFederationExample(t, noDirectRoute...)
		e.follow(sharedConfig, primary, secondary)
		e.fails(inPrimary, "FOUND  local gateway: none in dc1")
		e.fails(inSecondary, "Pass the server's recovery token")
		e.fails(withRecovery, "FOUND  remote gateway: cannot connect to 127.0.1.1:8443 of dc1")
		e.follow(primaryGateway)
		e.fails(inSecondary, "FOUND  local gateway: none in dc2")
		e.follow(secondaryGateway, checkFederation)
		e.shell.Run(t, "curl -X POST 127.0.0.1:19001/quitquitquit")
		e.fails(inPrimary, "FOUND  local gateway: all that expose the servers are critical")
		e.fails(inSecondary, "FOUND  remote gateway: ")
		e.shell.Run(t, "curl -X POST 127.0.0.1:19002/quitquitquit")
		e.fails(inSecondary, "FOUND  local gateway: cannot connect to 127.0.0.2:8443")
	})
	for name, c := range map[string]struct {
		pairs         []string
		command, want string
	}{
		"unmarked-gateway": {[]string{" -expose-servers -token", " -token"}, withRecovery,
			"FOUND  remote gateway: the connection through primary-gateway 127.0.1.1:8443 did not reach a server of dc1"},
		"remote-name": {[]string{"-dc=dc1", "-dc=dc3", "dc1-server", "dc3-server"}, withRecovery, "FOUND  certificate name: the server behind 127.0.1.1:8443"},
		"own-name":    {[]string{"-server -dc=dc2 -node=s2", "-client -dc=dc2", "dc2-server", "dc2-client"}, withRecovery, "this server's certificate"},
		"unknown-token": {[]string{"$replication", "00000000-0000-4000-8000-000000000009"}, withRecovery,
			"FOUND  token: ACL replication fails: replication token: ACL not found"},
		"weak-token": {[]string{`operator = "write"`, `operator = "read"`},
			// Before the first report, the finding is the same with any token.
			`grep -q "report the mesh gateways.*Permission denied" dc2.log && ` + inSecondary, "FOUND  token: dc1 has not stored"},
		"retry-join-wan": {[]string{`primary_gateways = ["127.0.1.1:8443"]`, `retry_join_wan = ["127.0.0.1"]`}, withRecovery, "other settings prevent it"},
	} {
		t.Run("federation."+name, func(t *testing.T) {
			e := newFederationExample(t, c.pairs...)
			e.follow(sharedConfig, primary, primaryGateway, secondary)
			e.fails(c.command, c.want)
		})
	}
}
