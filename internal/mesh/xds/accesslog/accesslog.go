// Package accesslog translates a proxy's AccessLogs setting into Envoy access loggers.
package accesslog

import (
	"cmp"
	"fmt"
	"strings"

	accesslogv3 "github.com/envoyproxy/go-control-plane/envoy/config/accesslog/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	filev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/access_loggers/file/v3"
	streamv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/access_loggers/stream/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/structpb"

	"lictor/catalog"
)

// Filter returns the loggers of a TCP proxy, an HTTP connection manager or the admin interface. There are none if
// config is nil or disabled.
func Filter(config *catalog.AccessLogs) ([]*accesslogv3.AccessLog, error) {
	return loggers(config, "Consul Listener Filter Log", nil)
}

// Listener returns the loggers of a listener, which record only connections that match no filter chain.
func Listener(config *catalog.AccessLogs) ([]*accesslogv3.AccessLog, error) {
	if config != nil && config.DisableListenerLogs {
		return nil, nil
	}
	return loggers(config, "Consul Listener Log", &accesslogv3.AccessLogFilter{FilterSpecifier: &accesslogv3.AccessLogFilter_ResponseFlagFilter{
		ResponseFlagFilter: &accesslogv3.ResponseFlagFilter{Flags: []string{"NR"}},
	}})
}

func loggers(config *catalog.AccessLogs, name string, filter *accesslogv3.AccessLogFilter) ([]*accesslogv3.AccessLog, error) {
	if config == nil || !config.Enabled {
		return nil, nil
	}
	format, err := logFormat(config)
	if err != nil {
		return nil, err
	}
	var sink proto.Message
	switch config.Type {
	case "", "stdout":
		sink = &streamv3.StdoutAccessLog{AccessLogFormat: &streamv3.StdoutAccessLog_LogFormat{LogFormat: format}}
	case "stderr":
		sink = &streamv3.StderrAccessLog{AccessLogFormat: &streamv3.StderrAccessLog_LogFormat{LogFormat: format}}
	case "file":
		sink = &filev3.FileAccessLog{Path: config.Path, AccessLogFormat: &filev3.FileAccessLog_LogFormat{LogFormat: format}}
	default:
		return nil, fmt.Errorf("invalid access log type %q", config.Type)
	}
	packed := new(anypb.Any)
	if err := anypb.MarshalFrom(packed, sink, proto.MarshalOptions{Deterministic: true}); err != nil {
		return nil, fmt.Errorf("encode access log: %w", err)
	}
	return []*accesslogv3.AccessLog{{Name: name, Filter: filter, ConfigType: &accesslogv3.AccessLog_TypedConfig{TypedConfig: packed}}}, nil
}

func logFormat(config *catalog.AccessLogs) (*corev3.SubstitutionFormatString, error) {
	if config.TextFormat != "" {
		line := strings.TrimSuffix(config.TextFormat, "\n") + "\n"
		return &corev3.SubstitutionFormatString{Format: &corev3.SubstitutionFormatString_TextFormatSource{
			TextFormatSource: &corev3.DataSource{Specifier: &corev3.DataSource_InlineString{InlineString: line}},
		}}, nil
	}
	fields := new(structpb.Struct)
	if err := fields.UnmarshalJSON([]byte(cmp.Or(config.JSONFormat, defaultFormat))); err != nil {
		return nil, fmt.Errorf("access log JSONFormat is not a JSON object: %w", err)
	}
	return &corev3.SubstitutionFormatString{Format: &corev3.SubstitutionFormatString_JsonFormat{JsonFormat: fields}}, nil
}

const defaultFormat = `{
	"authority": "%REQ(:AUTHORITY)%",
	"bytes_received": "%BYTES_RECEIVED%",
	"bytes_sent": "%BYTES_SENT%",
	"connection_termination_details": "%CONNECTION_TERMINATION_DETAILS%",
	"downstream_local_address": "%DOWNSTREAM_LOCAL_ADDRESS%",
	"downstream_remote_address": "%DOWNSTREAM_REMOTE_ADDRESS%",
	"duration": "%DURATION%",
	"method": "%REQ(:METHOD)%",
	"path": "%REQ(X-ENVOY-ORIGINAL-PATH?:PATH)%",
	"protocol": "%PROTOCOL%",
	"request_id": "%REQ(X-REQUEST-ID)%",
	"requested_server_name": "%REQUESTED_SERVER_NAME%",
	"response_code": "%RESPONSE_CODE%",
	"response_code_details": "%RESPONSE_CODE_DETAILS%",
	"response_flags": "%RESPONSE_FLAGS%",
	"route_name": "%ROUTE_NAME%",
	"start_time": "%START_TIME%",
	"upstream_cluster": "%UPSTREAM_CLUSTER%",
	"upstream_host": "%UPSTREAM_HOST%",
	"upstream_local_address": "%UPSTREAM_LOCAL_ADDRESS%",
	"upstream_service_time": "%RESP(X-ENVOY-UPSTREAM-SERVICE-TIME)%",
	"upstream_transport_failure_reason": "%UPSTREAM_TRANSPORT_FAILURE_REASON%",
	"user_agent": "%REQ(USER-AGENT)%",
	"x_forwarded_for": "%REQ(X-FORWARDED-FOR)%"
}`
