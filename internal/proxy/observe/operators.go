package observe

import (
	"cmp"
	"net"
	"net/http"
	"strconv"
	"strings"

	"lictor/internal/foundation/telemetry"
)

// A value is one fact about a request in an access log line.
type value struct {
	text     func(*Request) string // returns "" if the fact is absent
	number   bool
	maxBytes int // 0 means maxValueBytes
}

func textValue(text func(*Request) string) value { return value{text: text} }

func numberValue(number func(*Request) int64) value {
	return value{text: func(r *Request) string { return strconv.FormatInt(number(r), 10) }, number: true}
}

// defaultFormat has the fields of Envoy's default format (internal/mesh/xds/accesslog) that apply, and the labels of the metrics.
// It omits the query string, which can hold credentials.
func defaultFormat() format {
	fields := []struct {
		name  string
		value value
	}{
		{"start_time", operatorValue("START_TIME", "")},
		{"direction", textValue(func(r *Request) string { return direction(r.Inbound) })},
		{"source", textValue(func(r *Request) string { return r.Source })},
		{"upstream", textValue(func(r *Request) string { return r.Upstream })},
		{"method", operatorValue("REQ", ":METHOD")},
		{"authority", operatorValue("REQ", ":AUTHORITY")},
		{"path", operatorValue("REQ_WITHOUT_QUERY", ":PATH")},
		{"protocol", operatorValue("PROTOCOL", "")},
		{"response_code", operatorValue("RESPONSE_CODE", "")},
		{"response_code_details", operatorValue("RESPONSE_CODE_DETAILS", "")},
		{"response_flags", operatorValue("RESPONSE_FLAGS", "")},
		{"grpc_status", operatorValue("GRPC_STATUS_NUMBER", "")},
		{"duration", operatorValue("DURATION", "")},
		{"attempts", operatorValue("UPSTREAM_REQUEST_ATTEMPT_COUNT", "")},
		{"bytes_received", operatorValue("BYTES_RECEIVED", "")},
		{"bytes_sent", operatorValue("BYTES_SENT", "")},
		{"downstream_remote_address", operatorValue("DOWNSTREAM_REMOTE_ADDRESS", "")},
		{"upstream_cluster", operatorValue("UPSTREAM_CLUSTER", "")},
		{"upstream_host", operatorValue("UPSTREAM_HOST", "")},
		{"request_id", operatorValue("REQ", "X-REQUEST-ID")},
		{"user_agent", operatorValue("REQ", "USER-AGENT")},
		{"x_forwarded_for", operatorValue("REQ", "X-FORWARDED-FOR")},
	}
	f := format{{literal: "{"}}
	for i, field := range fields {
		f = append(f, part{literal: memberPrefix(i, field.name), value: field.value, json: true})
	}
	return append(f, part{literal: "}"})
}

// operatorValue returns the value of Envoy's operator %name(argument)%, or the zero value if it is not supported.
func operatorValue(name, argument string) value {
	if argument != "" {
		return headerOperator(name, argument)
	}
	switch name {
	case "START_TIME":
		return textValue(func(r *Request) string { return r.Start.UTC().Format("2006-01-02T15:04:05.000Z") })
	case "PROTOCOL":
		return textValue(protocol)
	case "RESPONSE_CODE":
		return numberValue(func(r *Request) int64 { return int64(r.Status) })
	case "RESPONSE_CODE_DETAILS":
		return textValue(func(r *Request) string { return cmp.Or(r.Failure, "via_upstream") })
	case "RESPONSE_FLAGS":
		return textValue(responseFlags)
	case "GRPC_STATUS_NUMBER":
		return value{text: grpcStatusNumber, number: true}
	case "DURATION":
		return numberValue(func(r *Request) int64 { return r.Duration.Milliseconds() })
	case "UPSTREAM_REQUEST_ATTEMPT_COUNT":
		return numberValue(func(r *Request) int64 { return int64(r.Attempts) })
	case "BYTES_RECEIVED":
		return numberValue(func(r *Request) int64 { return r.BytesReceived })
	case "BYTES_SENT":
		return numberValue(func(r *Request) int64 { return r.BytesSent })
	case "DOWNSTREAM_REMOTE_ADDRESS":
		return textValue(func(r *Request) string { return r.Client })
	case "DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT":
		return textValue(clientHost)
	case "UPSTREAM_CLUSTER":
		return textValue(upstreamCluster)
	case "UPSTREAM_HOST":
		return textValue(func(r *Request) string { return r.Instance })
	}
	return value{}
}

// headerOperator takes a header name, or two that are separated by "?", of which the second is the fallback.
func headerOperator(name, argument string) value {
	var lookup func(r *Request, key string) string
	switch name {
	case "REQ":
		lookup = requestHeader
	case "REQ_WITHOUT_QUERY":
		lookup = func(r *Request, key string) string {
			path, _, _ := strings.Cut(requestHeader(r, key), "?")
			return path
		}
	case "RESP":
		lookup = func(r *Request, key string) string { return strings.Join(r.ResponseHeader[key], ",") }
	default:
		return value{}
	}
	first, second, _ := strings.Cut(strings.ToLower(argument), "?")
	first, second = http.CanonicalHeaderKey(first), http.CanonicalHeaderKey(second) // pseudo-headers stay in lower case
	return textValue(func(r *Request) string { return cmp.Or(lookup(r, first), lookup(r, second)) })
}

func requestHeader(r *Request, key string) string {
	switch key {
	case ":method":
		return r.Method
	case ":authority", "Host":
		return r.Host
	case ":path":
		return withoutAuthority(r.Target)
	}
	return strings.Join(r.RequestHeader[key], ",")
}

// withoutAuthority reduces a target such as http://user:password@host/path?query to its path and query.
func withoutAuthority(target string) string {
	if strings.HasPrefix(target, "/") || target == "*" {
		return target
	}
	_, rest, _ := strings.Cut(target, "://")
	if i := strings.IndexAny(rest, "/?"); i >= 0 {
		return rest[i:]
	}
	return ""
}

// protocol returns Envoy's name of the HTTP version.
func protocol(r *Request) string {
	if r.Protocol == "HTTP/2.0" {
		return "HTTP/2"
	}
	return r.Protocol
}

// responseFlags returns Envoy's abbreviation of the failure. A denial has none.
func responseFlags(r *Request) string {
	switch r.Failure {
	case "bad_request":
		return "DPE"
	case "no_instance":
		return "UH"
	case "connect_failure":
		return "UF"
	case "overflow":
		return "UO"
	case "timeout":
		return "UT"
	case "reset":
		return "UC"
	case "client_closed":
		return "DC"
	}
	return "-"
}

func grpcStatusNumber(r *Request) string {
	status := boundGRPCStatus(r.GRPCStatus)
	if status == telemetry.Overflow {
		return ""
	}
	return status
}

func clientHost(r *Request) string {
	host, _, err := net.SplitHostPort(r.Client)
	if err != nil { // a Unix socket
		return r.Client
	}
	return host
}

// upstreamCluster returns the start of the name that the target's cluster has in Envoy: [subset.]service.default.datacenter.
func upstreamCluster(r *Request) string {
	switch {
	case r.Inbound:
		return "local_app"
	case r.Service == "":
		return ""
	}
	return strings.Trim(r.Subset+"."+r.Service+".default."+r.Datacenter, ".")
}
