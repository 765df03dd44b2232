package httpapi

import (
	"encoding/json"
	"mime"
	"net/http"
	"strings"

	"lictor/internal/acl"
	"lictor/internal/foundation/telemetry"
)

// metrics handles GET /v1/agent/metrics. The response is JSON unless the client requests the Prometheus format.
func (h agentHandler) metrics(w http.ResponseWriter, r *http.Request) (any, error) {
	if err := h.require(r, acl.Agent, h.Node, acl.Read); err != nil {
		return nil, err
	}
	if parameters(r).Get("format") == "prometheus" || acceptsPrometheus(r) {
		h.Metrics.Prometheus().ServeHTTP(w, r)
		return written, nil
	}
	return h.Metrics.Summary(), nil
}

// acceptsPrometheus reports whether the Accept header lists OpenMetrics or Prometheus's text format. Plain text/plain does not count,
// because JSON clients list it too.
func acceptsPrometheus(r *http.Request) bool {
	for accepted := range strings.SplitSeq(r.Header.Get("Accept"), ",") {
		switch name, _, _ := strings.Cut(accepted, ";"); strings.TrimSpace(name) {
		case "application/openmetrics-text":
			return true
		case "text/plain":
			if _, params, err := mime.ParseMediaType(accepted); err == nil && params["version"] == "0.0.4" {
				return true
			}
		}
	}
	return false
}

// metricsStream handles GET /v1/agent/metrics/stream. It sends one JSON object every ten seconds until the client disconnects.
func (h agentHandler) metricsStream(w http.ResponseWriter, r *http.Request) (any, error) {
	ctx, cancel, err := h.authorizeStream(r, acl.Agent, h.Node, acl.Read)
	if err != nil {
		return nil, err
	}
	defer cancel()
	w.Header()["Content-Type"] = jsonType
	controller := http.NewResponseController(w)
	encoder := json.NewEncoder(w)
	err = h.Metrics.Stream(ctx, func(summary telemetry.Summary) error {
		if err := encoder.Encode(summary); err != nil {
			return err
		}
		return controller.Flush()
	})
	if err != nil {
		h.Log.Debug("metrics stream closed", "error", err)
	}
	return written, nil
}
