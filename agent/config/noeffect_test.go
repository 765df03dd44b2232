package config

import (
	"strings"
	"testing"
)

func TestIgnoredKeysWarn(t *testing.T) {
	for key, text := range map[string]string{
		"connect.enable_dataplane":                    `connect { enable_dataplane = false }`,
		"peering.mesh_by_default":                     `peering { mesh_by_default = false }`,
		"dns_config.use_cache":                        `dns_config { use_cache = true }`,
		"dns_config.cache_max_age":                    `dns_config { cache_max_age = "10s" }`,
		"feature_gates":                               `feature_gates { bootstrap { "localized-dns" = true consul-ai = false } }`,
		"http_config.use_cache":                       `http_config { use_cache = false }`,
		"limits.http_max_request_body_size":           `limits { http_max_request_body_size = 1048576 }`,
		"limits.rpc_max_header_bytes":                 `limits { rpc_max_header_bytes = 1024 }`,
		"reporting.snapshot_retention_time":           `reporting { snapshot_retention_time = "9600h" }`,
		"telemetry.certificate":                       `telemetry { certificate { enabled = true critical_threshold_days = 7 } }`,
		"telemetry.disable_per_tenancy_usage_metrics": `telemetry { disable_per_tenancy_usage_metrics = true }`,
	} {
		if got := mustLoad(t, Options{Dev: true, Fragments: []string{text}}).NoEffect; len(got) != 1 || got[0].Key != key {
			t.Errorf("%s: reported %v", text, got)
		}
	}
}

func TestMetricsProxyNeedsServiceMetrics(t *testing.T) {
	const prometheus = `ui_config { metrics_provider = "prometheus" metrics_proxy { base_url = "http://prometheus:9090" } }`
	got := mustLoad(t, Options{Dev: true, Fragments: []string{prometheus}}).NoEffect
	if len(got) != 2 || got[1].Key != "ui_config.metrics_proxy" || !strings.Contains(got[1].Feature, "ui_config.service_metrics") {
		t.Errorf("without the key: reported %v", got)
	}
	if got := mustLoad(t, Options{Dev: true, Fragments: []string{prometheus, `ui_config { service_metrics = true }`}}).NoEffect; len(got) != 0 {
		t.Errorf("with the key: reported %v", got)
	}
}

// Ignoring a restriction would allow what the operator has ruled out.
func TestCurveRestrictionIsRefused(t *testing.T) {
	for _, block := range []string{"defaults", "grpc", "https", "internal_rpc"} {
		_, err := Load(Options{Dev: true, Fragments: []string{"tls { " + block + ` { tls_ecdh_curves = "X25519" } }`}})
		if err == nil || !strings.Contains(err.Error(), "tls_ecdh_curves") {
			t.Errorf("%s: got %v", block, err)
		}
	}
}
