//go:build loadbalancer && linux

package loadbalancer

import (
	"fmt"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"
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
	servers := startServers(b)
	var agents []*api.Agent
	for _, s := range servers {
		client, err := api.NewClient(&api.Config{Address: s.http, Transport: &http.Transport{MaxIdleConnsPerHost: benchWorkers}})
		must(b, err)
		agents = append(agents, client.Agent())
	}
	forEach(b, benchInstances, 0, func(i int) error {
		id := fmt.Sprint("instance-", i)
		return agents[i%len(agents)].ServiceRegister(&api.AgentServiceRegistration{ID: id, Name: fmt.Sprint("service-", i%benchServices),
			Address: fmt.Sprintf("10.1.%d.%d", i/256, i%256), Port: 80, Check: &api.AgentServiceCheck{CheckID: id, TTL: "10m", Status: api.HealthPassing}})
	})
	leader := findLeader(b, servers)
	_, before, err := leader.client.Health().State(api.HealthCritical, nil)
	must(b, err)

	cpu, start := leader.cpuSeconds(), time.Now()
	forEach(b, benchRounds*benchInstances, benchInterval/benchInstances, func(i int) error {
		return agents[i%len(agents)].UpdateTTL(fmt.Sprint("instance-", i%benchInstances), "", api.HealthPassing)
	})
	cpu, took := leader.cpuSeconds()-cpu, time.Since(start).Seconds()

	critical, after, err := leader.client.Health().State(api.HealthCritical, nil)
	must(b, err)
	if len(critical) > 0 || after.LastIndex != before.LastIndex {
		b.Errorf("%d checks are critical, and their index moved from %d to %d", len(critical), before.LastIndex, after.LastIndex)
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(benchRounds*benchInstances/took, "heartbeats/s")
	b.ReportMetric(cpu/took, "leader-cores")
	b.ReportMetric(leader.memoryMiB("VmRSS"), "leader-MiB")
	b.ReportMetric(leader.memoryMiB("VmHWM"), "leader-peak-MiB")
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

func findLeader(b *testing.B, servers []*server) *server {
	address, err := servers[0].client.Status().Leader()
	must(b, err)
	for _, s := range servers {
		if s.rpc == address {
			return s
		}
	}
	b.Fatalf("unknown leader %q", address)
	return nil
}

func (p *process) procFile(name string) string {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", p.cmd.Process.Pid, name))
	must(p.t, err)
	return string(text)
}

func (p *process) number(text string) float64 {
	n, err := strconv.ParseFloat(text, 64)
	must(p.t, err)
	return n
}

// cpuSeconds returns the user and system time of the process, which /proc counts in hundredths of a second.
func (p *process) cpuSeconds() float64 {
	fields := strings.Fields(p.procFile("stat"))
	return (p.number(fields[13]) + p.number(fields[14])) / 100
}

func (p *process) memoryMiB(field string) float64 {
	_, rest, _ := strings.Cut(p.procFile("status"), field+":")
	return p.number(strings.Fields(rest)[0]) / 1024
}
