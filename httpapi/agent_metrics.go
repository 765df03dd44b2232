package httpapi

import (
	"encoding/json"
	"net/http"
	"strings"

	"lictor/internal/acl"
	"lictor/internal/telemetry"
)

// agentMetrics answers GET /v1/agent/metrics, in Consul's JSON form or, with ?format=prometheus or to Prometheus, in that one's.
func (s *Server) agentMetrics(w http.ResponseWriter, r *http.Request) (any, error) {
	if err := s.require(r, acl.Agent, s.Node, acl.Read); err != nil {
		return nil, err
	}
	if parameters(r).Get("format") == "prometheus" || acceptsOpenMetrics(r) {
		s.Metrics.Prometheus().ServeHTTP(w, r)
		return written, nil
	}
	return s.Metrics.Summary(), nil
}

// acceptsOpenMetrics tells whether a request names the format of metrics that Prometheus has asked for since its version 2.5.
func acceptsOpenMetrics(r *http.Request) bool {
	for accepted := range strings.SplitSeq(r.Header.Get("Accept"), ",") {
		if name, _, _ := strings.Cut(accepted, ";"); strings.TrimSpace(name) == "application/openmetrics-text" {
			return true
		}
	}
	return false
}

// agentMetricsStream answers GET /v1/agent/metrics/stream: a JSON object for each interval of ten seconds, until the
// client goes away.
func (s *Server) agentMetricsStream(w http.ResponseWriter, r *http.Request) (any, error) {
	ctx, end, err := s.entitled(r, acl.Agent, s.Node, acl.Read)
	if err != nil {
		return nil, err
	}
	defer end()
	w.Header()["Content-Type"] = jsonType
	out := http.NewResponseController(w)
	encoder := json.NewEncoder(w)
	err = s.Metrics.Stream(ctx, func(summary telemetry.Summary) error {
		if err := encoder.Encode(summary); err != nil {
			return err
		}
		return out.Flush()
	})
	if err != nil {
		s.Log.Debug("a stream of metrics has ended", "error", err)
	}
	return written, nil
}
