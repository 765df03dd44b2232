//go:build bench && linux

package latency

import (
	"fmt"
	"log"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
)

const (
	fsyncTime = 5 * time.Millisecond
	roundTrip = 1500 * time.Microsecond
	samples   = 101
	// rest lets the second follower finish its fsync before the next request.
	rest = 2 * fsyncTime
)

func TestMain(m *testing.M) {
	if err := proccluster.EnableLoopback(); err != nil {
		log.Fatalf("%v: run make bench SUITE=latency", err)
	}
	if err := delayFsyncs(fsyncTime); err != nil {
		log.Fatal(err)
	}
	m.Run()
}

// A client is the client agent of one build's cluster.
type client struct {
	*proccluster.Agent
	session struct{ ID string }
}

func startClient(b *testing.B, binary string) *client {
	c := &client{Agent: startCluster(b, binary).Client(0)}
	proccluster.Must(b, c.Call("PUT", "/v1/session/create", nil, &c.session))
	proccluster.Must(b, c.register("unchanged", 1))
	return c
}

func (c *client) lock(key string) error {
	var result string
	err := c.Call("PUT", "/v1/kv/"+key+"?acquire="+c.session.ID, "value", &result)
	if err == nil && strings.TrimSpace(result) != "true" {
		return fmt.Errorf("acquire %s: %s", key, result)
	}
	return err
}

func (c *client) register(name string, checks int) error {
	return c.Call("PUT", "/v1/agent/service/register",
		object{"Name": name, "Port": 80, "Checks": slices.Repeat([]object{{"TTL": "1h", "Status": "passing"}}, checks)}, nil)
}

// An operation sends one request. name is new for each call.
type operation func(c *client, name string) error

// medians returns each client's median time for an operation, in ms. The clients take turns, so that the machine's drift cancels out.
func medians(b *testing.B, clients []*client, prefix string, do operation) []float64 {
	times := make([][]float64, len(clients))
	for sample := range samples {
		for i, c := range clients {
			time.Sleep(rest)
			start := time.Now()
			proccluster.Must(b, do(c, fmt.Sprint(prefix, "-", sample)))
			times[i] = append(times[i], time.Since(start).Seconds()*1000)
		}
	}
	var result []float64
	for _, t := range times {
		slices.Sort(t)
		result = append(result, t[samples/2])
	}
	return result
}

// BenchmarkLatency times single requests at a client agent. LATENCY_VS names a second binary to compare with.
func BenchmarkLatency(b *testing.B) {
	clients := []*client{startClient(b, proccluster.Binary())}
	if other := os.Getenv("LATENCY_VS"); other != "" {
		clients = append(clients, startClient(b, other))
	}
	for _, row := range []struct {
		name string
		do   operation
	}{
		{"write", func(c *client, name string) error { return c.Put(name, "value") }},
		{"lock", (*client).lock},
		{"register-one-check", func(c *client, name string) error { return c.register(name, 1) }},
		{"register-three-checks", func(c *client, name string) error { return c.register(name, 3) }},
		{"register-unchanged", func(c *client, _ string) error { return c.register("unchanged", 1) }},
	} {
		b.Run(row.name, func(b *testing.B) {
			report(b, medians(b, clients, row.name, row.do))
		})
	}
	b.Run("first-dns-answer", func(b *testing.B) {
		var ms []float64
		for _, c := range clients {
			ms = append(ms, c.medianFirstAnswer(b))
		}
		report(b, ms)
	})
}

// report reports the median of each build.
func report(b *testing.B, ms []float64) {
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(ms[0], "median-ms")
	if len(ms) > 1 {
		b.ReportMetric(ms[1], "other-median-ms")
		b.ReportMetric(ms[1]/ms[0], "times-faster")
	}
}
