package config

import (
	"reflect"
	"slices"
	"strings"
)

// Templates often render an unset variable as "", 0 or -1. For the keys below, such a value is replaced with a warning.
// A key whose fallback could open access, such as acl.default_policy, must not be listed.
const (
	// An empty, zero or negative value selects the default.
	defaultUnlessPositive = `ae_interval consul.health_interval consul.update_period default_query_time dns_config.recursor_strategy domain
		gossip_lan.gossip_interval gossip_lan.probe_interval gossip_lan.probe_timeout gossip_lan.retransmit_mult
		gossip_lan.suspicion_mult gossip_wan.gossip_interval gossip_wan.probe_interval gossip_wan.probe_timeout
		gossip_wan.retransmit_mult gossip_wan.suspicion_mult limits.request_limits.mode limits.rpc_client_timeout
		log_level log_rotate_duration max_query_time performance.raft_multiplier primary_gateways_interval protocol
		raft_logstore.backend raft_snapshot_interval reconnect_timeout reconnect_timeout_wan retry_interval
		retry_interval_wan syslog_facility`

	// A negative value selects the default.
	defaultIfNegative = `autopilot.last_contact_threshold autopilot.server_stabilization_time dns_config.recursor_timeout
		gossip_lan.gossip_nodes gossip_wan.gossip_nodes limits.https_handshake_timeout limits.rpc_handshake_timeout
		limits.rpc_max_burst performance.grpc_keepalive_interval performance.grpc_keepalive_timeout
		raft_logstore.verification.interval raft_snapshot_threshold raft_trailing_logs session_ttl_min
		xds.update_max_per_second`

	// A negative value means the same as zero: no limit, no caching or no delay.
	zeroIfNegative = `acl.policy_ttl acl.role_ttl acl.token_ttl advertise_reconnect_timeout check_update_interval
		connect.test_ca_leaf_root_change_spread discovery_max_stale dns_config.cache_max_age dns_config.max_stale
		dns_config.node_ttl http_config.max_header_bytes limits.grpc_max_conns_per_client limits.http_max_conns_per_client
		limits.rpc_max_conns_per_client log_rotate_bytes performance.leave_drain_time performance.rpc_hold_timeout
		retry_max retry_max_wan telemetry.prometheus_retention_time`
)

// applyFallbacks replaces placeholder values. It runs before validation.
func (c *Config) applyFallbacks(r *report) {
	defaults := defaultValues(c.Node.DevMode)
	walk(reflect.ValueOf(c).Elem(), "", func(key string, _ reflect.StructField, v reflect.Value) {
		negative := v.CanInt() && v.Int() < 0 || v.CanFloat() && v.Float() < 0
		if !r.isSet(key) || !negative && !v.IsZero() {
			return
		}
		in := func(keys string) bool { return slices.Contains(strings.Fields(keys), key) }
		given := v.Interface()
		switch {
		case in(defaultUnlessPositive), negative && in(defaultIfNegative):
			v.Set(reflect.ValueOf(defaults[key]))
		case negative && in(zeroIfNegative):
			v.SetZero()
		default:
			return
		}
		if given == "" {
			given = "empty"
		}
		r.warnKey(key, "is %v: using %v", given, v.Interface())
	})
}

// defaultValues returns the default of every key, by dotted key.
func defaultValues(dev bool) map[string]any {
	defaults := Default()
	if dev {
		defaults.applyDevDefaults()
	}
	values := map[string]any{}
	walk(reflect.ValueOf(defaults).Elem(), "", func(key string, _ reflect.StructField, v reflect.Value) {
		values[key] = v.Interface()
	})
	return values
}

// clampNegative replaces a negative value with zero and warns.
func clampNegative[T ~int | ~int64](r *report, key string, v *T) {
	if *v < 0 {
		r.warnKey(key, "is %v: using 0", *v)
		*v = 0
	}
}
