package catalogsync

import (
	"errors"
	"fmt"
	"net/http"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

// A status serves the probes and metrics of a replica. It is safe for concurrent use.
type status struct {
	source   *source
	registry *prometheus.Registry

	leader, filtered, instances, unowned, pending, failed prometheus.Gauge
	transactions                                          *prometheus.CounterVec

	mu  sync.Mutex // guards err
	err error      // why the replica is neither leader nor standby
}

func newStatus(source *source) *status {
	s := &status{source: source, registry: prometheus.NewRegistry(), err: errors.New("starting")}
	s.registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	factory := promauto.With(prometheus.WrapRegistererWithPrefix("lictor_k8s_sync_", s.registry))
	gauge := func(name, help string) prometheus.Gauge {
		return factory.NewGauge(prometheus.GaugeOpts{Name: name, Help: help})
	}
	condition := func(name, help string, holds func() bool) {
		factory.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() float64 { return oneIf(holds()) })
	}
	s.leader = gauge("leader", "1 if this replica updates the catalog.")
	s.filtered = gauge("catalog_filtered", "1 if ACLs hide some of the node's instances.")
	s.instances = gauge("instances", "Instances that this cluster owns.")
	s.unowned = gauge("unowned_instances", "Instances from consul-k8s that are not being updated.")
	s.pending = gauge("pending_services", "Services with changes that are not written yet.")
	s.failed = gauge("failed_services", "Services with an invalid annotation or a refused write.")
	condition("ready", "1 if the readiness probe passes.", func() bool { return s.ready() == nil })
	condition("node_conflict", "1 if another cluster or an agent owns the node.", func() bool { return errors.Is(s.ready(), errNodeConflict) })
	condition("removals_paused", "1 while the API server is unreachable, or after Kubernetes was restored.", source.removalsPaused)
	s.transactions = factory.NewCounterVec(prometheus.CounterOpts{Name: "transactions_total", Help: "Transactions that change instances."}, []string{"result"})
	s.transactions.WithLabelValues("ok")
	s.transactions.WithLabelValues("error")
	return s
}

func oneIf(condition bool) float64 {
	if condition {
		return 1
	}
	return 0
}

// resetLeaderGauges clears the gauges that only a leader reports.
func (s *status) resetLeaderGauges() {
	for _, g := range []prometheus.Gauge{s.leader, s.filtered, s.instances, s.unowned, s.pending, s.failed} {
		g.Set(0)
	}
}

func (s *status) setError(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.err = err
}

func (s *status) ready() error {
	_, sourceErr := s.source.outage()
	s.mu.Lock()
	defer s.mu.Unlock()
	return errors.Join(sourceErr, s.err)
}

func (s *status) handler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(s.registry, promhttp.HandlerOpts{}))
	mux.HandleFunc("GET /health/live", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") })
	mux.HandleFunc("GET /health/ready", func(w http.ResponseWriter, _ *http.Request) {
		if err := s.ready(); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintln(w, "ok")
	})
	return mux
}
