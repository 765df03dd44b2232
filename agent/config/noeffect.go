package config

import "reflect"

// A NoEffect is a key that is accepted but has no effect.
type NoEffect struct {
	Key     string // dotted key; includes all keys below it
	Feature string // the unsupported feature that it configures; "" if the key needs no warning
}

// noEffectKeys lists the keys that have no effect. Delete a row when its feature is implemented.
func noEffectKeys() []NoEffect {
	return []NoEffect{
		{"acl.tokens.managed_service_provider", "managed clusters"},
		{"auto_config.authorization.static.allow_reuse", "single-use tokens"},
		{"cache", "agent cache"},
		{"connect.default_deregister_critical_service_after", "default deregistration of critical proxies"},
		{"connect.enable_dataplane", "servers that refuse consul-dataplane"},
		{"dns_config.cache_max_age", "agent cache"},
		{"dns_config.use_cache", "agent cache"},
		{"experiments", "experiments"},
		{"feature_gates", "feature gates"},
		{"http_config.use_cache", "agent cache"},
		{"limits.http_max_request_body_size", "a configurable limit on HTTP request bodies"},
		{"limits.rpc_max_header_bytes", "a configurable limit on RPC headers"},
		{"partition", "admin partitions"},
		{"peering.mesh_by_default", "new peerings without mesh traffic, which need -mesh=false"},
		{"peering.test_allow_peer_registrations", "registration on behalf of a peer"},
		{"raft_logstore.verification", "Raft log verification"},
		{"reporting.snapshot_retention_time", "usage reporting"},
		{"segment", "network segments"},
		{"segments", "network segments"},
		{"server_name", "server certificate names"},
		{"snapshot_agent.azure_blob_storage", "backups to Azure"},
		{"snapshot_agent.google_storage", "backups to Google"},
		{"telemetry.certificate", "certificate telemetry settings"},
		{"telemetry.disable_per_tenancy_usage_metrics", "per-tenancy usage metrics"},
		{"ui_config.metrics_provider_files", "metrics in the web UI"},
		{"ui_config.metrics_provider_options_json", "metrics in the web UI"},
		{"xds", "xDS update rate limit"},

		// No feature is missing for these keys, so setting them causes no warning.
		{Key: "audit.rpc_enabled"},
		{Key: "build_date"},
		{Key: "check_reap_interval"},
		{Key: "disable_anonymous_signature"},
		{Key: "disable_kv_key_validation"},
		{Key: "disable_update_check"},
		{Key: "dns_config.prefer_namespace"},
		{Key: "license_path"},
		{Key: "license_poll_base_time"},
		{Key: "license_poll_max_time"},
		{Key: "license_update_base_time"},
		{Key: "license_update_max_time"},
		{Key: "ports.proxy_max_port"},
		{Key: "ports.proxy_min_port"},
		{Key: "protocol"},
		{Key: "reporting.boltdb"},
		{Key: "reporting.license"},
		{Key: "reporting.wal"},
		{Key: "revision"},
		{Key: "rpc.enable_streaming"},
		{Key: "segment_limit"},
		{Key: "segment_name_limit"},
		{Key: "snapshot_agent.ca_file"},
		{Key: "snapshot_agent.ca_path"},
		{Key: "snapshot_agent.cert_file"},
		{Key: "snapshot_agent.datacenter"},
		{Key: "snapshot_agent.http_addr"},
		{Key: "snapshot_agent.key_file"},
		{Key: "snapshot_agent.license_path"},
		{Key: "snapshot_agent.log"},
		{Key: "snapshot_agent.login"},
		{Key: "snapshot_agent.snapshot.deregister_after"},
		{Key: "snapshot_agent.snapshot.local_scratch_path"},
		{Key: "snapshot_agent.snapshot.lock_key"},
		{Key: "snapshot_agent.snapshot.stale"},
		{Key: "snapshot_agent.tls_server_name"},
		{Key: "snapshot_agent.token"},
		{Key: "ui_config.metrics_provider"},
		{Key: "ui_config.metrics_proxy.path_allowlist"},
		{Key: "use_streaming_backend"},
		{Key: "version"},
		{Key: "version_metadata"},
		{Key: "version_prerelease"},
	}
}

// noEffect returns the keys of unsupported features that a source sets to a non-default value.
func (c *Config) noEffect(origins map[string]Origin, dev bool) []NoEffect {
	defaults := defaultValues(dev)
	changed := map[string]bool{}
	walk(reflect.ValueOf(c).Elem(), "", func(key string, _ reflect.StructField, v reflect.Value) {
		if _, set := origins[key]; set && !reflect.DeepEqual(defaults[key], v.Interface()) {
			changed[key] = true
		}
	})
	rows := noEffectKeys()
	if !c.UI.ServiceMetrics {
		const feature = "metrics in the web UI, which need ui_config.service_metrics = true"
		rows = append(rows, NoEffect{"ui_config.metrics_provider", feature}, NoEffect{"ui_config.metrics_proxy", feature})
	}
	var found []NoEffect
	for _, row := range rows {
		for key := range changed {
			if row.Feature != "" && covers([]string{row.Key}, key) {
				found = append(found, row)
				break
			}
		}
	}
	return found
}
