//go:build bench && linux

package fleet

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"lictor/internal/test/kit/adsclient"
	"lictor/internal/test/kit/proccluster"
)

const (
	podsPerNode, podsPerService, podUpstreams = 50, 20, 5

	heapPerPodTarget = 1024 // KiB
	denyTarget       = time.Second
	failoverTarget   = time.Minute // also of the start
	denyRounds       = 10          // before the kill, and as many after it
)

// A podMesh is three servers and the pods that they serve. Pod n belongs to service n%services, which calls the next five services.
type podMesh struct {
	b        *testing.B
	ctx      context.Context // canceled, with a cause, if a pod ends
	servers  []*server
	pods     []*pod
	services int
	denied   int // how many intentions were changed
}

// BenchmarkDataplane starts all pods at once, denies callers of their services, kills the leader and denies again. It fails if a target is missed.
func BenchmarkDataplane(b *testing.B) {
	count := setting(b, "FLEET_PODS", 2000, denyRounds*podsPerService)
	ctx, fail := context.WithCancelCause(b.Context())
	m := &podMesh{b: b, ctx: ctx, pods: make([]*pod, count), services: count / podsPerService}
	network := m.startServers()
	network.fail = fail
	defer network.running.Wait()
	defer fail(nil)
	var empty []float64
	for _, s := range m.servers {
		empty = append(empty, liveMemory(b, s).heap)
	}
	m.register()

	m.startPods(network)
	m.reportMemory("", m.servers, empty)
	m.reportDenies("", m.servers)
	m.killLeader()
	m.reportDenies("failover-", m.servers[1:])
	m.reportMemory("failover-", m.servers[1:], empty[1:])
	b.ReportMetric(0, "ns/op")
}

// startPods measures the time until every pod has its whole configuration, and the slowest write with its reads on all servers meanwhile.
func (m *podMesh) startPods(network *podNetwork) {
	start, cpu, term := time.Now(), m.cpuSeconds(m.servers), m.term()
	for _, p := range m.pods {
		network.running.Go(func() { p.run(m.ctx, network) })
	}
	var slowest time.Duration
	check(m.b, proccluster.Poll(3*failoverTarget, proccluster.Every(200*time.Millisecond, func() error {
		began := time.Now()
		err := m.servers[0].Put("probe", began.String())
		for _, s := range m.servers {
			err = errors.Join(err, s.Call("GET", "/v1/kv/probe", nil, nil))
		}
		if slowest = max(slowest, time.Since(began)); err != nil || m.ctx.Err() != nil {
			return proccluster.Permanent(errors.Join(err, context.Cause(m.ctx)))
		}
		if slices.ContainsFunc(m.pods, func(p *pod) bool { return !p.served() || p.count(adsclient.Endpoints) != podUpstreams }) {
			return errors.New("not all pods are served")
		}
		return nil
	})))
	took := time.Since(start)
	m.b.ReportMetric(took.Seconds(), "start-s")
	m.b.ReportMetric(m.cpuSeconds(m.servers)-cpu, "start-cpu-s")
	m.b.ReportMetric(float64(slowest.Milliseconds()), "start-write-max-ms")
	if moves := network.moves.Load(); took > failoverTarget || moves > 0 || m.term() != term {
		m.b.Errorf("the start took %s, with %d changes of server and the Raft terms %s to %s", took, moves, term, m.term())
	}
}

func (m *podMesh) term() string {
	var self struct {
		Stats struct{ Raft struct{ Term string } }
	}
	check(m.b, m.servers[0].Call("GET", "/v1/agent/self", nil, &self))
	return self.Stats.Raft.Term
}

// startServers gives each server an address of its own, because consul-dataplane uses one port for all.
func (m *podMesh) startServers() *podNetwork {
	hcl, client := createCertificates(m.b)
	n, port := &podNetwork{tls: client}, 0
	m.servers = startCluster(m.b, 3, hcl, func(a *proccluster.Agent) {
		if port == 0 {
			check(m.b, a.ReservePorts("grpc_tls"))
			port = a.Ports["grpc_tls"]
		}
		address := fmt.Sprint("127.0.0.", len(n.servers)+1)
		a.Set(object{"bind_addr": address, "addresses": object{"grpc_tls": address}})
		delete(a.Settings, "limits") // each pod has its own address, so the defaults do
		a.Ports["grpc_tls"], n.servers = port, append(n.servers, address)
	})
	n.port = strconv.Itoa(port)
	return n
}

func (m *podMesh) service(n int) string { return fmt.Sprintf("app%04d", (n+m.services)%m.services) }

// register creates the intentions, and each pod's token, service and sidecar.
func (m *podMesh) register() {
	s := m.servers[0]
	check(m.b, s.put("/v1/config", object{"Kind": "proxy-defaults", "Name": "global", "Config": object{"protocol": "http"}}, nil))
	parallel(m.b, m.services, func(n int) error { return m.setIntentions(s, n, 0) })
	parallel(m.b, len(m.pods), func(n int) error {
		name, node := m.service(n), n/podsPerNode
		id := fmt.Sprint(name, "-", n)
		p := &pod{proxyID: id + "-sidecar-proxy", nodeName: fmt.Sprint("node", node, "-virtual"), address: nodeAddress(n)}
		var token struct{ SecretID string }
		if err := s.put("/v1/acl/token", object{"ServiceIdentities": []object{{"ServiceName": name}}}, &token); err != nil {
			return err
		}
		p.token, p.envoy, m.pods[n] = token.SecretID, newEnvoy(p.proxyID, name, p.nodeName), p
		var upstreams []object
		for u := range podUpstreams {
			upstreams = append(upstreams, object{"DestinationName": m.service(n + u + 1), "LocalBindPort": 9000 + u})
		}
		proxy := object{"DestinationServiceName": name, "DestinationServiceID": id, "LocalServicePort": 8080, "Upstreams": upstreams}
		for _, service := range []object{
			{"ID": id, "Service": name, "Address": p.address, "Port": 8080},
			{"ID": p.proxyID, "Service": name + "-sidecar-proxy", "Address": p.address, "Port": 20000, "Kind": "connect-proxy", "Proxy": proxy},
		} {
			ready := object{"CheckID": service["ID"], "ServiceID": service["ID"], "Name": "ready", "Status": "passing"}
			if err := s.put("/v1/catalog/register", object{"Node": p.nodeName, "Address": nodeAddress(node), "Service": service, "Check": ready}, nil); err != nil {
				return err
			}
		}
		return nil
	})
}

// setIntentions denies the first callers of the nth service, and allows the others.
func (m *podMesh) setIntentions(s *server, n, denied int) error {
	var sources []object
	for i := range podUpstreams {
		sources = append(sources, object{"Name": m.service(n - i - 1), "Action": "allow"})
		if i < denied {
			sources[i]["Action"] = "deny"
		}
	}
	return s.put("/v1/config", object{"Kind": "service-intentions", "Name": m.service(n), "Sources": sources}, nil)
}

// await waits until a condition holds for all of pods at once.
func (m *podMesh) await(description string, pods []*pod, condition func(*pod) bool) {
	proccluster.Eventually(m.b, "all pods "+description, func() error {
		if i := slices.IndexFunc(pods, func(p *pod) bool { return !condition(p) }); i >= 0 && m.ctx.Err() == nil {
			return fmt.Errorf("waiting for %s on server %q", pods[i].proxyID, pods[i].server())
		}
		return proccluster.Permanent(context.Cause(m.ctx))
	})
}

// reportDenies measures the time from the start of a write until the last pod of the service has the new filter.
func (m *podMesh) reportDenies(prefix string, servers []*server) {
	var took []time.Duration
	cpu := m.cpuSeconds(servers)
	for range denyRounds {
		n, callers := m.denied%m.services, m.denied/m.services+1
		m.denied++
		var pods []*pod
		for i := n; i < len(m.pods); i += m.services {
			pods = append(pods, m.pods[i])
		}
		source := m.service(n - callers)
		m.await("allow "+source, pods, func(p *pod) bool { return p.allows(source) })
		start := time.Now()
		check(m.b, m.setIntentions(servers[0], n, callers))
		m.await("deny "+source, pods, func(p *pod) bool { return !p.allows(source) && p.allows(m.service(n-podUpstreams)) })
		took = append(took, time.Since(start))
		time.Sleep(denyTarget) // the servers finish the work that the write causes for other pods
	}
	slices.Sort(took)
	m.b.ReportMetric(1000*(m.cpuSeconds(servers)-cpu)/denyRounds, prefix+"deny-cpu-ms")
	m.b.ReportMetric(float64(took[len(took)/2].Milliseconds()), prefix+"deny-median-ms")
	m.b.ReportMetric(float64(slices.Max(took).Milliseconds()), prefix+"deny-max-ms")
	if slices.Max(took) > denyTarget {
		m.b.Errorf("%sdeny: took %v, want at most %s", prefix, took, denyTarget)
	}
}

// killLeader measures the time until every pod has received its whole configuration from a surviving server.
func (m *podMesh) killLeader() {
	victim := m.servers[0]
	m.b.ReportMetric(float64(m.podsOf(victim)), "moved-pods")
	defer m.servers[1].startProfile(m.b)()
	start, cpu := time.Now(), m.cpuSeconds(m.servers[1:])
	victim.Kill()
	m.await("are served again", m.pods, func(p *pod) bool { return p.server() != "" && p.server() != victim.Settings["bind_addr"] && p.served() })
	took := time.Since(start)
	m.b.ReportMetric(took.Seconds(), "failover-s")
	m.b.ReportMetric(m.cpuSeconds(m.servers[1:])-cpu, "failover-cpu-s")
	if took > failoverTarget {
		m.b.Errorf("all pods were served again after %s, want at most %s", took, failoverTarget)
	}
	proccluster.Eventually(m.b, "a write succeeds", func() error { return m.servers[1].Put("ready", "true") })
}

func (m *podMesh) cpuSeconds(servers []*server) (total float64) {
	for _, s := range servers {
		total += cpuSeconds(m.b, s.PID())
	}
	return total
}

func (m *podMesh) podsOf(s *server) (count int) {
	for _, p := range m.pods {
		if p.server() == s.Settings["bind_addr"] {
			count++
		}
	}
	return count
}

// reportMemory divides the servers' memory by all pods. empty holds each one's heap before anything was registered.
func (m *podMesh) reportMemory(prefix string, servers []*server, empty []float64) {
	var heap, stacks, peak float64
	for i, s := range servers {
		live, pods := liveMemory(m.b, s), float64(len(m.pods))
		heap, stacks, peak = heap+(live.heap-empty[i])/pods, stacks+live.stacks/pods, max(peak, peakMiB(m.b, s.PID()))
	}
	m.b.ReportMetric(heap, prefix+"heap-KiB/pod")
	m.b.ReportMetric(stacks, prefix+"stacks-KiB/pod")
	m.b.ReportMetric(peak, prefix+"server-peak-MiB")
	if heap > heapPerPodTarget {
		m.b.Errorf("%sheap: %.0f KiB per pod, want at most %d", prefix, heap, heapPerPodTarget)
	}
}

// liveMemory returns a server's heap and goroutine stacks in KiB, after two garbage collections, which also empty each sync.Pool.
func liveMemory(b *testing.B, s *server) (kib struct{ heap, stacks float64 }) {
	collectGarbage(b, s)
	var profile string
	check(b, s.Call("GET", "/debug/pprof/heap?gc=1&debug=1", nil, &profile))
	for marker, value := range map[string]*float64{"# HeapAlloc = ": &kib.heap, "# Stack = ": &kib.stacks} {
		_, rest, _ := strings.Cut(profile, marker)
		_, err := fmt.Sscan(rest, value)
		check(b, err)
		*value /= 1024
	}
	return kib
}
