package problem

import "time"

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
	DNSTokenMissing        Code = "dns_token_missing"
	RecursorFailed         Code = "recursor_failed"
	IdentityProviderFailed Code = "identity_provider_failed"
	MetricsSinkFailed      Code = "metrics_sink_failed"
	AuditFailed            Code = "audit_failed"
)

func taskKinds() []Kind {
	outage := []Code{JoinFailed, RPCFailed, NoLeader}
	return []Kind{
		{Code: LeaderSetupFailed, NeedsAction: true, OwnLog: LogsFailures,
			Summary: "the elected leader cannot initialize the cluster",
			Advice:  "Correct the setting or the disk that the error names, on this server."},
		{Code: ReplicationFailed, After: 30 * time.Second, NeedsAction: true, Causes: []Code{WANJoinFailed}, OwnLog: LogsFailures,
			Summary: "cannot replicate from the primary datacenter",
			Advice:  "Check primary_datacenter, acl.tokens.replication, and that lictor members -wan lists the primary's servers as alive."},
		{Code: KVReplicationFailed, After: 30 * time.Second, NeedsAction: true, Causes: []Code{WANJoinFailed}, OwnLog: LogsFailuresAndRecovery,
			Summary: "cannot replicate keys from another datacenter",
			Advice:  "Check the datacenter in kv_replication, and that its token may read the source prefix."},
		{Code: CAFailed, After: time.Minute, NeedsAction: true, OwnLog: LogsFailures,
			Summary: "the service mesh CA cannot get or renew its certificate",
			Advice:  "With Vault, check its address, token and policy. In a secondary datacenter, check acl.tokens.replication and the link to the primary."},
		{Code: PeeringFailed, After: 30 * time.Second, NeedsAction: true, OwnLog: LogsFailures,
			Summary: "cannot connect to a cluster peer",
			Advice:  "Check that the peer's gRPC TLS port or mesh gateway is reachable. If the peer refuses the secret, establish the peering with a new token."},
		{Code: BackupFailed, Expires: Never, NeedsAction: true, OwnLog: LogsFailures,
			Summary: "cannot save a scheduled snapshot",
			Advice:  "Check the backup's destination, its credentials and its free space."},
		{Code: LeafRenewalFailed, After: time.Minute, Causes: append([]Code{CAFailed}, outage...), OwnLog: LogsFailures,
			Summary: "cannot renew a service's mesh certificate",
			Advice:  "Check that the service's token has service:write, and look for ca_failed on the leader."},
		{Code: ProxyReadFailed, After: 30 * time.Second, Causes: outage, OwnLog: LogsFailures,
			Summary: "cannot read a part of a proxy's configuration",
			Advice:  "Check the token of the proxy's registration, and the datacenters and peers of its upstreams."},
		{Code: ProxyWaiting, After: 30 * time.Second, Causes: append([]Code{ProxyReadFailed}, outage...), OwnLog: LogsFailures,
			Summary: "a connected proxy has no configuration",
			Advice:  "Check that a proxy with this service ID is registered with this agent, and that its token can read the registration."},
		{Code: ProxyConfigInvalid, OwnLog: LogsFailures,
			Summary: "a proxy's configuration cannot be applied",
			Advice:  "Correct the registration or the config entry that the error names."},
		{Code: WatchFailed, After: 30 * time.Second, Expires: 90 * time.Second, Causes: outage, OwnLog: LogsFailures,
			Summary: "a watch cannot run its query or take its lock",
			Advice:  "Check the watch's token, datacenter and filter, and reload."},
		{Code: DNSTokenMissing, OwnLog: LogsFailures,
			Summary: "DNS has no valid ACL token",
			Advice:  "Run lictor check-security, which says how to set one on this agent."},
		{Code: RecursorFailed, Expires: time.Minute, OwnLog: LogsFailures,
			Summary: "a DNS recursor does not respond",
			Advice:  "Check the addresses in recursors, and that their port is open for UDP and TCP."},
		{Code: IdentityProviderFailed, OwnLog: LogsFailures,
			Summary: "cannot reach an auth method's identity provider",
			Advice:  "Check the auth method's URL and CA certificate, and that the servers can connect to it."},
		{Code: MetricsSinkFailed, OwnLog: LogsFailures,
			Summary: "cannot send metrics to a collector",
			Advice:  "Check the collector's address in telemetry, and that the collector runs."},
		{Code: AuditFailed, NeedsAction: true, OwnLog: LogsFailuresAndRecovery,
			Summary: "cannot write the audit log",
			Advice:  "Check the sink's path, its permissions and the free space. Requests continue unaudited."},
	}
}
