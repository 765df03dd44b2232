package main

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

// expectOutput repeats a command until it exits with code and its output contains all texts.
func (a *realAgent) expectOutput(code int, line string, texts ...string) {
	a.t.Helper()
	var got, out string
	defer func() {
		if a.t.Failed() {
			a.t.Logf("lictor %s: exit %s\n%s", line, got, out)
		}
	}()
	eventually(a.t, line, func() bool {
		n, stdout, stderr := a.lictor(strings.Fields(line)...)
		got, out = fmt.Sprint(n), stdout+stderr
		for _, text := range texts {
			if !strings.Contains(out, text) {
				return false
			}
		}
		return n == code
	})
}

func TestTroubleshootLeader(t *testing.T) {
	newRealAgent(t, `node_name = "lost"`).expectOutput(1, "troubleshoot leader", "ok     the agent on node lost is reachable", "FOUND  no leader: this agent has no known servers", "lictor join ADDRESS")
	newRealAgent(t, `node_name = "n" server = true`).expectOutput(1, "troubleshoot leader", "has not joined a cluster", "bootstrap_expect")

	one := newRealAgent(t, `node_name = "a" server = true bootstrap_expect = 2`)
	one.expectOutput(1, "troubleshoot leader", "no leader: bootstrap_expect is 2, but only 1 joined: a at ", "lictor join ")
	two := newRealAgent(t, fmt.Sprintf(`node_name = "b" server = true bootstrap_expect = 2 retry_join = [%q]`, one.lan))
	client := newRealAgent(t, fmt.Sprintf(`node_name = "c" retry_join = [%q]`, one.lan))
	client.expectOutput(1, "troubleshoot leader", "is the leader", "failure tolerance is 0 with 2 voters")
	if err := two.Stop(); err != nil {
		t.Fatal(err)
	}
	one.expectOutput(1, "troubleshoot leader", "no leader: voters: ", "b at ", "is unreachable", "operator raft recover")
	client.expectOutput(1, "troubleshoot leader", "no leader: ")

	newRealAgent(t, oneServer).expectOutput(0, "troubleshoot leader", "is the leader", "ok     healthy servers: 1, voters: 1", "cannot survive")
}

// The command must work without a server to resolve tokens, because that is when it is needed.
func TestTroubleshootLeaderWithACLs(t *testing.T) {
	const recovery = "5c1e2a3b-1111-4222-8333-444455556666"
	a := newRealAgent(t, `node_name = "lost" acl { enabled = true default_policy = "deny" tokens { agent_recovery = "`+recovery+`" } } performance { rpc_hold_timeout = "100ms" }`)
	a.expectOutput(1, "troubleshoot leader", "No known Consul servers", "acl.tokens.agent_recovery", "lictor cluster recovery-token")
	a.expectOutput(1, "troubleshoot leader -token="+recovery, "FOUND  no leader: this agent has no known servers")
}

func TestTroubleshootServicesAndChecks(t *testing.T) {
	s := newRealAgent(t, oneServer+fmt.Sprintf(`services = [
		{ name = "web", port = 80 },
		{ name = "shut", address = "127.0.0.9", check = { id = "shut-tcp", tcp = "127.0.0.1:%d", interval = "1s" } },
		{ name = "silent", check = { id = "silent-ttl", ttl = "10ms" } },
		{ name = "fresh", check = { id = "fresh-ttl", ttl = "1h" } },
		{ name = "under_score" }]`, freePorts(t, 1)...))

	s.expectOutput(0, "troubleshoot service web", "ok     1 of 1 instances of web are healthy", "resolves web.service.consul to 127.0.0.1")
	s.expectOutput(1, "troubleshoot service wep", `no service "wep" is registered`, "Did you mean: web?")
	for _, name := range []string{"web.service.consul", "v1.web.service.dc1.consul.", "_web._tcp.service.consul"} {
		s.expectOutput(1, "troubleshoot service "+name, "Did you mean: web?", "not its DNS name")
	}
	s.expectOutput(1, "troubleshoot service com.example.service.billing", "-name=com.example.service.billing")
	s.expectOutput(1, "troubleshoot service shut", "check shut-tcp of node s1 for service shut is critical", "connection refused", "Nothing is listening on that address", "none of the 1 instances")
	r, err := http.NewRequest("PUT", "http://"+s.HTTPAddrs()[0].String()+"/v1/catalog/register", strings.NewReader(`{"Node":"odd","Address":"0.0.0.0","Service":{"Service":"nowhere"}}`))
	if err != nil {
		t.Fatal(err)
	}
	r.Close = true
	res, err := http.DefaultClient.Do(r)
	if err != nil || res.StatusCode != http.StatusOK {
		t.Fatal(res, err)
	}
	res.Body.Close()
	s.expectOutput(1, "troubleshoot service nowhere", "has the unroutable address 0.0.0.0")
	s.expectOutput(1, "troubleshoot service under_score", `"under_score" is not a valid DNS label`)

	s.expectOutput(1, "troubleshoot check shut-tcp", "connection refused")
	s.expectOutput(1, "troubleshoot check silent-ttl", "TTL expired", "PUT /v1/agent/check/pass/silent-ttl")
	s.expectOutput(1, "troubleshoot check fresh-ttl", "The TTL check has not been updated yet: PUT /v1/agent/check/pass/fresh-ttl")
	s.expectOutput(1, "troubleshoot check fresh-tt", `no check has the ID "fresh-tt"`, "Did you mean: fresh-ttl?")
	s.expectOutput(0, "troubleshoot check serfHealth", "is passing")

	s.expectOutput(0, "maint -enable -service=web -reason=why")
	s.expectOutput(1, "troubleshoot service web", "The service is in maintenance. On its node: lictor maint -disable -service=web")
	s.expectOutput(1, "troubleshoot check _service_maintenance:web", `critical: "why"`)
}

func TestTroubleshootServiceNamesTheCauseOfAMissingRecord(t *testing.T) {
	const management, other = "5c1e2a3b-1111-4222-8333-444455556666", "5c1e2a3b-1111-4222-8333-777788889999"
	s := newRealAgent(t, oneServer+`acl { enabled = true default_policy = "deny" tokens { initial_management = "`+management+`" } }`)
	token := " -token=" + management + " "
	s.expectOutput(0, "services register"+token+"-name=web")
	s.expectOutput(0, "services register"+token+"-name=named -address=web.example.com")
	s.expectOutput(1, "troubleshoot service"+token+"web", "has no address for web.service.consul: DNS has no token")

	s.expectOutput(0, "acl set-agent-token"+token+"dns "+other)
	s.expectOutput(1, "troubleshoot service"+token+"web", "the token for DNS queries does not exist")

	const narrow = "5c1e2a3b-1111-4222-8333-000011112222"
	s.expectOutput(0, "acl token create"+token+"-node-identity=elsewhere:dc1 -secret="+narrow)
	s.expectOutput(0, "acl set-agent-token"+token+"dns "+narrow)
	s.expectOutput(1, "troubleshoot service"+token+"web", "the token for DNS queries cannot read its instances", "-templated-policy=builtin/dns")

	s.expectOutput(0, "acl set-agent-token"+token+"dns "+management)
	s.expectOutput(0, "troubleshoot service"+token+"web", "resolves web.service.consul")
	s.expectOutput(1, "troubleshoot service"+token+"named", "it lists the instances, but without an IP address", "recursors")
}

// A diagnosis of a remote datacenter must not use the agent's local state.
func TestTroubleshootAnotherDatacenter(t *testing.T) {
	near := newRealAgent(t, oneServer+` services = [{ name = "near", check = { id = "same", ttl = "1h" } }]`)
	far := newRealAgent(t, strings.Replace(oneServer, "s1", "far", 1)+` datacenter = "dc2" services = [{ name = "web" }, { name = "same", check = { id = "same", ttl = "1h", status = "passing" } }]`)
	near.expectOutput(0, "join -wan "+far.wan)

	near.expectOutput(0, "troubleshoot service -datacenter=dc2 web", "ok     1 of 1 instances of web are healthy", "resolves web.service.dc2.consul to 127.0.0.1")
	near.expectOutput(1, "troubleshoot service -datacenter=dc2 near", `no service "near" is registered in datacenter dc2`)
	near.expectOutput(1, "troubleshoot service -datacenter=dc1 near", "check same of node s1 for service near is critical")
	near.expectOutput(0, "troubleshoot check -datacenter=dc2 same", "check same of node far for service same is passing")
	near.expectOutput(0, "troubleshoot leader -datacenter=dc2", "is the leader", "ok     healthy servers: 1,")
	near.expectOutput(1, "troubleshoot leader -datacenter=dc9", "datacenter dc9 is unreachable", "No path to datacenter", "lictor members -wan")
	near.expectOutput(1, "troubleshoot service -datacenter=dc9 web", "the catalog query failed", "lictor troubleshoot leader -datacenter=dc9")
}

// Without a leader, the catalog query fails and the command points to troubleshoot leader.
func TestTroubleshootWithoutLeader(t *testing.T) {
	s := newRealAgent(t, `node_name = "n" server = true service { name = "web" }`)
	s.expectOutput(1, "troubleshoot service web", "the catalog query failed", "lictor troubleshoot leader")
	s.expectOutput(1, "troubleshoot check none", "the catalog query failed")
}

func TestTroubleshootPorts(t *testing.T) {
	s := newRealAgent(t, oneServer)
	_, port, _ := strings.Cut(s.HTTPAddrs()[0].String(), ":")
	closed := freePorts(t, 1)[0]
	s.expectOutput(0, fmt.Sprintf("troubleshoot ports -ports=%s,%d", port, closed), "TCP: Port "+port+" on 127.0.0.1 is open\n",
		fmt.Sprintf("TCP: Port %d on 127.0.0.1 is closed, unreachable, or the connection timed out.\n", closed))
	s.expectOutput(1, fmt.Sprintf("troubleshoot ports -ports=%d -host=localhost", closed), "No probed port on localhost is open")
	s.expectOutput(1, "troubleshoot ports -ports=http", `Invalid -ports value "http"`)
}
