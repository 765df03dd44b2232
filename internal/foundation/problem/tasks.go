package problem

import (
	"log/slog"
	"time"
)

// The problems of leader tasks and other background loops.
const (
	LeaderSetupFailed      Code = "leader_setup_failed"
	ReplicationFailed      Code = "replication_failed"
	KVReplicationFailed    Code = "kv_replication_failed"
	CAFailed               Code = "ca_failed"
	PeeringFailed          Code = "peering_failed"
	BackupFailed           Code = "backup_failed"
	LeafRenewalFailed      Code = "leaf_renewal_failed"
	ProxyReadFailed        Code = "proxy_read_failed"
	ProxyWaiting           Code = "proxy_waiting"
	ProxyConfigInvalid     Code = "proxy_config_invalid"
	WatchFailed            Code = "watch_failed"
	WatchHandlerFailed     Code = "watch_handler_failed"
	DNSTokenMissing        Code = "dns_token_missing"
	RecursorFailed         Code = "recursor_failed"
	IdentityProviderFailed Code = "identity_provider_failed"
	MetricsSinkFailed      Code = "metrics_sink_failed"
	AuditFailed            Code = "audit_failed"
)

func taskKinds() []Kind {
	outage := []Code{JoinFailed, RPCFailed, NoLeader}
	return []Kind{
		{Code: LeaderSetupFailed, NeedsAction: true, Level: slog.LevelError,
			Summary: "the elected leader cannot initialize the cluster",
			Advice: "Correct the setting or the file that the error names, on this server. If a Raft write fails, " +
				"check the servers' disks and the links between them."},
		{Code: ReplicationFailed, After: 30 * time.Second, NeedsAction: true, Causes: []Code{WANJoinFailed},
			Summary: "cannot replicate from the primary datacenter",
			Advice: `After "ACL not found", create a new token in the primary and set it as acl.tokens.replication on each server. ` +
				`After "Permission denied", give it acl:write, operator:write, and read on all services and intentions. ` +
				"Otherwise check primary_datacenter, and run lictor troubleshoot leader -datacenter=PRIMARY. With enrollment, also run lictor cluster status."},
		{Code: KVReplicationFailed, After: 30 * time.Second, NeedsAction: true, Causes: []Code{WANJoinFailed},
			Summary: "cannot replicate keys from another datacenter",
			Advice: `After "ACL not found", replace the rule's token in kv_replication with one that the source datacenter knows, ` +
				"or its write_token with one from here. " +
				`After "Permission denied", the token must read the whole source prefix, and write_token must write the destination. ` +
				"Otherwise check the datacenter's name, and run lictor troubleshoot leader -datacenter=SOURCE."},
		{Code: CAFailed, After: time.Minute, NeedsAction: true,
			Summary: "the service mesh CA cannot get or renew its certificate",
			Advice: "With Vault, check that it is reachable and unsealed, that its token has not expired, and its policy. " +
				"Correct the provider with lictor connect ca set-config. " +
				"In a secondary datacenter, check the link to the primary, and that acl.tokens.replication exists there and has operator:write."},
		{Code: PeeringFailed, After: 30 * time.Second, NeedsAction: true,
			Summary: "cannot connect to a cluster peer",
			Advice: "Check that the peer has a leader, and that its gRPC TLS port or mesh gateway is reachable. " +
				"If the peer refuses the secret, or has new addresses or a new CA, establish the peering with a new token."},
		{Code: BackupFailed, Expires: Never, NeedsAction: true, Level: slog.LevelError,
			Summary: "a scheduled backup failed",
			Advice:  "Check the backup's destination, its credentials and its free space."},
		{Code: LeafRenewalFailed, After: time.Minute, Causes: append([]Code{CAFailed}, outage...),
			Summary: "cannot renew a service's mesh certificate",
			Advice: `After "ACL not found", register the service or start its proxy again with a new token. After "Permission denied", ` +
				"the token needs service:write. " +
				"Otherwise look for ca_failed on the leader, and check its limit csr_max_per_second."},
		{Code: ProxyReadFailed, After: 30 * time.Second, Causes: outage,
			Summary: "cannot read a part of a proxy's configuration",
			Advice: `After "ACL not found", register the proxy again with a new token, which must be global for an upstream in another datacenter. ` +
				`After "Permission denied", grant the permission that the error names. Otherwise check the datacenters, ` +
				"peers and subset filters of its upstreams."},
		{Code: ProxyWaiting, After: 30 * time.Second, Causes: append([]Code{ProxyReadFailed}, outage...), Quiet: true,
			Summary: "a connected proxy has no configuration",
			Advice:  "Check that a proxy with this service ID is registered with this agent, and that its token can read the registration."},
		{Code: ProxyConfigInvalid, Level: slog.LevelError,
			Summary: "a proxy's configuration cannot be applied",
			Advice:  "Correct the registration or the config entry that the error names. If Envoy cannot bind an address, free it or register another one."},
		{Code: WatchFailed, After: 30 * time.Second, Expires: 90 * time.Second, Causes: outage, Level: slog.LevelError,
			Summary: "a watch cannot run its query or take its lock",
			Advice: `After "ACL not found", give the watch a new token and reload. After "Permission denied", grant the permission that the error names. ` +
				"Otherwise correct the watch's datacenter or filter, and reload."},
		// A handler runs again only at the next change, which may never come.
		{Code: WatchHandlerFailed, Expires: Never, Quiet: true,
			Summary: "the last run of a watch's handler failed",
			Advice: "Read the handler's output in the agent's log. In args, the program and each of its arguments are separate strings. " +
				"This problem ends when the handler succeeds, or a reload changes the watch."},
		{Code: DNSTokenMissing, Repeat: 10 * time.Minute,
			Summary: "DNS has no valid ACL token",
			Advice:  "Run lictor check-security, which says how to set one on this agent."},
		{Code: RecursorFailed, Expires: time.Minute,
			Summary: "a DNS recursor does not respond",
			Advice:  "Check the addresses in recursors, and that their port is open for UDP and TCP."},
		{Code: IdentityProviderFailed,
			Summary: "cannot reach an auth method's identity provider",
			Advice:  "Check the auth method's URL and CA certificate, and that the servers can connect to it."},
		{Code: MetricsSinkFailed,
			Summary: "cannot send metrics to a collector",
			Advice:  "Check the collector's address in telemetry, and that the collector runs."},
		{Code: AuditFailed, NeedsAction: true, Level: slog.LevelError,
			Summary: "cannot write the audit log, so requests continue unaudited",
			Advice:  "Check the sink's path, its permissions and the free space. If a write is blocked, check its mount or the program that reads it."},
	}
}
