//go:build e2e && linux

package gatewayfederation

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
)

const (
	turns        = 20
	readsPerTurn = 500
	idleTime     = 2 * time.Minute // two push/pulls for each server
)

// A route is the way from the server of dc1 to that of dc2.
type route struct {
	from              *proccluster.Agent
	servers, gateways []*proccluster.Process
	latencies         []time.Duration
}

// startDirect federates two servers that reach each other, with the same TLS and ACL settings as behind gateways.
func startDirect(b *testing.B) *route {
	ca, first, second := newAgentCA(b), newNamespace(b), newNamespace(b)
	first.link(b, []string{"10.0.0.1"}, second, "10.0.0.2")
	from, to := ca.newAgent(b, first, identity{"s1", "dc1", "10.0.0.1", "server"}), ca.newAgent(b, second, identity{"s1", "dc2", "10.0.0.2", "server"})
	from.Set(object{"bootstrap_expect": 1})
	to.Set(object{"bootstrap_expect": 1, "retry_join_wan": []string{"10.0.0.1"}, "retry_interval_wan": "1s"})
	proccluster.Must(b, errors.Join(from.Start(), to.Start()))
	proccluster.Eventually(b, "the replication token is created", func() error {
		return from.Call("PUT", "/v1/acl/token", object{"SecretID": replicationToken, "Policies": []object{{"Name": "global-management"}}}, nil)
	})
	proccluster.Eventually(b, "ACLs are replicated", func() error { return to.Call("GET", "/v1/acl/tokens", nil, nil) })
	return &route{from: from, servers: []*proccluster.Process{from.Process, to.Process}}
}

func (r *route) read(b *testing.B, count int) {
	for range count {
		start := time.Now()
		proccluster.Must(b, r.from.Call("GET", "/v1/kv/key?dc=dc2", nil, nil))
		r.latencies = append(r.latencies, time.Since(start))
	}
}

func cpuOf(processes []*proccluster.Process) (total time.Duration) {
	for _, p := range processes {
		total += p.Usage().CPU
	}
	return total
}

// BenchmarkForwardedRead reads a key in another datacenter with one client. The two federations take turns, so that the machine's drift cancels out.
func BenchmarkForwardedRead(b *testing.B) {
	f := startFederation(b, nil, 1, 1)
	labels := []string{"direct", "gateways"}
	routes := []*route{startDirect(b), {from: f.dc(1).servers[0],
		servers:  []*proccluster.Process{f.dc(1).servers[0].Process, f.dc(2).servers[0].Process},
		gateways: []*proccluster.Process{f.dc(1).gateway.Process, f.dc(2).gateway.Process}}}
	var serverCPU, gatewayCPU [2]time.Duration
	for i, r := range routes {
		f.eventually("the key is written", func() error { return r.from.Put("key?dc=dc2", strings.Repeat("v", 256)) })
		r.read(b, readsPerTurn) // warms up
		r.latencies, serverCPU[i], gatewayCPU[i] = nil, cpuOf(r.servers), cpuOf(r.gateways)
	}
	for range turns {
		for _, r := range routes {
			r.read(b, readsPerTurn)
		}
	}
	const reads = turns * readsPerTurn
	microseconds := func(d time.Duration) float64 { return d.Seconds() * 1e6 }
	for i, r := range routes {
		slices.Sort(r.latencies)
		b.ReportMetric(microseconds(r.latencies[reads/2]), labels[i]+"-median-µs")
		b.ReportMetric(microseconds(r.latencies[reads*99/100]), labels[i]+"-p99-µs")
		b.ReportMetric(microseconds(cpuOf(r.servers)-serverCPU[i])/reads, labels[i]+"-server-cpu-µs")
		b.ReportMetric(microseconds(cpuOf(r.gateways)-gatewayCPU[i])/reads, labels[i]+"-envoy-cpu-µs")
	}
	b.ReportMetric(0, "ns/op")
}

// BenchmarkIdle measures what seven idle servers with default gossip settings send through their gateways.
func BenchmarkIdle(b *testing.B) {
	f := startFederation(b, nil, 3, 3, 1)
	time.Sleep(time.Minute) // until each server has probed all others
	opened, bytes, pushPulls := f.observeIdle(idleTime)
	b.ReportMetric(float64(opened)/idleTime.Minutes(), "connections/min")
	b.ReportMetric(float64(bytes)/idleTime.Seconds(), "bytes/s")
	var total int
	for _, c := range pushPulls {
		total += c.Bytes
	}
	b.ReportMetric(float64(len(pushPulls))/idleTime.Minutes(), "push-pulls/min")
	b.ReportMetric(float64(total)/float64(len(pushPulls)), "bytes/push-pull")
	b.ReportMetric(0, "ns/op")
}
