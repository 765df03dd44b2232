//go:build e2e

package chaos

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
	"lictor/internal/test/kit/wansim"
)

// A federation is a set of datacenters joined by a simulated WAN. Each has one server and one client agent.
type federation struct {
	*cluster // all agents
	*wansim.WAN
	sites     []site
	startedAt time.Time // when the last agent was started
}

// A site is a datacenter.
type site struct {
	name           string
	server, client *agent
}

// newFederation starts count datacenters joined by identical links, and waits until every agent accepts a local write.
func newFederation(t *testing.T, count int, l wansim.Link) *federation {
	t.Helper()
	n, dir := newNetwork(t), workDir(t, "federation")
	f := &federation{cluster: &cluster{network: n, dir: dir, http: n.http(30 * time.Second)}}
	var hosts [][]*host
	for i := range count {
		hosts = append(hosts, []*host{n.addHost(t, fmt.Sprintf("s%d", i+1)), n.addHost(t, fmt.Sprintf("c%d", i+1))})
	}
	f.WAN = newWAN(t, hosts...)
	var wanAddrs []string
	for i, h := range hosts {
		for j := range i {
			f.SetLink(i+1, j+1, l)
		}
		s := site{name: fmt.Sprintf("dc%d", i+1)}
		ports := func(wan int) map[string]any {
			return map[string]any{"dns": 8600, "serf_wan": wan, "grpc": -1, "grpc_tls": -1}
		}
		server := map[string]any{"datacenter": s.name, "server": true, "bootstrap": true, "retry_join_wan": wanAddrs,
			"retry_interval_wan": "500ms", "ports": ports(8302)}
		client := map[string]any{"datacenter": s.name, "retry_join": []string{h[0].address}, "ports": ports(-1)}
		s.server, s.client = f.newAgent(t, h[0], server), f.newAgent(t, h[1], client)
		wanAddrs = append(wanAddrs, h[0].address)
		f.sites, f.servers = append(f.sites, s), append(f.servers, s.server, s.client)
	}
	f.cluster.client, f.servers = f.servers[len(f.servers)-1], f.servers[:len(f.servers)-1]
	f.start(t)
	f.startedAt = time.Now()
	if err := f.ready(60 * time.Second); err != nil {
		t.Fatal(err)
	}
	return f
}

// linkDelay is half a round trip. As the tolerance of latencies, it detects an extra round trip or relay, but not a busy machine.
const linkDelay = 40 * time.Millisecond

// TestFederation checks WAN pool convergence and cross-datacenter forwarding over slow, lossy links. Datacenters fail, hang and
// recover, and links are cut and restored; requests that do not depend on them must keep working.
func TestFederation(t *testing.T) {
	for count := 2; count <= 3; count++ {
		t.Run(fmt.Sprintf("%d datacenters", count), func(t *testing.T) {
			f := newFederation(t, count, wansim.Link{Delay: linkDelay, Loss: 0.02})
			f.converge(t)
			f.checkLatency(t)
			f.checkFailover(t)
			f.checkLinkCut(t)
			f.checkHang(t)
			if count > 2 {
				f.checkSnapshots(t)
			}
		})
	}
}

// converge waits until every server sees all others in the WAN pool and every agent reaches every datacenter.
func (f *federation) converge(t *testing.T) {
	t.Helper()
	within(t, "the servers know each other", time.Minute, func() error {
		for _, s := range f.sites {
			var members []struct{ Status int }
			if err := s.server.get("/v1/agent/members?wan=1", &members); err != nil {
				return err
			}
			members = slices.DeleteFunc(members, func(m struct{ Status int }) bool { return m.Status != 1 })
			if len(members) != len(f.sites) {
				return fmt.Errorf("%s knows %d", s.server.name, len(members))
			}
		}
		return nil
	})
	t.Logf("%d datacenters: each server knows all others %s after the last start", len(f.sites), time.Since(f.startedAt).Round(time.Millisecond))
	within(t, "each agent reaches each datacenter", time.Minute, func() error {
		for _, a := range f.all() {
			for _, s := range f.sites {
				if err := a.get("/v1/status/leader?dc="+s.name, new(string)); err != nil {
					return err
				}
			}
		}
		return nil
	})
	t.Logf("each agent reaches each datacenter %s after the last start", time.Since(f.startedAt).Round(time.Millisecond))
}

// comparedQuantile is the latency quantile that the tests compare. It is low because slower requests may reflect machine load or
// packet loss.
const comparedQuantile = 0.1

// checkLatency compares the latency of forwarded requests with the link's round-trip time.
func (f *federation) checkLatency(t *testing.T) {
	t.Helper()
	proccluster.Must(t, f.sites[0].server.Put("near", "v"))
	for _, s := range f.sites[1:] {
		proccluster.Must(t, s.server.Put("far", "v"))
	}
	link := roundTrips(t, f.sites[0].server.host, f.sites[1].server.host, 100)
	t.Logf("%-34s %s", "round trip of the link", percentiles(link))
	for _, a := range []*agent{f.sites[0].server, f.sites[0].client} {
		samples := f.latencies(t, a, "/v1/kv/far?dc=dc2", 100)
		t.Logf("%-34s %s", "read of another datacenter at "+a.name, percentiles(samples))
		if over := quantile(samples, comparedQuantile) - quantile(link, comparedQuantile); over > linkDelay {
			t.Errorf("a forwarded read at %s costs %s more than the round trip", a.name, over)
		}
	}
}

// probeInterval is the default probe interval of the WAN gossip pool.
const probeInterval = 5 * time.Second

// checkFailover takes down a prepared query's failover datacenter and restores it, first by killing its agents and then by cutting
// its links.
func (f *federation) checkFailover(t *testing.T) {
	t.Helper()
	for _, s := range f.sites[1:] {
		body := `{"Name": "web", "Port": 80}`
		proccluster.Must(t, s.client.Call("PUT", "/v1/agent/service/register", body, nil))
	}
	body := `{"Name": "near", "Service": {"Service": "web", "Failover": {"Datacenters": ["dc2", "dc3"]}}}`
	proccluster.Must(t, f.sites[0].server.Call("POST", "/v1/query", body, nil))
	lost := f.sites[1]
	f.awaitQueryResult(t, "a prepared query fails over", time.Minute, lost.client)
	lost.server.Kill()
	lost.client.Kill()
	var next *agent
	if len(f.sites) > 2 {
		next = f.sites[2].client
	}
	f.awaitQueryResult(t, "the query stops using the failed datacenter", 2*probeInterval, next)
	for _, a := range []*agent{lost.server, lost.client} {
		proccluster.Must(t, a.Start())
	}
	within(t, "the datacenter is back", time.Minute, func() error {
		var found []any
		if err := lost.server.get("/v1/health/service/web?passing", &found); err != nil || len(found) == 0 {
			return fmt.Errorf("%d instances: %v", len(found), err)
		}
		return nil
	})
	f.awaitQueryResult(t, "the query uses the datacenter again", 2*probeInterval, lost.client)
	isolateDC2 := func(cut bool) {
		for i := range f.sites {
			if i != 1 {
				f.SetCut(i+1, 2, cut)
			}
		}
	}
	isolateDC2(true)
	f.awaitQueryResult(t, "the query stops using the partitioned datacenter", 2*probeInterval, next)
	isolateDC2(false)
	f.awaitQueryResult(t, "the query uses the datacenter again", 2*probeInterval, lost.client)
}

// awaitQueryResult waits until the prepared query "near" returns the instance on want, over HTTP and DNS at both agents of dc1.
// If want is nil, no target is available: HTTP must return nothing, and DNS SERVFAIL.
func (f *federation) awaitQueryResult(t *testing.T, desc string, timeout time.Duration, want *agent) {
	t.Helper()
	var addresses []string
	if want != nil {
		addresses = []string{want.address}
	}
	within(t, desc, timeout, func() error {
		for _, a := range []*agent{f.sites[0].server, f.sites[0].client} {
			var got struct {
				Nodes []struct{ Node struct{ Address string } }
			}
			if err := a.get("/v1/query/near/execute", &got); err != nil {
				return err
			}
			var httpAddrs []string
			for _, n := range got.Nodes {
				httpAddrs = append(httpAddrs, n.Node.Address)
			}
			dnsAddrs, err := f.lookup(a, "near.query.consul.")
			dnsErr, _ := errors.AsType[*net.DNSError](err)
			servfail := dnsErr != nil && dnsErr.IsTemporary && !dnsErr.IsTimeout
			if servfail != (want == nil) || !slices.Equal(httpAddrs, addresses) || !slices.Equal(dnsAddrs, addresses) {
				return fmt.Errorf("%s returned %v over HTTP, and %v over DNS (%w)", a.name, httpAddrs, dnsAddrs, err)
			}
		}
		return nil
	})
}

// lookup resolves a name through an agent's DNS server. A name that is not found is not an error.
func (f *federation) lookup(a *agent, name string) ([]string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	resolver := net.Resolver{PreferGo: true, Dial: func(ctx context.Context, proto, _ string) (net.Conn, error) {
		return f.network.dial(ctx, proto, a.address+":8600")
	}}
	addrs, err := resolver.LookupHost(ctx, name)
	var dnsErr *net.DNSError
	if errors.As(err, &dnsErr) && dnsErr.IsNotFound {
		err = nil
	}
	return addrs, err
}

// checkLinkCut cuts and restores the link between dc1 and dc2.
func (f *federation) checkLinkCut(t *testing.T) {
	t.Helper()
	local := f.sites[0]
	f.SetCut(1, 2, true)
	if len(f.sites) == 2 {
		within(t, "a cut link is noticed", 2*probeInterval, func() error {
			start := time.Now()
			r, err := local.client.request("GET", "/v1/kv/far?dc=dc2", "")
			if r.Status != http.StatusInternalServerError || !strings.HasPrefix(r.Body, "Remote DC has no server currently reachable") {
				return fmt.Errorf("%d %s %w", r.Status, r.Body, err)
			}
			if took := time.Since(start); took > time.Second {
				return fmt.Errorf("an error after %s", took)
			}
			return nil
		})
	} else {
		within(t, "a request is relayed around the cut link", 2*probeInterval, func() error { return local.client.get("/v1/kv/far?dc=dc2", new([]any)) })
		direct, relayed := roundTrips(t, local.server.host, f.sites[2].server.host, 50), f.latencies(t, local.client, "/v1/kv/far?dc=dc2", 50)
		t.Logf("%-34s %s", "relayed read", percentiles(relayed))
		if over := quantile(relayed, comparedQuantile) - 2*quantile(direct, comparedQuantile); over > linkDelay {
			t.Errorf("a relayed read costs %s more than two round trips", over)
		}
	}
	localTimes := f.latencies(t, local.client, "/v1/kv/near", 50)
	t.Logf("%-34s %s", "local read during the cut", percentiles(localTimes))
	f.SetCut(1, 2, false)
	within(t, "the link is used again", 2*probeInterval, func() error {
		start := time.Now()
		if err := local.client.get("/v1/kv/far?dc=dc2", new([]any)); err != nil {
			return err
		}
		if took := time.Since(start); took > 120*time.Millisecond {
			return fmt.Errorf("a read took %s", took)
		}
		return nil
	})
}

// checkHang pauses and resumes the agents of dc2.
func (f *federation) checkHang(t *testing.T) {
	t.Helper()
	local, stopped := f.sites[0], f.sites[1]
	proccluster.Must(t, errors.Join(stopped.server.Freeze(), stopped.client.Freeze()))
	done := make(chan error, 100) // results of requests blocked on the paused datacenter
	for i := range cap(done) {
		go func() {
			r, err := local.client.request("GET", fmt.Sprintf("/v1/kv/far%d?dc=dc2", i), "")
			if r.Status != 0 {
				err = nil // any response will do
			}
			done <- err
		}()
	}
	localTimes := f.latencies(t, local.client, "/v1/kv/near", 50)
	t.Logf("%-34s %s", "local read while dc2 hangs", percentiles(localTimes))
	if len(f.sites) > 2 {
		link := roundTrips(t, local.server.host, f.sites[2].server.host, 50)
		third := f.latencies(t, local.client, "/v1/kv/far?dc=dc3", 50)
		t.Logf("%-34s %s", "read of a third datacenter", percentiles(third))
		if over := quantile(third, comparedQuantile) - quantile(link, comparedQuantile); over > linkDelay {
			t.Errorf("a read of a third datacenter costs %s more than the round trip", over)
		}
	}
	start := time.Now()
	for range cap(done) {
		if err := <-done; err != nil {
			t.Error(err)
		}
	}
	t.Logf("%d requests to a hung datacenter returned after %s", cap(done), time.Since(start).Round(time.Millisecond))
	start = time.Now()
	r, err := local.client.request("GET", "/v1/kv/far?dc=dc2", "")
	if took := time.Since(start); r.Status != http.StatusInternalServerError || took > time.Second {
		t.Errorf("%d %s %v after %s", r.Status, r.Body, err, took)
	}
	proccluster.Must(t, errors.Join(stopped.server.Thaw(), stopped.client.Thaw()))
	within(t, "dc2 is reachable again", 2*probeInterval, func() error { return local.client.get("/v1/kv/far?dc=dc2", new([]any)) })
}

// checkSnapshots saves and restores a snapshot of a datacenter that is reachable only through a third one, and cuts that route
// during a transfer.
func (f *federation) checkSnapshots(t *testing.T) {
	t.Helper()
	local, remote := f.sites[0], f.sites[1]
	for i := range 20 {
		value := make([]byte, 500<<10)
		_, _ = rand.Read(value)
		proccluster.Must(t, remote.server.Put(fmt.Sprint("big", i), string(value)))
	}
	f.SetCut(1, 2, true)
	defer f.SetCut(1, 2, false)
	complete, partial := filepath.Join(f.dir, "whole.snap"), filepath.Join(f.dir, "half.snap")
	within(t, "a snapshot is saved around the cut link", time.Minute, func() error { return f.cli(local.client, "snapshot", "save", "-datacenter=dc2", complete) })
	proccluster.Must(t, remote.server.Put("since", "v"))
	for _, args := range [][]string{{"save", "-datacenter=dc2", partial}, {"restore", "-datacenter=dc2", complete}} {
		within(t, "dc2 is reachable", time.Minute, func() error { return local.client.get("/v1/kv/since?dc=dc2", new([]any)) })
		cut := time.AfterFunc(1500*time.Millisecond, func() { f.SetCut(2, 3, true) }) // 10 MB takes much longer over these links
		start := time.Now()
		err := f.cli(local.client, append([]string{"snapshot"}, args...)...)
		if took := time.Since(start); cut.Stop() {
			t.Errorf("snapshot %s finished before the link was cut: %v after %s", args[0], err, took)
		} else if err == nil || took > 30*time.Second {
			t.Errorf("snapshot %s should fail within 30s when the link is cut: got %v after %s", args[0], err, took)
		}
		t.Logf("link cut during snapshot %s: after %s: %v", args[0], time.Since(start).Round(time.Millisecond), err)
		f.SetCut(2, 3, false)
	}
	if left, err := filepath.Glob(partial + "*"); err != nil || len(left) > 0 {
		t.Errorf("partial snapshot files remain: %v %v", left, err)
	}
	if err := remote.server.get("/v1/kv/since", new([]any)); err != nil {
		t.Errorf("a partial snapshot was restored: %v", err)
	}
	within(t, "a snapshot is restored around the cut link", time.Minute, func() error { return f.cli(local.client, "snapshot", "restore", "-datacenter=dc2", complete) })
	if err := remote.server.get("/v1/kv/since", new([]any)); err == nil {
		t.Error("the snapshot was not restored")
	}
}

// cli runs a CLI command against an agent.
func (f *federation) cli(a *agent, args ...string) error {
	command := a.CLI(args...)
	command.Wrapper = enter(f.network.prefix + "net")
	_, err := command.Run()
	return err
}

// latencies times count sequential GET requests. It does not decode the responses, which is slow enough in a process that has just
// woken to distort the times.
func (f *federation) latencies(t *testing.T, a *agent, path string, count int) (samples []time.Duration) {
	t.Helper()
	for range count {
		start := time.Now()
		proccluster.Must(t, a.get(path, nil))
		samples = append(samples, time.Since(start))
	}
	return samples
}

// quantile returns the q-quantile of samples, for q between 0 and 1.
func quantile(samples []time.Duration, q float64) time.Duration {
	samples = slices.Sorted(slices.Values(samples))
	return samples[int(q*float64(len(samples)-1))]
}

func percentiles(samples []time.Duration) string {
	text := "ms:"
	for _, q := range []float64{0, 0.1, 0.5, 0.99} {
		text += fmt.Sprintf("  p%02.0f %8.2f", q*100, quantile(samples, q).Seconds()*1000)
	}
	return text
}
