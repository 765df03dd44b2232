package config

import (
	"strings"
	"time"
)

// Federate configures WAN federation.
type Federate struct {
	Primary          string        `config:"primary_datacenter" debug:"PrimaryDatacenter"`              // authoritative datacenter for ACLs and config entries; defaults to this one
	Gateways         []string      `config:"primary_gateways" debug:"PrimaryGateways"`                  // mesh gateways of the primary datacenter
	GatewaysInterval time.Duration `config:"primary_gateways_interval" debug:"PrimaryGatewaysInterval"` // interval between attempts to reach the primary gateways
	RetryJoin        []string      `config:"retry_join_wan" debug:"RetryJoinWAN"`                       // WAN servers to join at startup and after outages
	RetryInterval    time.Duration `config:"retry_interval_wan" debug:"RetryJoinIntervalWAN"`           // interval between join attempts; the first retries are faster
	RetryMax         int           `config:"retry_max_wan" debug:"RetryJoinMaxAttemptsWAN"`             // startup join attempts before the agent exits; 0 means unlimited
	ReconnectTimeout time.Duration `config:"reconnect_timeout_wan" debug:"ReconnectTimeoutWAN"`         // time before a failed WAN member is reaped

	StateSyncInterval time.Duration `config:"federation_state_anti_entropy_sync_interval" debug:"FederationStateAntiEntropySyncInterval"` // minimum interval between federation state syncs
}

func defaultFederate() Federate {
	return Federate{GatewaysInterval: 30 * time.Second, RetryInterval: 30 * time.Second, ReconnectTimeout: 72 * time.Hour}
}

func (f *Federate) check(r *report, c *Config) {
	f.Primary = strings.ToLower(f.Primary)
	if f.Primary == "" {
		f.Primary = c.Node.Datacenter
	}
	r.matches("primary_datacenter", f.Primary, `^[a-z0-9_-]{1,64}$`, "1 to 64 letters, digits, dashes and underscores")
	if len(f.RetryJoin) > 0 && !c.Server.Server {
		r.warnKey("retry_join_wan", "is ignored on a client: only servers join the WAN pool")
		f.RetryJoin = nil
	}
	if len(f.RetryJoin) > 0 && c.Server.Server && c.Network.Ports.SerfWAN < 0 {
		r.reject("retry_join_wan", "needs ports.serf_wan, which is disabled")
	}
	checkReconnect(r, "reconnect_timeout_wan", f.ReconnectTimeout)
	f.RetryJoin = joinAddresses(r, "retry_join_wan", f.RetryJoin)
	if f.Primary != c.Node.Datacenter && c.ACL.Enabled && !c.ACL.TokenReplication && c.Auto.Config.Authorization.Enabled {
		r.reject("auto_config.authorization.enabled", "needs acl.enable_token_replication in a secondary datacenter")
	}
}
