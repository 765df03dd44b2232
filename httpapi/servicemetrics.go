package httpapi

import (
	"cmp"
	"errors"
	"net/http"
	"strings"
	"unicode/utf8"

	"lictor/httpapi/servicemetrics"
	"lictor/internal/acl"
)

// maxMetricsName limits the names in a Prometheus query, which repeats them many times.
const maxMetricsName = 256

// serviceMetrics handles GET /v1/internal/ui/service-metrics/NAME.
func (h summaryHandler) serviceMetrics(w http.ResponseWriter, r *http.Request) (any, error) {
	if h.ServiceMetrics == nil {
		return nil, &statusError{http.StatusNotFound, "Service metrics are disabled. To enable them, set ui_config.service_metrics = true."}
	}
	service, datacenter := strings.TrimPrefix(r.URL.Path, "/v1/internal/ui/service-metrics/"), cmp.Or(parameters(r).Get("dc"), h.Datacenter)
	for _, name := range []string{service, datacenter} {
		if name == "" || len(name) > maxMetricsName || !utf8.ValidString(name) {
			return nil, badRequest("Missing or invalid service or datacenter name")
		}
	}
	resolve := aclHandler(h).datacenterAuthorizer
	if !h.ACLs {
		resolve = h.authorizer // another datacenter would refuse to resolve a token
	}
	az, err := resolve(r)
	if err != nil {
		return nil, err
	}
	if err := acl.Require(az, acl.Service, service, acl.Read); err != nil {
		return nil, err
	}
	report, err := h.ServiceMetrics.Read(r.Context(), service, datacenter)
	if errors.Is(err, servicemetrics.ErrTimeout) || errors.Is(err, servicemetrics.ErrBusy) {
		return nil, &statusError{http.StatusGatewayTimeout, err.Error()}
	} else if err != nil {
		return nil, &statusError{http.StatusBadGateway, err.Error()}
	}
	total := len(report.Upstreams) + len(report.Downstreams)
	report.Upstreams, report.Downstreams = readableEdges(az, report.Upstreams), readableEdges(az, report.Downstreams)
	if len(report.Upstreams)+len(report.Downstreams) < total {
		markFiltered(w, r)
	}
	return report, nil
}

// readableEdges returns a copy of the edges whose other service az may read.
func readableEdges(az acl.Authorizer, edges []servicemetrics.Edge) []servicemetrics.Edge {
	readable := []servicemetrics.Edge{}
	for _, e := range edges {
		access := acl.Read
		if e.Peer != "" {
			access = acl.ReadImported
		}
		if az.Allow(acl.Service, e.Name, access) {
			readable = append(readable, e)
		}
	}
	return readable
}
