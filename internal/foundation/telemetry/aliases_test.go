package telemetry_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	armon "github.com/armon/go-metrics"

	"lictor/internal/foundation/telemetry"
)

func TestStatsdAliases(t *testing.T) {
	collector := listenPacket(t, "udp", "127.0.0.1:0")
	r := start(t, func(c *telemetry.Config) { c.StatsdAddress = collector.LocalAddr().String() })
	r.Samples("api.http", "method", "path").With("PUT", "v1_kv_").Observe(2)
	r.Samples("fsm.session", "op").With("create").Observe(2)
	r.Counters("serf.events", "network").With("lan").Inc()
	receive(t, lines(collector), "consul.api.http.PUT.v1_kv_:2.000000|ms", "consul.api.http.PUT.v1_kv:2.000000|ms",
		"consul.fsm.session.create:2.000000|ms", "consul.fsm.session:2.000000|ms", "consul.serf.events.lan:1.000000|c", "consul.serf.events:1.000000|c")
}

func TestPrometheusPathLabels(t *testing.T) {
	for retention, want := range map[time.Duration][]string{
		0:           {`consul_api_http_count{path="v1_query"} 2`, `consul_api_http_count{path="v1_kv"} 0`},
		time.Minute: {`consul_api_http_count{path="v1_query"} 1`, `consul_api_http_count{path="v1_query_"} 1`},
	} {
		r := newRegistry(t, func(c *telemetry.Config) { c.PrometheusRetention = retention })
		timers := r.Samples("api.http", "path")
		timers.With("v1_kv_")
		timers.With("v1_query").Observe(1)
		timers.With("v1_query_").Observe(1)
		got := scrape(t, r)
		wantLines(t, got, want...)
		if n := strings.Count(got, "consul_api_http_count"); n != len(want) {
			t.Errorf("retention %s: %d series", retention, n)
		}
	}
}

func TestLeaderGaugesExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRegistry(t, func(c *telemetry.Config) { c.PrometheusRetention, c.DisableHostname = time.Minute, true })
		if err := r.Install(); err != nil {
			t.Fatal(err)
		}
		defer r.Stop()
		armon.SetGauge([]string{"raft", "peers"}, 3)
		for range 2 {
			armon.SetGauge([]string{"raft", "leader", "dispatchNumLogs"}, 1)
			wantLines(t, scrape(t, r), "consul_raft_leader_dispatchNumLogs 1", "consul_raft_peers 3")
			time.Sleep(61 * time.Second)
			if strings.Contains(scrape(t, r), "dispatchNumLogs") {
				t.Error("gauge is still exported after the retention time")
			}
		}
	})
}
