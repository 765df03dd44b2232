//go:build e2e && linux

package loadbalancer

import (
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"lictor/internal/test/kit/proccluster"
)

const (
	benchInstances = 50_000
	benchServices  = 500
	benchInterval  = 10 * time.Second
	benchRounds    = 3
	benchWorkers   = 50
)

// BenchmarkHeartbeats registers instances through all three servers and then sends their heartbeats at a steady rate.
func BenchmarkHeartbeats(b *testing.B) {
	dc, servers := startDatacenter(b, "127.0.0.", 0)
	var agents []*api.Agent
	for _, s := range servers {
		client, err := api.NewClient(&api.Config{Address: s.Addr("http"), Transport: &http.Transport{MaxIdleConnsPerHost: benchWorkers}})
		proccluster.Must(b, err)
		agents = append(agents, client.Agent())
	}
	forEach(b, benchInstances, 0, func(i int) error {
		id := fmt.Sprint("instance-", i)
		return agents[i%len(agents)].ServiceRegister(&api.AgentServiceRegistration{ID: id, Name: fmt.Sprint("service-", i%benchServices),
			Address: fmt.Sprintf("10.1.%d.%d", i/256, i%256), Port: 80, Check: &api.AgentServiceCheck{CheckID: id, TTL: "10m", Status: api.HealthPassing}})
	})
	leader := dc.Leader()
	health := newClient(b, leader.Addr("http")).Health()
	_, before, err := health.State(api.HealthCritical, nil)
	proccluster.Must(b, err)

	cpu, start := leader.Usage().CPU, time.Now()
	forEach(b, benchRounds*benchInstances, benchInterval/benchInstances, func(i int) error {
		return agents[i%len(agents)].UpdateTTL(fmt.Sprint("instance-", i%benchInstances), "", api.HealthPassing)
	})
	cpu, took := leader.Usage().CPU-cpu, time.Since(start).Seconds()

	critical, after, err := health.State(api.HealthCritical, nil)
	proccluster.Must(b, err)
	if len(critical) > 0 || after.LastIndex != before.LastIndex {
		b.Errorf("%d checks are critical, and their index moved from %d to %d", len(critical), before.LastIndex, after.LastIndex)
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(benchRounds*benchInstances/took, "heartbeats/s")
	b.ReportMetric(cpu.Seconds()/took, "leader-cores")
	b.ReportMetric(leader.Usage().Memory, "leader-MiB")
	b.ReportMetric(leader.Usage().PeakMemory, "leader-peak-MiB")
}

// forEach calls do for 0 to count-1 from several goroutines, starting call i no sooner than i*pace after the first.
func forEach(b *testing.B, count int, pace time.Duration, do func(i int) error) {
	var next atomic.Int64
	var workers sync.WaitGroup
	start := time.Now()
	for range benchWorkers {
		workers.Go(func() {
			for i := int(next.Add(1)) - 1; i < count; i = int(next.Add(1)) - 1 {
				time.Sleep(time.Until(start.Add(time.Duration(i) * pace)))
				if err := do(i); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	workers.Wait()
}
