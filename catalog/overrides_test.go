package catalog

import (
	"strings"
	"testing"
)

func TestOnlyPlainTelemetryIsNoOverride(t *testing.T) {
	const (
		tracing, sinks, clusters = "envoy_tracing_json", "envoy_extra_stats_sinks_json", "envoy_extra_static_clusters_json"
		zipkin                   = `"@type": "TYPES.config.trace.v3.ZipkinConfig"`
		listenerTracing          = `"@type": "TYPES.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager.Tracing"`
		protocolOptions          = `"@type": "TYPES.extensions.upstreams.http.v3.HttpProtocolOptions"`
	)
	for _, c := range []struct {
		key, value string
		plain      bool
	}{
		{tracing, `{"http": {"typedConfig": {` + zipkin + `, "collector_endpoint": "/path/to/file"}}}`, true},
		{"EnvoyTracingJSON", `{"http": {"typed_config": {"@type": "TYPES.config.trace.v3.DatadogConfig"}}}`, true},
		{"envoy_listener_tracing_json", `{` + listenerTracing + `, "provider": {"typed_config": {"@type": "TYPES.config.trace.v3.OpenTelemetryConfig"}}}`, true},
		{sinks, `{"typed_config": {"@type": "TYPES.config.metrics.v3.StatsdSink"}}, {"typed_config": {"@type": "TYPES.config.metrics.v3.DogStatsdSink"}}`, true},
		{"envoy_stats_config_json", `{"stats_tags": [{"tag_name": "zone", "fixed_value": "a"}]}`, true},
		{clusters, `{"name": "traces", "typed_extension_protocol_options": {"http": {` + protocolOptions + `}}}`, true},

		{sinks, `{"typed_config": {"@type": "TYPES.extensions.stat_sinks.wasm.v3.Wasm"}}`, false},
		{sinks, `{"typed_config": {"\u0040type" : "TYPES.extensions.stat_sinks.wasm.v3.Wasm"}}`, false},
		{sinks, `{"typed_config": {"@type": "TYPES.extensions.stat_sinks.wasm.v3.Wasm", ` + zipkin + `}}`, false},
		{sinks, `{"typed_config": {"@type": "type.googleapis.com/xds.type.v3.TypedStruct"}}`, false},
		{sinks, `{}], "static_resources": [{}`, false},
		{sinks, `{typed_config: {}}`, false},
		{"envoy_listener_tracing_json", `{"custom_tags": [{"environment": {"name": "SECRET"}}]}`, false},
		{"envoy_listener_tracing_json", `{"custom_tags": [{"value": "%ENVIRONMENT(SECRET)%"}]}`, false},
		{tracing, `{"grpc_service": {"googleGrpc": {}}}`, false},
		{clusters, `{"address": {"pipe": {"path": "/run/a.sock"}}}`, false},
		{clusters, `{"a": {"filename": "/etc/key"}}`, false},
		{clusters, `{"http_filters": [{"config_discovery": {}}]}`, false},
		{"envoy_public_listener_json", `{}`, false},
		{"envoy_bootstrap_json_tpl", `{}`, false},
	} {
		p := &Proxy{Config: map[string]any{c.key: strings.ReplaceAll(c.value, "TYPES", "type.googleapis.com/envoy")}}
		if got := len(p.Overrides()) == 0; got != c.plain {
			t.Errorf("%s = %s: plain is %v, want %v", c.key, c.value, got, c.plain)
		}
	}
}

func TestWithoutOverrides(t *testing.T) {
	config := map[string]any{"envoy_cluster_json": "{}", "protocol": "http"}
	i := &Instance{}
	i.Proxy.Config, i.Proxy.Upstreams = config, []Upstream{{Config: config}}
	i.Proxy.EnvoyExtensions = []EnvoyExtension{{Name: "builtin/lua"}}
	bare := i.WithoutOverrides()
	if len(bare.Proxy.Overrides()) > 0 || len(bare.Proxy.Config) != 1 || len(bare.Proxy.Upstreams[0].Config) != 1 {
		t.Errorf("got %+v", bare.Proxy)
	}
	if len(i.Proxy.Overrides()) != 3 {
		t.Errorf("the original has changed: %+v", i.Proxy)
	}
}
