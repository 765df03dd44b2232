//go:build e2e && linux

package production

import (
	"bytes"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"lictor/internal/enrollment"
	"lictor/internal/foundation/fanout"
	"lictor/internal/schema"
	"lictor/internal/test/kit/manual"
	"lictor/internal/test/kit/proccluster"
	"lictor/internal/test/kit/wansim"
)

// The first server of each datacenter. datacenters.md uses the first two addresses.
const dc1, dc2, dc3 = "10.0.0.1", "10.1.0.1", "10.2.0.1"

// wanDelay is half of the round trip between two datacenters.
const wanDelay = 75 * time.Millisecond

// procedures are the commands of datacenters.md.
type procedures struct {
	token, create, rotateWAN, retire, promote, returnToken, rejoin, rebuild, rebuildAsSecondary string

	parsed *manual.Page
}

// readProcedures fails if the page has gained or lost a command, so that none goes untested.
func readProcedures(t *testing.T) (p procedures) {
	p.parsed = readPage(t, "datacenters.md")
	commands := p.parsed.Commands()
	fields := []*string{&p.token, &p.create, &p.rotateWAN, &p.retire, &p.promote, &p.returnToken, &p.rejoin, &p.rebuild, &p.rebuildAsSecondary}
	if len(commands) != len(fields) {
		t.Fatalf("the tests know %d commands of datacenters.md, but it has these:\n%s", len(fields), strings.Join(commands, "\n"))
	}
	for i, field := range fields {
		*field = commands[i]
	}
	return p
}

// with adapts a command of the page to another datacenter or address. It takes pairs of old and new text.
func with(command string, pairs ...string) string {
	return strings.NewReplacer(pairs...).Replace(command)
}

// A federation is a site with the hosts of three datacenters. Its token is the management token of dc1, which works everywhere.
type federation struct {
	*site
	wan  *wansim.WAN
	page procedures
}

// datacenterOf returns 1 for a host of dc1, and so on.
func datacenterOf(addr string) int { return int(netip.MustParseAddr(addr).As4()[1]) + 1 }

func datacenterName(addr string) string { return fmt.Sprint("dc", datacenterOf(addr)) }

// startFederation installs Lictor on dc1 and the other hosts, connects them through the WAN, and creates a cluster on dc1.
func startFederation(t *testing.T, createFlags string, others ...string) *federation {
	f := &federation{site: bootSite(t, proccluster.Binary()), page: readProcedures(t)}
	sites := make([][]wansim.Host, 3)
	for _, addr := range append([]string{dc1}, others...) {
		if f.hosts[addr] == nil {
			f.addHosts(t, addr)
		}
		f.install(t, addr)
		i := datacenterOf(addr) - 1
		sites[i] = append(sites[i], wansim.Host{Address: addr, Namespace: "/proc/" + f.hosts[addr].pid + "/ns/net"})
	}
	f.wan = wansim.New(t, sites...)
	for _, pair := range [][2]int{{1, 2}, {1, 3}, {2, 3}} {
		f.wan.SetLink(pair[0], pair[1], wansim.Link{Delay: wanDelay})
	}
	f.on(t, dc1, "sudo lictor cluster create "+createFlags)
	f.token = f.on(t, dc1, "cat management.token")
	return f
}

// step runs a subtest on which the later ones depend.
func step(t *testing.T, name string, body func(*testing.T)) {
	if !t.Run(name, body) {
		t.FailNow()
	}
}

// try runs commands in the administrator's home directory on a host.
func (f *federation) try(t *testing.T, addr, commands string) (output string, ok bool) {
	t.Helper()
	output, ok = f.shell.Run(t, fmt.Sprintf("ssh %s CONSUL_HTTP_TOKEN=%s bash -e <<'END'\n%s\nEND", addr, f.token, commands))
	return strings.TrimSpace(output), ok
}

// on is try for commands that must succeed.
func (f *federation) on(t *testing.T, addr, commands string) string {
	t.Helper()
	output, ok := f.try(t, addr, commands)
	if !ok {
		t.Fatalf("%s failed on %s:\n%s", commands, addr, output)
	}
	return output
}

// asShown is on for a command of the page in the page's own situation, where it must print the output that the page shows.
func (f *federation) asShown(t *testing.T, addr, command string) string {
	t.Helper()
	output := f.on(t, addr, command)
	t.Logf("%s:\n%s", command, output)
	if !f.page.parsed.Shows(command, output) {
		t.Errorf("datacenters.md shows another output for %s", command)
	}
	return output
}

// refuses runs a command that must fail with this reason.
func (f *federation) refuses(t *testing.T, addr, command, reason string) {
	t.Helper()
	if output, ok := f.try(t, addr, command); ok || !strings.Contains(output, reason) {
		t.Fatalf("%s on %s should fail with %q. Succeeded: %t. It printed:\n%s", command, addr, reason, ok, output)
	}
}

func expectText(t *testing.T, output, text string) {
	t.Helper()
	if !strings.Contains(output, text) {
		t.Fatalf("no %q in:\n%s", text, output)
	}
}

// copyFile copies a file between the administrator's home directories on two hosts.
func (f *federation) copyFile(t *testing.T, from, to, name string) {
	t.Helper()
	content, err := os.ReadFile(f.hosts[from].path("/var/home/" + name))
	proccluster.Must(t, err)
	proccluster.Must(t, os.WriteFile(f.hosts[to].path("/var/home/"+name), content, 0o600))
}

// addDatacenter follows "Add a datacenter" with dc1 as the primary, and waits until requests work in both directions.
func (f *federation) addDatacenter(t *testing.T, addr string) {
	name := datacenterName(addr)
	f.on(t, dc1, with(f.page.token, "dc2", name))
	f.copyFile(t, dc1, addr, name+".token")
	f.on(t, addr, with(f.page.create, "dc2", name))
	f.awaitConnected(t, dc1, addr)
}

// enroll joins hosts to the datacenter that was created on first.
func (f *federation) enroll(t *testing.T, first, role string, addrs ...string) {
	for _, addr := range addrs {
		f.copyFile(t, first, addr, role+".token")
		f.on(t, addr, "sudo lictor cluster join -token-file="+role+".token "+first)
	}
	if role == "server" {
		f.awaitSpareServer(t, first)
	}
}

func (f *federation) awaitSpareServer(t *testing.T, addr string) {
	t.Helper()
	proccluster.Eventually(t, datacenterName(addr)+" can lose a server", func() error {
		var state struct {
			Healthy          bool
			FailureTolerance int
		}
		if err := f.call(addr, "GET", "/v1/operator/autopilot/state", nil, &state); err != nil || (state.Healthy && state.FailureTolerance > 0) {
			return err
		}
		return fmt.Errorf("its state is %+v", state)
	})
}

// restart runs lictor restart on all the hosts at once.
func (f *federation) restart(t *testing.T, addrs ...string) {
	t.Helper()
	_, errs := fanout.Call(addrs, func(addr string) (string, error) { return f.command(addr, "restart").Run() })
	proccluster.Must(t, errors.Join(errs...))
}

// command returns a lictor command on a host, with the management token. Unlike the shell, it can run beside others.
func (f *federation) command(addr string, args ...string) proccluster.Command {
	return f.hosts[addr].command("env", append([]string{"CONSUL_HTTP_TOKEN=" + f.token, "lictor"}, args...)...)
}

func (f *federation) kill(addrs ...string) {
	for _, addr := range addrs {
		f.hosts[addr].agent().Kill()
	}
}

// start starts agents without waiting for a leader.
func (f *federation) start(t *testing.T, addrs ...string) {
	for _, addr := range addrs {
		f.on(t, addr, "sudo systemctl start --no-block lictor")
	}
}

// cutOff drops, or again delivers, all packets between a datacenter and the others.
func (f *federation) cutOff(datacenter int, cut bool) {
	for other := 1; other <= 3; other++ {
		if other != datacenter {
			f.wan.SetCut(datacenter, other, cut)
		}
	}
}

// call sends a request with the management token.
func (f *federation) call(addr, method, path string, body, result any) error {
	return f.callAs(f.token, addr, method, path, body, result)
}

// callAs sends a request over a new connection, which trusts the host's current CA file.
func (f *federation) callAs(token, addr, method, path string, body, result any) error {
	api, err := newAPI(addr, f.hosts[addr].path("/run/lictor/ca.pem"), token)
	if err != nil {
		return err
	}
	defer api.HTTP.CloseIdleConnections()
	return api.Call(method, path, body, result)
}

// statusCode returns the HTTP status in the error of a call, or 0.
func statusCode(err error) int {
	if status, ok := errors.AsType[*proccluster.StatusError](err); ok {
		return status.Status
	}
	return 0
}

// measure waits for a condition, and logs how long that took.
func measure(t *testing.T, description string, limit time.Duration, condition func() error) {
	t.Helper()
	start := time.Now()
	if err := proccluster.Poll(limit, proccluster.Every(100*time.Millisecond, condition)); err != nil {
		t.Fatalf("waiting until %s: %v", description, err)
	}
	t.Logf("%s after %.1f s", description, time.Since(start).Seconds())
}

// catchUpLimit is the two minutes of guarantee 14 and of WAN failure detection, with a margin for a busy machine.
const catchUpLimit = 3 * time.Minute

// awaitStatus waits for a condition on what lictor cluster status reports on a host.
func (f *federation) awaitStatus(t *testing.T, addr, description string, condition func(enrollment.Status) bool) (status enrollment.Status) {
	t.Helper()
	measure(t, datacenterName(addr)+" "+description, catchUpLimit, func() error {
		status = enrollment.Status{}
		if err := f.call(addr, "GET", "/v1/operator/cluster", nil, &status); err != nil || condition(status) {
			return err
		}
		return fmt.Errorf("its status is %+v", status)
	})
	return status
}

// awaitFailed waits until gossip on a host lists no server of a datacenter as alive.
func (f *federation) awaitFailed(t *testing.T, addr, name string) {
	t.Helper()
	f.awaitStatus(t, addr, "lists no live server of "+name, func(s enrollment.Status) bool {
		return slices.ContainsFunc(s.Datacenters, func(d enrollment.DatacenterStatus) bool { return d.Name == name && d.LiveServers == 0 })
	})
}

// awaitRoles waits until a host reports exactly these datacenters, such as "dc1 primary".
func (f *federation) awaitRoles(t *testing.T, addr string, roles ...string) {
	t.Helper()
	f.awaitStatus(t, addr, "lists "+strings.Join(roles, ", "), func(s enrollment.Status) bool {
		var got []string
		for _, d := range s.Datacenters {
			got = append(got, d.Name+" "+d.Role)
		}
		return sameElements(got, roles) == nil
	})
}

// awaitConnected waits until each of the agents can write in the datacenter of each other one.
func (f *federation) awaitConnected(t *testing.T, addrs ...string) {
	t.Helper()
	measure(t, "requests work between "+strings.Join(addrs, ", "), catchUpLimit, func() error { return f.writeAcross(addrs) })
}

func (f *federation) writeAcross(addrs []string) error {
	for _, from := range addrs {
		for _, to := range addrs {
			if err := f.call(from, "PUT", "/v1/kv/from/"+from+"?dc="+datacenterName(to), "hello", nil); err != nil {
				return err
			}
		}
	}
	return nil
}

// awaitHealthy waits until the agents' datacenters are connected, have the primary's CA and WAN key, and replicate a new policy.
func (f *federation) awaitHealthy(t *testing.T, primary string, secondaries ...string) {
	t.Helper()
	f.awaitConnected(t, append([]string{primary}, secondaries...)...)
	want := f.awaitStatus(t, primary, "is the primary, and no datacenter lags", func(s enrollment.Status) bool {
		return s.Primary == s.Datacenter && !s.NeedsRestart && !slices.ContainsFunc(s.Datacenters, func(d enrollment.DatacenterStatus) bool {
			return d.Lagging || (d.Role != "retired" && d.LiveServers == 0)
		})
	})
	for _, addr := range secondaries {
		f.awaitStatus(t, addr, "follows its CA", func(s enrollment.Status) bool {
			return s.Primary == want.Primary && s.CAHash == want.CAHash && s.Rotation == want.Rotation && s.SyncError == "" && !s.NeedsRestart
		})
	}
	f.awaitPolicy(t, f.createPolicy(t, secondaries[0]), true, append(secondaries, primary)...) // the secondary forwards the write
}

// createPolicy returns the name of a new policy.
func (f *federation) createPolicy(t *testing.T, addr string) string {
	t.Helper()
	name := fmt.Sprint("policy-", time.Now().UnixNano())
	proccluster.Must(t, f.call(addr, "PUT", "/v1/acl/policy", map[string]string{"Name": name, "Rules": `key_prefix "" { policy = "read" }`}, nil))
	return name
}

// awaitPolicy waits until the agents' datacenters have a policy, or lack it.
func (f *federation) awaitPolicy(t *testing.T, name string, present bool, addrs ...string) {
	t.Helper()
	type policy struct{ Name string }
	for _, addr := range addrs {
		proccluster.Must(t, proccluster.Poll(catchUpLimit, func() error {
			var all []policy
			if err := f.call(addr, "GET", "/v1/acl/policies", nil, &all); err != nil || slices.Contains(all, policy{name}) == present {
				return err
			}
			return fmt.Errorf("%s has the policies %v; want %s among them: %t", addr, all, name, present)
		}))
	}
}

// wanKeys returns the WAN gossip keys of the agent's datacenter. Only a snapshot shows them.
func (f *federation) wanKeys(t *testing.T, addr string) []string {
	t.Helper()
	var snapshot []byte
	proccluster.Must(t, f.call(addr, "GET", "/v1/snapshot", nil, &snapshot))
	cluster, err := schema.ReadCluster(bytes.NewReader(snapshot))
	proccluster.Must(t, err)
	return cluster.Federation.Members.WANKeys
}

// expectRotated checks that the agents' datacenters have one CA and one WAN key, which are those of dc1 and not the old ones.
func (f *federation) expectRotated(t *testing.T, oldCA string, oldKeys []string, addrs ...string) {
	t.Helper()
	ca, keys := f.on(t, dc1, "lictor cluster ca"), f.wanKeys(t, dc1)
	if strings.Contains(ca, oldCA) || strings.Count(ca, "BEGIN CERTIFICATE") != 1 || len(keys) != 1 || slices.Contains(oldKeys, keys[0]) {
		t.Errorf("dc1 has the WAN keys %q, formerly %q, and trusts:\n%s\nFormerly:\n%s", keys, oldKeys, ca, oldCA)
	}
	f.expectSharedKeys(t, ca, keys, addrs...)
}

func (f *federation) expectSharedKeys(t *testing.T, ca string, keys []string, addrs ...string) {
	t.Helper()
	for _, addr := range addrs {
		if gotCA, gotKeys := f.on(t, addr, "lictor cluster ca"), f.wanKeys(t, addr); gotCA != ca || !slices.Equal(gotKeys, keys) {
			t.Errorf("%s has the WAN keys %q, want %q. It trusts:\n%s\nWant:\n%s", addr, gotKeys, keys, gotCA, ca)
		}
	}
}

// rotateSharedKeys follows "Rotate the shared keys" in dc1.
func (f *federation) rotateSharedKeys(t *testing.T, secondaries ...string) {
	oldCA, oldKeys := f.on(t, dc1, "lictor cluster ca"), f.wanKeys(t, dc1)
	for _, command := range []string{f.page.rotateWAN, rotateCA + "trust", rotateCA + "switch", rotateCA + "finish"} {
		start := time.Now()
		f.on(t, dc1, command)
		t.Logf("%s took %.1f s", command, time.Since(start).Seconds())
	}
	f.awaitHealthy(t, dc1, secondaries...)
	f.expectRotated(t, oldCA, oldKeys, secondaries...)
}

const rotateCA = "lictor cluster rotate-ca "
