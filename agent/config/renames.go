package config

import (
	"fmt"
	"slices"
	"strings"
)

// A rename maps a deprecated or alternative key to its current name.
type rename struct {
	from, to   string
	deprecated bool // using it causes a warning
}

// renames lists the deprecated and alternative keys.
func renames() []rename {
	return []rename{
		{"service", "services", false},
		{"check", "checks", false},
		{"raft_boltdb.NoFreelistSync", "raft_logstore.boltdb.no_freelist_sync", true},
		{"consul.coordinate.update_batch_size", "consul.update_batch_size", false},
		{"consul.coordinate.update_max_batches", "consul.update_max_batches", false},
		{"consul.coordinate.update_period", "consul.update_period", false},
		{"consul.raft.election_timeout", "consul.election_timeout", false},
		{"consul.raft.heartbeat_timeout", "consul.heartbeat_timeout", false},
		{"consul.raft.leader_lease_timeout", "consul.leader_lease_timeout", false},
		{"consul.server.health_interval", "consul.health_interval", false},

		{"acl_agent_master_token", "acl.tokens.agent_recovery", true},
		{"acl_agent_token", "acl.tokens.agent", true},
		{"acl_datacenter", "primary_datacenter", true},
		{"acl_default_policy", "acl.default_policy", true},
		{"acl_down_policy", "acl.down_policy", true},
		{"acl_enable_key_list_policy", "acl.enable_key_list_policy", true},
		{"acl_master_token", "acl.tokens.initial_management", true},
		{"acl_replication_token", "acl.tokens.replication", true},
		{"acl_token", "acl.tokens.default", true},
		{"acl_ttl", "acl.token_ttl", true},
		{"enable_acl_replication", "acl.enable_token_replication", true},
		{"acl.tokens.master", "acl.tokens.initial_management", true},
		{"acl.tokens.agent_master", "acl.tokens.agent_recovery", true},

		{"ca_file", "tls.defaults.ca_file", true},
		{"ca_path", "tls.defaults.ca_path", true},
		{"cert_file", "tls.defaults.cert_file", true},
		{"key_file", "tls.defaults.key_file", true},
		{"tls_cipher_suites", "tls.defaults.tls_cipher_suites", true},
		{"tls_min_version", "tls.defaults.tls_min_version", true},
		{"verify_incoming", "tls.defaults.verify_incoming", true},
		{"verify_incoming_https", "tls.https.verify_incoming", true},
		{"verify_incoming_rpc", "tls.internal_rpc.verify_incoming", true},
		{"verify_outgoing", "tls.defaults.verify_outgoing", true},
		{"verify_server_hostname", "tls.internal_rpc.verify_server_hostname", true},

		{"start_join", "retry_join", true},
		{"start_join_wan", "retry_join_wan", true},
		{"recursor", "recursors", true},
		{"serf_lan_bind", "serf_lan", true},
		{"serf_wan_bind", "serf_wan", true},
		{"non_voting_server", "read_replica", true},
		{"http_api_response_headers", "http_config.response_headers", true},
		{"statsd_addr", "telemetry.statsd_address", true},
		{"statsite_addr", "telemetry.statsite_address", true},
		{"statsite_prefix", "telemetry.metrics_prefix", true},
		{"dogstatsd_addr", "telemetry.dogstatsd_addr", true},
		{"dogstatsd_tags", "telemetry.dogstatsd_tags", true},
		{"telemetry.statsite_prefix", "telemetry.metrics_prefix", true},
		{"ui", "ui_config.enabled", true},
		{"ui_dir", "ui_config.dir", true},
		{"ui_content_path", "ui_config.content_path", true},
	}
}

// impliedKeys maps deprecated keys to the keys that they also enable, unless those are set explicitly.
func impliedKeys() map[string]string {
	return map[string]string{"acl_datacenter": "acl.enabled", "acl_replication_token": "acl.enable_token_replication"}
}

// obsoleteKeys lists the keys that have no effect in Consul 1.21 either.
func obsoleteKeys() []string {
	return []string{"acl_enforce_version_8", "tls_prefer_server_cipher_suites", "telemetry.disable_compat_1.9", "tls.defaults.tls_prefer_server_cipher_suites"}
}

// removedKeys lists obsolete keys and those for HCP and Circonus, which are unsupported. They are accepted with a warning.
func removedKeys() []string {
	names := append(obsoleteKeys(), "cloud")
	for _, circonus := range []string{
		"api_app", "api_token", "api_url", "broker_id", "broker_select_tag", "check_display_name", "check_force_metric_activation", "check_id",
		"check_instance_id", "check_search_tag", "check_tags", "submission_interval", "submission_url",
	} {
		names = append(names, "telemetry.circonus_"+circonus)
	}
	return names
}

// A deprecation is the warning about a deprecated key.
type deprecation struct {
	text     string
	harmless bool // no feature is lost if the key stays
}

// extractDeprecated removes deprecated and alternative keys from root and returns them under their current names, with deprecation
// warnings.
func extractDeprecated(root *value) (renamed *value, warnings []deprecation) {
	renamed = &value{kind: objectKind, line: root.line}
	for _, name := range removedKeys() {
		if len(root.extract(name)) > 0 {
			warnings = append(warnings, deprecation{fmt.Sprintf("'%s' is deprecated and has no effect: remove it", name), slices.Contains(obsoleteKeys(), name)})
		}
	}
	for i, f := range root.fields { // definitions stay in file order, because the last one with an ID wins
		if name := strings.ToLower(f.name); name == "service" || name == "check" {
			root.fields[i].name = name + "s"
			f.value.writtenKey = name
		}
	}
	for _, row := range renames() {
		found := root.extract(row.from)
		for _, f := range found {
			f.value.wrap(row.to)
			f.value.writtenKey = row.from
			renamed.fields = append(renamed.fields, nest(row.to, f.value))
			if key, ok := impliedKeys()[row.from]; ok && f.value.kind != nullKind {
				renamed.fields = append(renamed.fields, nest(key, &value{kind: boolKind, line: f.line, flag: true}))
			}
		}
		if len(found) > 0 && row.deprecated {
			warnings = append(warnings, deprecation{fmt.Sprintf("'%s' is deprecated: use '%s' instead", row.from, row.to), true})
		}
	}
	return renamed, warnings
}

// wrap converts a single value to a list if the new key takes a list.
func (v *value) wrap(to string) {
	if to == "recursors" && v.kind == stringKind {
		inner := *v
		*v = value{kind: listKind, line: v.line, list: []*value{&inner}}
	}
}
