package servicemetrics

import (
	"cmp"
	"fmt"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"
)

const (
	rateWindow    = "2m"
	historyLength = 15 * time.Minute
	historyStep   = 30 * time.Second
)

// A query joins many terms with "or". Each term measures one figure of one side.
const (
	sideService    = "service"
	sideUpstream   = "upstream"
	sideDownstream = "downstream"

	figureResponses   = "responses"
	figureConnections = "connections"
	figureP50         = "0.5"
	figureP99         = "0.99"
)

// proxyMetrics names the metrics of one kind of proxy.
type proxyMetrics struct {
	name                            string
	responses, latency, connections string
	statusLabel                     string // of responses; its first digit is the status class
	edgeLabels                      string
}

var (
	envoy = proxyMetrics{
		name: "envoy", responses: "envoy_http_downstream_rq_xx", latency: "envoy_http_downstream_rq_time_bucket", connections: "envoy_tcp_downstream_cx_total",
		statusLabel: "envoy_response_code_class",
		edgeLabels:  "consul_source_service,consul_source_datacenter,consul_upstream_service,consul_upstream_datacenter,consul_upstream_peer",
	}
	builtIn = proxyMetrics{
		name: "built-in", responses: "consul_mesh_proxy_requests", latency: "consul_mesh_proxy_request_duration_bucket", connections: "consul_mesh_proxy_tcp_relayed",
		statusLabel: "status",
		edgeLabels:  "source,consul_source_datacenter,upstream,target_datacenter",
	}
)

// A selection is the series of one kind of proxy that measure one side of a service.
type selection struct {
	proxyMetrics
	side, matchers string
	connectionRate string // replaces the rate of the connections metric, if set
}

// A query builds the PromQL for a service, and interprets the results.
type query struct {
	service         endpoint
	agentDatacenter string
}

// selections returns the service's own selections first. Envoy's inbound metrics do not name the caller, so edges use the caller's.
func (q query) selections() []selection {
	// PromQL's strings follow Go's escaping rules, so a quoted name stays text.
	name, dc := strconv.QuoteToASCII(q.service.name), strconv.QuoteToASCII(q.service.datacenter)
	own := "consul_source_service=" + name + ",consul_source_datacenter=" + dc
	// The built-in proxy does not report its datacenter, but the scrape configuration may add it.
	located := "consul_source_datacenter=" + dc
	if q.service.datacenter == q.agentDatacenter {
		located = "consul_source_datacenter=~" + strconv.QuoteToASCII(regexp.QuoteMeta(q.service.datacenter)+"|")
	}
	// Envoy counts the sidecar's TCP health check as a connection, but the check completes no TLS handshake.
	handshakes := fmt.Sprintf(`%s and on (job,instance) %s{%s,envoy_tcp_prefix="public_listener"}`,
		rate("envoy_listener_ssl_handshake", own), envoy.connections, own)
	return []selection{
		{envoy, sideService, own + `,envoy_http_conn_manager_prefix="public_listener"`, handshakes},
		{builtIn, sideService, `direction="inbound",upstream=` + name + "," + located, ""},
		{envoy, sideUpstream, own + `,consul_upstream_service!=""`, ""},
		{builtIn, sideUpstream, `direction="outbound",source=` + name + "," + located, ""},
		{envoy, sideDownstream, "consul_upstream_service=" + name + ",consul_upstream_datacenter=" + dc, ""},
		{builtIn, sideDownstream, `direction="outbound",upstream=` + name, ""}, // otherEnd checks the datacenter
	}
}

// current returns the parameters of the instant query for the service and its edges.
func (q query) current(now time.Time) url.Values {
	var terms []string
	for _, s := range q.selections() {
		terms = append(terms, s.responseTerm(), s.connectionTerm(), s.latencyTerm(figureP50), s.latencyTerm(figureP99))
	}
	return url.Values{"query": {strings.Join(terms, " or ")}, "time": {unixTime(now)}}
}

// history returns the parameters of the range query for the service.
func (q query) history(now time.Time) url.Values {
	var terms []string
	for _, s := range q.selections() {
		if s.side == sideService {
			terms = append(terms, s.responseTerm(), s.connectionTerm())
		}
	}
	return url.Values{
		"query": {strings.Join(terms, " or ")}, "start": {unixTime(now.Add(-historyLength))}, "end": {unixTime(now)}, "step": {historyStep.String()},
	}
}

func (s selection) responseTerm() string {
	return s.mark(figureResponses, s.sum(rate(s.responses, s.matchers), s.statusLabel))
}

func (s selection) connectionTerm() string {
	return s.mark(figureConnections, s.sum(cmp.Or(s.connectionRate, rate(s.connections, s.matchers))))
}

func (s selection) latencyTerm(quantile string) string {
	return s.mark(quantile, "histogram_quantile("+quantile+","+s.sum(rate(s.latency, s.matchers), "le")+")")
}

// sum adds up the instances of the service, or of each edge.
func (s selection) sum(expression string, labels ...string) string {
	if s.side != sideService {
		labels = append(labels, s.edgeLabels)
	}
	return "sum by (" + strings.Join(labels, ",") + ") (" + expression + ")"
}

// mark adds the label "term", so that "or" drops no series and termOf can identify it.
func (s selection) mark(figure, expression string) string {
	return fmt.Sprintf(`label_replace(%s,"term","%s %s %s","","")`, expression, s.side, figure, s.name)
}

func termOf(labels map[string]string) (side, figure string) {
	side, rest, _ := strings.Cut(labels["term"], " ")
	figure, _, _ = strings.Cut(rest, " ")
	return side, figure
}

func rate(metric, matchers string) string {
	return "rate(" + metric + "{" + matchers + "}[" + rateWindow + "])"
}

func unixTime(t time.Time) string { return strconv.FormatInt(t.Unix(), 10) }
