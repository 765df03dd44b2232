//go:build e2e

package upgrade

import (
	"fmt"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
)

const (
	enableGateways = "lictor operator gateway-federation enable"
	gatewayStatus  = "/v1/operator/gateway-federation"
)

// blackHole returns the port of a listener whose backlog is full, so that Linux drops the packets of new connections.
func blackHole(t *testing.T) int {
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	proccluster.Must(t, err)
	t.Cleanup(func() { syscall.Close(fd) })
	proccluster.Must(t, syscall.Bind(fd, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}))
	proccluster.Must(t, syscall.Listen(fd, 0))
	name, err := syscall.Getsockname(fd)
	proccluster.Must(t, err)
	port := name.(*syscall.SockaddrInet4).Port
	for range 10 {
		conn, err := net.DialTimeout("tcp", fmt.Sprint("127.0.0.1:", port), 2*time.Second)
		if os.IsTimeout(err) {
			return port
		}
		proccluster.Must(t, err)
		t.Cleanup(func() { conn.Close() })
	}
	t.Fatal("the listener still accepts connections")
	return 0
}

// A leftoverFederation connects directly. It also has the keys, certificates and marked gateways, and no gateway responds.
type leftoverFederation struct {
	t         *testing.T
	primaries []*agent
	secondary *agent
	port      int // of all gateways
	writes    int
}

func startLeftoverFederation(t *testing.T, retryJoin bool) *leftoverFederation {
	f, dir, ca := &leftoverFederation{t: t, port: blackHole(t)}, t.TempDir(), newAuthority(t)
	timing := object{"performance": object{"raft_multiplier": 2}, "gossip_wan": object{"probe_interval": "1s", "probe_timeout": "900ms"}}
	var lan []string
	for i := range 3 {
		s := newAgent(t, dir, fmt.Sprint("primary", i), ca.config("server", "dc1"), timing, object{"server": true, "bootstrap_expect": 3})
		f.primaries, lan = append(f.primaries, s), append(lan, s.Addr("serf_lan"))
	}
	for _, s := range f.primaries {
		s.Set(object{"retry_join": lan})
	}
	f.secondary = newSecondary(dir, ca, f.primaries...)
	f.secondary.Set(timing)
	if !retryJoin {
		delete(f.secondary.Settings, "retry_join_wan")
	}
	for _, s := range f.servers() {
		s.start(previousBinary)
	}
	f.primaries[0].waitReady()
	if !retryJoin {
		proccluster.Must(t, f.secondary.WaitListening(f.secondary.Addr("serf_wan")))
		f.primaries[0].run("join", "-wan", f.secondary.Addr("serf_wan"))
	}
	f.secondary.waitReady()
	f.registerGateways(`"consul-wan-federation": "1"`)
	for _, s := range f.servers() { // a datacenter that is founded with the key would use the feature from the start
		s.Set(object{"connect": object{"enabled": true, "enable_mesh_gateway_wan_federation": true}})
	}
	f.secondary.Set(object{"primary_gateways": []string{fmt.Sprint("127.0.0.1:", f.port)}})
	f.roll(previousBinary, "with the keys, after a restart")
	return f
}

func (f *leftoverFederation) servers() []*agent { return append([]*agent{f.secondary}, f.primaries...) }

func (f *leftoverFederation) registerGateways(meta string) {
	for _, s := range []*agent{f.primaries[0], f.secondary} {
		s.must("PUT /v1/catalog/register", fmt.Sprintf(`{"Node": "gateway", "Address": "127.0.0.1",
			"Service": {"Service": "gateway", "Kind": "mesh-gateway", "Port": %d, "Meta": {%s}}}`, f.port, meta))
	}
}

// exchange writes from each server to the other datacenter, and checks that each lists all WAN members as alive.
func (f *leftoverFederation) exchange() error {
	for _, s := range f.servers() {
		other := "dc2"
		if s == f.secondary {
			other = "dc1"
		}
		if _, err := s.try(rootToken, "PUT /v1/kv/from?dc="+other, s.Name); err != nil {
			return fmt.Errorf("%s: %w", s.Name, err)
		}
		r, err := s.try(rootToken, "GET /v1/agent/members?wan=1", "")
		if err != nil || strings.Count(r.Body, `"Status":1`) != len(f.servers()) {
			return fmt.Errorf("%s lacks a live WAN member: %s, %v", s.Name, r.Body, err)
		}
	}
	return nil
}

// verify waits until gossip, forwarding and replication work.
func (f *leftoverFederation) verify(when string) {
	f.t.Helper()
	proccluster.Eventually(f.t, "the federation works "+when, f.exchange)
	f.writes++
	name := fmt.Sprint("service", f.writes)
	f.primaries[0].must("PUT /v1/config", `{"Kind": "service-defaults", "Name": "`+name+`"}`)
	f.secondary.waitFor("/v1/config/service-defaults/"+name, name)
}

// keepsWorking fails at the first error during a time in which gossip would declare an unreachable server failed.
func (f *leftoverFederation) keepsWorking() {
	f.t.Helper()
	for end := time.Now().Add(20 * time.Second); time.Now().Before(end); time.Sleep(250 * time.Millisecond) {
		proccluster.Must(f.t, f.exchange())
	}
}

func (f *leftoverFederation) roll(binary, when string) {
	f.t.Helper()
	for _, s := range f.servers() {
		s.restart(binary)
		f.verify(when + " of " + s.Name)
	}
}

// prints checks the output of a command, whatever its exit code.
func (a *agent) prints(want string, args ...string) {
	a.t.Helper()
	if printed, _ := a.CLI(args...).Run(); !strings.Contains(printed, want) {
		a.t.Fatalf("%s: %q did not print %q:\n%s", a.Name, args, want, printed)
	}
}

// upgradeAndRollBack checks that an upgrade turns nothing on. It ends with the binary under test.
func (f *leftoverFederation) upgradeAndRollBack() {
	f.roll(proccluster.Binary(), "after the upgrade")
	proccluster.Eventually(f.t, "the leader names the command", proccluster.Contains(func() string {
		return f.primaries[0].Log() + f.primaries[1].Log() + f.primaries[2].Log()
	}, enableGateways))
	f.primaries[0].prints(enableGateways, "troubleshoot", "federation")
	for _, s := range []*agent{f.primaries[0], f.secondary} {
		s.waitFor(gatewayStatus, `"InEffect":false`)
		s.snapshot() // the rollback opens a Raft snapshot of the new binary on these servers, and only its log on the others
	}
	f.roll(previousBinary, "after the rollback")
	f.roll(proccluster.Binary(), "after the second upgrade")
}

func (a *agent) enableGateways() {
	a.t.Helper()
	proccluster.Eventually(a.t, "all servers respond to the leader", func() error {
		_, err := a.CLI(strings.Fields(enableGateways)[1:]...).Run()
		return err
	})
	a.waitFor(gatewayStatus, `"InEffect":true`)
}

func TestLeftoverGatewayKeysWithRetryJoinWAN(t *testing.T) {
	t.Parallel()
	f := startLeftoverFederation(t, true)
	f.upgradeAndRollBack()
	proccluster.Must(t, f.secondary.WaitLog("has no effect: retry_join_wan is set"))
	f.secondary.prints("has no effect, on secondary", strings.Fields(enableGateways)[1:]...)
	f.primaries[0].enableGateways()
	f.keepsWorking()
	f.roll(proccluster.Binary(), "with the feature in the primary, after a restart")
}

func TestLeftoverGatewayKeysWithJoinWAN(t *testing.T) {
	t.Parallel()
	f := startLeftoverFederation(t, false)
	f.upgradeAndRollBack()
	proccluster.Must(t, f.secondary.WaitLog(enableGateways))
	f.primaries[0].enableGateways()
	f.secondary.enableGateways()
	f.primaries[0].waitFor("/v1/internal/federation-state/dc2", "consul-wan-federation")
	f.secondary.waitFor("/v1/internal/federation-state/dc1", "consul-wan-federation")
	f.keepsWorking()
	f.roll(proccluster.Binary(), "with the feature, after a restart")
	f.secondary.prints("dc1 responds at its servers' own addresses", "troubleshoot", "federation")

	for _, s := range f.servers() {
		s.stop()
	}
	for _, s := range f.servers() {
		s.start(proccluster.Binary())
	}
	f.verify("after all servers have restarted")

	f.registerGateways("") // the manual's steps to turn the feature off
	delete(f.secondary.Settings, "primary_gateways")
	for _, s := range f.servers() {
		s.Set(object{"connect": object{"enabled": true}, "retry_join_wan": []string{f.primaries[0].Addr("serf_wan")}})
	}
	f.roll(proccluster.Binary(), "without the key, after a restart")
}
