package config

import (
	"reflect"
	"slices"
	"strings"
)

// reloadable lists the keys that a reload applies. Each name includes all keys below it.
func reloadable() []string {
	return []string{
		"acl.tokens",
		"audit",
		"checks",
		"config_entries",
		"discard_check_output",
		"dns_config",
		"enable_debug",
		"encryption_at_rest",
		"enrollment.server_addresses",
		"enrollment.token_file",
		"http_config.allow_write_http_from",
		"http_config.block_endpoints",
		"kv_replication",
		"limits.grpc_max_conns_per_client",
		"limits.http_max_conns_per_client",
		"limits.request_limits",
		"limits.rpc_max_burst",
		"limits.rpc_max_conns_per_client",
		"limits.rpc_rate",
		"locality",
		"log_level",
		"node_meta",
		"raft_snapshot_interval",
		"raft_snapshot_threshold",
		"raft_trailing_logs",
		"recursors",
		"reporting",
		"services",
		"snapshot_agent",
		"telemetry.filter_default",
		"telemetry.prefix_filter",
		"tls",
		"watches",
	}
}

// Diff returns the non-reloadable keys that differ between two configurations, in schema order.
func Diff(old, new *Config) (notReloadable []string) {
	before := map[string]any{}
	walk(reflect.ValueOf(old).Elem(), "", func(key string, _ reflect.StructField, v reflect.Value) {
		before[key] = v.Interface()
	})
	walk(reflect.ValueOf(new).Elem(), "", func(key string, _ reflect.StructField, v reflect.Value) {
		if !covers(reloadable(), key) && !reflect.DeepEqual(before[key], v.Interface()) {
			notReloadable = append(notReloadable, key)
		}
	})
	return notReloadable
}

// Reloaded returns a copy of c with the reloadable keys taken from next.
func (c *Config) Reloaded(next *Config) *Config {
	values := map[string]reflect.Value{}
	walk(reflect.ValueOf(next).Elem(), "", func(key string, _ reflect.StructField, v reflect.Value) { values[key] = v })
	out := *c
	walk(reflect.ValueOf(&out).Elem(), "", func(key string, _ reflect.StructField, v reflect.Value) {
		if covers(reloadable(), key) {
			v.Set(values[key])
		}
	})
	out.Telemetry.Allowed, out.Telemetry.Blocked = next.Telemetry.Allowed, next.Telemetry.Blocked
	out.Raft.Explicit = next.Raft.Explicit
	return &out
}

// covers reports whether names contains key or one of its parents.
func covers(names []string, key string) bool {
	return slices.ContainsFunc(names, func(name string) bool {
		return key == name || strings.HasPrefix(key, name+".")
	})
}
