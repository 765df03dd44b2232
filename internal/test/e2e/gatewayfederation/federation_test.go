//go:build e2e && linux

package gatewayfederation

import (
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"lictor/internal/test/kit/envoyproc"
	"lictor/internal/test/kit/proccluster"
)

// timeout allows for several periodic push/pulls. A server that has missed a broadcast about another may need them.
const timeout = 5 * time.Minute

const (
	primaryGatewayName = "gateway.dc1.example"
	anonymousTokenID   = "00000000-0000-0000-0000-000000000002"
	readCatalog        = `service_prefix "" { policy = "read" } node_prefix "" { policy = "read" } `
)

// A federation is the datacenters dc1, dc2 and so on. dc1 is the primary.
type federation struct {
	t              testing.TB
	ca             *agentCA
	hostsFile      string // /etc/hosts of the secondaries' servers
	serverSettings object
	datacenters    []*datacenter
}

// fastGossip detects a failed server in seconds, and still leaves a loaded machine time to respond to a probe.
func fastGossip() object {
	return object{"gossip_wan": object{"probe_interval": probeInterval.String(), "probe_timeout": "1500ms", "gossip_interval": "200ms", "suspicion_mult": 3}}
}

// startFederation starts a datacenter for each number of servers, and waits until they are federated. The secondaries start together with
// the primary, so they must wait for its gateway. Afterwards only the gateways can reach the WAN.
func startFederation(t testing.TB, serverSettings object, servers ...int) *federation {
	f := &federation{t: t, ca: newAgentCA(t), hostsFile: filepath.Join(t.TempDir(), "hosts"), serverSettings: serverSettings}
	for i, n := range servers {
		f.datacenters = append(f.datacenters, f.newDatacenter(fmt.Sprint("dc", i+1), n))
	}
	f.publishPrimaryGateway()
	f.startAgents(f.datacenters...)
	f.eventually("the primary accepts writes", func() error { return f.dc(1).client.Put("ready", "") })
	f.createToken(replicationToken, `acl = "write" operator = "write" service_prefix "" { policy = "read" intentions = "read" }`)
	f.createToken(gatewayToken, readCatalog+`service "mesh-gateway" { policy = "write" } agent_prefix "" { policy = "read" }`)
	f.createToken(sidecarToken, readCatalog+`service_prefix "web" { policy = "write" } service_prefix "api" { policy = "write" }`)
	f.put(f.dc(1), "acl/token/"+anonymousTokenID, object{"Policies": f.createPolicy("dns", readCatalog)})
	f.put(f.dc(1), "config", object{"Kind": "proxy-defaults", "Name": "global", "MeshGateway": object{"Mode": "local"},
		"Config":     object{"protocol": "http", "envoy_stats_config_json": envoyproc.NoMetricTags},
		"AccessLogs": object{"Enabled": true, "TextFormat": accessLogFormat}})
	f.startGateways(f.datacenters...)
	for _, d := range f.datacenters[1:] {
		f.eventually(d.name+" uses the gateways", func() error { return f.checkStates(d) })
		d.allowEgress(t, false)
	}
	f.awaitFederated()
	return f
}

// dc returns a datacenter by the number in its name.
func (f *federation) dc(n int) *datacenter { return f.datacenters[n-1] }

// run runs a subtest. Subtests share the processes, so they run in order, and none runs after a failure.
func (f *federation) run(name string, test func(*federation)) {
	if parent := f.t.(*testing.T); !parent.Failed() {
		parent.Run(name, func(t *testing.T) {
			sub := *f
			sub.t = t
			test(&sub)
		})
	}
}

func (f *federation) must(err error) {
	f.t.Helper()
	proccluster.Must(f.t, err)
}

// eventually waits for a condition, and logs how long that took if it was over a second.
func (f *federation) eventually(what string, condition func() error) {
	f.t.Helper()
	start := time.Now()
	if err := proccluster.Poll(timeout, proccluster.Every(200*time.Millisecond, condition)); err != nil {
		f.t.Fatalf("waiting until %s: %v", what, err)
	}
	if waited := time.Since(start); waited > time.Second {
		f.t.Logf("waited %.1f s until %s", waited.Seconds(), what)
	}
}

func (f *federation) put(d *datacenter, path string, body any) {
	f.t.Helper()
	f.must(d.client.Call("PUT", "/v1/"+path, body, nil))
}

// createPolicy returns the Policies of a token with these rules.
func (f *federation) createPolicy(name, rules string) []object {
	f.t.Helper()
	f.put(f.dc(1), "acl/policy", object{"Name": name, "Rules": rules})
	return []object{{"Name": name}}
}

func (f *federation) createToken(secret, rules string) {
	f.t.Helper()
	f.put(f.dc(1), "acl/token", object{"SecretID": secret, "Policies": f.createPolicy(fmt.Sprint("policy-", names.Add(1)), rules)})
}

// publishPrimaryGateway makes the name in primary_gateways resolve to the current address of the primary's gateway.
func (f *federation) publishPrimaryGateway() {
	writeFile(f.t, f.hostsFile, f.dc(1).wanAddress+" "+primaryGatewayName+"\n")
}

func (f *federation) startAgents(datacenters ...*datacenter) {
	f.t.Helper()
	for _, d := range datacenters {
		for _, a := range d.agents() {
			f.must(a.Start())
		}
	}
}

// startGateways starts each gateway once its agent accepts its token, as a supervisor would by retrying. It waits until all listen.
func (f *federation) startGateways(datacenters ...*datacenter) {
	f.t.Helper()
	for _, d := range datacenters {
		f.eventually(d.name+" accepts the gateway's token", func() error { return d.client.WithToken(gatewayToken).Call("GET", "/v1/agent/self", nil, nil) })
		f.eventually(d.name+" has the proxy defaults", func() error { return d.client.Call("GET", "/v1/config/proxy-defaults/global", nil, nil) })
		f.must(d.gateway.Start())
	}
	for _, d := range datacenters {
		f.eventually("the gateway of "+d.name+" listens", func() error {
			if !d.gateway.Running() {
				return proccluster.Permanent(errors.New("it has exited"))
			}
			listeners, err := d.gateway.Sum(`^listener_manager\.total_listeners_active$`)
			return errors.Join(err, d.gateway.Ready(), equal("listeners", listeners, 2))
		})
	}
}

// awaitFederated waits until all datacenters have all their voters, and work together.
func (f *federation) awaitFederated() {
	f.t.Helper()
	f.eventually("requests are forwarded", func() error { return checkForwarding(f.datacenters...) })
	f.eventually("all WAN members are alive", func() error { return checkMembers(f.datacenters...) })
	for _, d := range f.datacenters {
		f.eventually(d.name+" has all federation states", func() error { return f.checkStates(d) })
		f.eventually("all servers of "+d.name+" vote", func() error {
			var raft struct{ Servers []struct{ Voter bool } }
			err := d.client.Call("GET", "/v1/operator/raft/configuration", nil, &raft)
			voters := slices.DeleteFunc(raft.Servers, func(s struct{ Voter bool }) bool { return !s.Voter })
			return errors.Join(err, equal("voters", len(voters), len(d.servers)))
		})
	}
}

// equal compares the printed forms of two values.
func equal(what string, got, want any) error {
	if fmt.Sprint(got) != fmt.Sprint(want) {
		return fmt.Errorf("%s: got %v, want %v", what, got, want)
	}
	return nil
}

// hasStatus fails unless err is a response with that status.
func hasStatus(err error, status int) error {
	if response, ok := errors.AsType[*proccluster.StatusError](err); ok && response.Status == status {
		return nil
	}
	return fmt.Errorf("want %d %s, got error %w", status, http.StatusText(status), err)
}

// checkForwarding writes and reads from every running agent in every other datacenter. It confirms each write at its destination,
// because a request that went to the right address in the wrong datacenter could also succeed.
func checkForwarding(datacenters ...*datacenter) error {
	for _, from := range datacenters {
		for _, to := range datacenters {
			if from == to {
				continue
			}
			for _, a := range append(from.runningServers(), from.client) {
				if err := forward(a, to); err != nil {
					return fmt.Errorf("from %s to %s: %w", a.Name, to.name, err)
				}
			}
		}
	}
	return nil
}

func forward(from *proccluster.Agent, to *datacenter) error {
	value := fmt.Sprint(from.Name, " to ", to.name, " at ", time.Now().UnixNano())
	if err := from.Put("forwarded?dc="+to.name, value); err != nil {
		return err
	}
	var read string
	if err := from.Call("GET", "/v1/kv/forwarded?raw&dc="+to.name, nil, &read); err != nil {
		return err
	}
	stored, err := to.client.Get("forwarded")
	return errors.Join(err, equal("forwarded read", read, value), equal("value at the destination", stored, value))
}

// checkMembers fails unless each running server lists exactly the running servers as alive, at their private addresses.
func checkMembers(datacenters ...*datacenter) error {
	var servers []*proccluster.Agent
	want := map[string]string{}
	for _, d := range datacenters {
		for _, s := range d.runningServers() {
			servers, want[s.Name] = append(servers, s), s.Addr("serf_wan")
		}
	}
	for _, s := range servers {
		var members []struct {
			Name, Addr   string
			Port, Status int
		}
		err := s.Call("GET", "/v1/agent/members?wan=1", nil, &members)
		alive := map[string]string{}
		for _, m := range members {
			if m.Status == 1 {
				alive[m.Name] = fmt.Sprint(m.Addr, ":", m.Port)
			}
		}
		if err := errors.Join(err, equal("live WAN members of "+s.Name, alive, want)); err != nil {
			return err
		}
	}
	return nil
}

// A gatewayEntry is a row of a federation state.
type gatewayEntry struct {
	Service struct {
		TaggedAddresses map[string]struct{ Address string }
	}
	Checks []struct{ Status string }
}

// checkStates fails unless a datacenter stores the current WAN address of each datacenter's gateway, and no other state.
func (f *federation) checkStates(in *datacenter) error {
	var states []struct {
		Datacenter   string
		MeshGateways []gatewayEntry
	}
	err := in.client.Call("GET", "/v1/internal/federation-states", nil, &states)
	got, want := map[string][]string{}, map[string][]string{}
	for _, s := range states {
		got[s.Datacenter] = nil
		for _, g := range s.MeshGateways {
			got[s.Datacenter] = append(got[s.Datacenter], g.Service.TaggedAddresses["wan"].Address)
		}
	}
	for _, d := range f.datacenters {
		want[d.name] = []string{d.wanAddress}
	}
	return errors.Join(err, equal("gateways stored in "+in.name, got, want))
}

func (f *federation) leader(d *datacenter) (leader *proccluster.Agent) {
	f.t.Helper()
	f.eventually(d.name+" has a leader", func() error {
		for _, leader = range d.runningServers() {
			if leader.IsLeader() {
				return nil
			}
		}
		return errors.New("no server is the leader")
	})
	return leader
}
