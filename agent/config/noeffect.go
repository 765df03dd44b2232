package config

import (
	"reflect"
	"strings"
)

// A NoEffect is a key that is accepted but has no effect.
type NoEffect struct {
	Key     string // dotted key; includes all keys below it
	Feature string // the unsupported feature that it configures
}

// noEffectKeys lists the keys that have no effect. Delete a row when its feature is implemented.
func noEffectKeys() []NoEffect {
	return []NoEffect{
		{"acl.tokens.managed_service_provider", "managed clusters"},
		{"auto_config.authorization.static.allow_reuse", "single-use tokens"},
		{"cache", "agent cache"},
		{"connect.ca_provider", "external CA providers"},
		{"connect.default_deregister_critical_service_after", "default deregistration of critical proxies"},
		{"connect.enable_mesh_gateway_wan_federation", "WAN federation through mesh gateways"},
		{"dns_config.cache_max_age", "agent cache"},
		{"dns_config.use_cache", "agent cache"},
		{"experiments", "experiments"},
		{"federation_state_anti_entropy_sync_interval", "WAN federation through mesh gateways"},
		{"http_config.use_cache", "agent cache"},
		{"partition", "admin partitions"},
		{"peering.test_allow_peer_registrations", "registration on behalf of a peer"},
		{"performance.enable_xds_load_balancing", "xDS load balancing"},
		{"primary_gateways", "WAN federation through mesh gateways"},
		{"primary_gateways_interval", "WAN federation through mesh gateways"},
		{"raft_logstore.verification", "Raft log verification"},
		{"reporting.snapshot_retention_time", "usage reporting"},
		{"segment", "network segments"},
		{"segments", "network segments"},
		{"server_name", "server certificate names"},
		{"snapshot_agent.azure_blob_storage", "backups to Azure"},
		{"snapshot_agent.google_storage", "backups to Google"},
		{"telemetry.certificate", "certificate telemetry settings"},
		{"telemetry.disable_per_tenancy_usage_metrics", "per-tenancy usage metrics"},
		{"token_dirs", "external CA providers"},
		{"ui_config.metrics_provider", "metrics in the web UI"},
		{"ui_config.metrics_provider_files", "metrics in the web UI"},
		{"ui_config.metrics_provider_options_json", "metrics in the web UI"},
		{"ui_config.metrics_proxy", "metrics in the web UI"},
		{"xds", "xDS update rate limit"},
	}
}

// noEffect returns the keys without effect that a source sets to a non-default value.
func (c *Config) noEffect(origins map[string]Origin, dev bool) []NoEffect {
	defaults := defaultValues(dev)
	changed := map[string]bool{}
	walk(reflect.ValueOf(c).Elem(), "", func(key string, _ reflect.StructField, v reflect.Value) {
		port, closed := v.Interface().(int)
		closed = closed && port < 0 && strings.HasPrefix(key, "ports.")
		if _, set := origins[key]; set && !closed && !reflect.DeepEqual(defaults[key], v.Interface()) {
			changed[key] = true
		}
	})
	var found []NoEffect
	for _, row := range noEffectKeys() {
		for key := range changed {
			if key == row.Key || strings.HasPrefix(key, row.Key+".") {
				found = append(found, row)
				break
			}
		}
	}
	return found
}
