# Prometheus alert rules. They expect the target labels in prometheus.yaml.
groups:
  - name: lictor
    rules:
      - alert: LictorAgentDown
        expr: up{job="lictor"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.instance }}"
          description: >-
            Check the agent and the scrape token.
            A server that restarted without a quorum refuses that token until there is a leader.
      # An upgrade and its rollback restart an agent twice, and turning on TLS or gossip encryption in stages does so three times.
      - alert: LictorAgentRestarting
        expr: changes(consul_agent_start_time{job="lictor"}[30m]) > 3
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} restarted more than 3 times in 30 minutes"
          description: >-
            Read the agent's log before each start, and check whether it ran out of memory.
            This alert also fires if you restart one agent four times in 30 minutes.
      # A code is left out only while its specific alert is pending or firing, because that alert covers fewer causes.
      - alert: LictorAgentProblem
        expr: >-
          consul_agent_problems{job="lictor", needs_action="true"} > 0
          unless on (dc, code) (
          label_replace(ALERTS{alertname="LictorNoLeader"}, "code", "no_leader", "", "")
          or label_replace(ALERTS{alertname="LictorPeeringUnhealthy"}, "code", "peering_failed", "", ""))
          unless on (dc, instance, code) (
          label_replace(ALERTS{alertname="LictorSyncFailing"}, "code", "sync_failed", "", "")
          or label_replace(ALERTS{alertname="LictorBackupFailing"}, "code", "backup_failed", "", "")
          or label_replace(ALERTS{alertname="LictorAuditRecordsLost"}, "code", "audit_failed", "", "")
          or label_replace(ALERTS{alertname="LictorReplicationFailing"}, "code", "replication_failed", "", "")
          or label_replace(ALERTS{alertname="LictorKVReplicationFailing"}, "code", "kv_replication_failed", "", "")
          or label_replace(ALERTS{alertname=~"LictorCAUnhealthy|LictorVaultFailing"}, "code", "ca_failed", "", "")
          or label_replace(ALERTS{alertname="LictorCertificateExpiring"}, "code", "certificate_invalid", "", ""))
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} in {{ $labels.dc }} has the problem {{ $labels.code }}"
          description: "Run lictor troubleshoot leader against that agent for the error. See docs/reference/problems.md#{{ $labels.code }}"
      - alert: LictorNoTargets
        expr: absent(up{job="lictor"})
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: Prometheus knows no Lictor agent, so no other alert can fire
          description: Check that the cluster has a leader, and the address, CA and token of the service discovery.
      - alert: LictorNoLeader
        expr: max by (dc) (consul_server_isLeader{job="lictor"}) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.dc }} has no Raft leader"
          description: Writes fail. Run lictor troubleshoot leader. See docs/operations/runbook.md#outage-recovery
      - alert: LictorDatacenterDown
        expr: count by (dc) (up{job="lictor"}) unless count by (dc) (consul_server_isLeader{job="lictor"})
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "No server in {{ $labels.dc }} reports metrics"
          description: Check the servers, the scrape token and telemetry.disable_hostname.
      - alert: LictorServerUnhealthy
        expr: min by (dc) (consul_autopilot_healthy{job="lictor"}) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A server in {{ $labels.dc }} is unhealthy"
          description: >-
            Run lictor operator autopilot state.
            See docs/operations/servers.md#replace-a-server
      - alert: LictorNoFailureTolerance
        expr: max by (dc) (consul_autopilot_failure_tolerance{job="lictor"}) == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "One more server failure loses the quorum in {{ $labels.dc }}"
          description: >-
            Repair or add a server.
            This alert always fires with fewer than three voters.
            See docs/operations/servers.md#add-a-server
      - alert: LictorLeaderFlapping
        expr: sum by (dc) (resets(consul_server_isLeader{job="lictor"}[15m])) > 3
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.dc }} lost its leader more than 3 times in 15 minutes"
          description: Check server CPU, disks and network.
      - alert: LictorServerDegraded
        # Two servers must agree, because a server with a broken link reports all the others.
        expr: sum by (dc, address, reason) (max_over_time(consul_raft_peer_degraded{job="lictor"}[2m])) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Server {{ $labels.address }} in {{ $labels.dc }} is slow or unreachable ({{ $labels.reason }})"
          description: Run lictor troubleshoot leader.
      - alert: LictorServerBehind
        expr: consul_raft_applied_age{job="lictor"} > 5000 and on (dc) max by (dc) (consul_server_isLeader{job="lictor"}) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Server {{ $labels.instance }} in {{ $labels.dc }} is more than 5 s behind the leader
          description: Check its disk and its link to the leader.
      - alert: LictorDiskSpaceLow
        expr: consul_raft_disk_free_bytes{job="lictor"} < 2 * consul_raft_disk_needed_bytes{job="lictor"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Server {{ $labels.instance }} in {{ $labels.dc }} is running out of disk space for Raft snapshots
          description: Free space or enlarge the volume. Check raft_trailing_logs and raft_snapshot_threshold if they are set.
      - alert: LictorRequestsQueued
        expr: max without (kind) (consul_queue_longest_wait{job="lictor"}) > 1000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Requests wait more than 1 s for their turn on {{ $labels.instance }} in {{ $labels.dc }}
          description: Run lictor top to see whose work waits on the servers. Reduce that load, set a quota, or add CPU. If writes wait, check the disks.
      - alert: LictorSlowCommits
        expr: rate(consul_raft_commitTime_sum{job="lictor"}[5m]) / rate(consul_raft_commitTime_count{job="lictor"}[5m]) > 200
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Raft commits on {{ $labels.instance }} average over 200 ms"
          description: Check disk latency and the network between servers.
      - alert: LictorRPCFailures
        expr: rate(consul_client_rpc_failed{job="lictor"}[5m]) / rate(consul_client_rpc{job="lictor"}[5m]) > 0.05
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Over 5% of RPCs from {{ $labels.instance }} fail"
          description: Check the agent log and its connections to the servers.
      - alert: LictorSyncFailing
        expr: consul_agent_sync_failures{job="lictor"} > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot sync services or checks to the catalog"
          description: Failed services may still be reported as healthy. Run lictor troubleshoot service NAME on that node.
      - alert: LictorDNSTokenMissing
        expr: consul_dns_token_missing{job="lictor"} == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "DNS on {{ $labels.instance }} has no valid ACL token"
          description: >-
            Services are NXDOMAIN. Run lictor check-security against that agent.
            This alert also fires if DNS is queried without a token, and the anonymous token cannot read the consul service and the agent's node.
      - alert: LictorExternalChecksUnassigned
        expr: max by (dc) (consul_external_checks_unassigned{job="lictor"}) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "No server in {{ $labels.dc }} can run {{ $value }} external checks"
          description: Their status does not reflect their targets. Run lictor operator server-checks.
      - alert: LictorHeartbeatsInterrupted
        expr: max by (dc) (consul_cluster_registration_frozen_checks{job="lictor"}) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "No agent in {{ $labels.dc }} forwards heartbeats to the leader"
          description: Cluster registrations keep their last status. Check the agents that have cluster_registration.
      - alert: LictorRateLimited
        expr: sum by (dc, job, instance) (rate(consul_rpc_rate_limit_exceeded{job="lictor"}[5m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Requests to {{ $labels.instance }} exceed a rate limit"
          description: Find the caller or raise limits.request_limits.
      - alert: LictorCrossDatacenterLoadShed
        expr: rate(consul_rpc_cross_dc_shed{job="lictor"}[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} sheds requests to another datacenter"
          description: Check the WAN link and the remote servers.
      - alert: LictorRenewalFailing
        expr: consul_agent_enrollment_renewal_overdue{job="lictor"} > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} fails to renew its certificate"
          description: >-
            Read the agent's log, and run lictor cluster status.
            This alert also fires for an agent that cannot save its credentials. It does not fire for a removed agent that still runs, because
            Prometheus no longer scrapes that agent.
      - alert: LictorPrimaryNotFollowed
        expr: consul_agent_enrollment_primary_overdue{job="lictor"} > 600
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.dc }} fails to fetch the CA and the WAN keys from the primary datacenter"
          description: Run lictor cluster status there.
      # The last clause of the next two rules exempts a short-lived certificate that enrollment renews on time.
      - alert: LictorCertificateExpiring
        expr: >-
          consul_agent_tls_cert_expiry{job="lictor"} < 6 * 3600
          unless (consul_agent_enrollment_cert_expiry{job="lictor"} - consul_agent_tls_cert_expiry{job="lictor"} < 60
          and consul_agent_enrollment_renewal_overdue{job="lictor"} == 0)
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The TLS certificate of {{ $labels.instance }} expires within 6 hours"
          description: >-
            Renew the certificate and reload the agent. An enrolled agent renews its own, and logs why that fails.
            The notice is short because automatic client certificates are short-lived. Raise the threshold if you renew certificates by hand.
      - alert: LictorServerCertificateExpiring
        expr: >-
          consul_agent_tls_cert_expiry{job="lictor"} < 14 * 86400 and on (dc, instance) consul_server_isLeader{job="lictor"}
          unless (consul_agent_enrollment_cert_expiry{job="lictor"} - consul_agent_tls_cert_expiry{job="lictor"} < 60
          and consul_agent_enrollment_renewal_overdue{job="lictor"} == 0)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The TLS certificate of server {{ $labels.instance }} expires within 14 days"
          description: Renew the certificate and reload the agent. An enrolled agent renews its own, and logs why that fails.
      - alert: LictorAgentCAExpiring
        expr: min by (dc) (consul_agent_tls_ca_expiry{job="lictor"}) < 30 * 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A TLS CA of the agents in {{ $labels.dc }} expires within 30 days"
          description: >-
            Find the agents with consul_agent_tls_ca_expiry. Their logs name the root or intermediate certificate to replace.
            Lower the threshold if your PKI renews short-lived intermediates. See docs/operations/runbook.md#the-agents-ca-expires
      - alert: LictorRootCAExpiring
        expr: min by (dc) (consul_mesh_active_root_ca_expiry{job="lictor"}) < 30 * 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The mesh root CA of {{ $labels.dc }} expires within 30 days"
          description: >-
            Run lictor connect ca set-config in the primary datacenter, with another key type or root. Other changes rotate nothing.
            This also works after the root has expired. See docs/mesh/ca.md#root-rotation
      # An intermediate is renewed at half of its lifetime. One that ends with its root cannot be extended.
      - alert: LictorIntermediateCAExpiring
        expr: >-
          min by (dc) (consul_mesh_active_signing_ca_expiry{job="lictor"}
          < consul_mesh_active_signing_ca_lifetime{job="lictor"} / 3
          < consul_mesh_active_root_ca_expiry{job="lictor"} - 3600)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The intermediate mesh CA of {{ $labels.dc }} was not renewed"
          description: Read the leader's log. Check Vault or the primary datacenter.
      # A token is renewed at half of its TTL.
      - alert: LictorVaultTokenExpiring
        expr: >-
          min by (dc) (consul_mesh_vault_token_expiry{job="lictor"}
          < consul_mesh_vault_token_ttl{job="lictor"} / 3 < 30 * 86400)
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The Vault token of the mesh CA of {{ $labels.dc }} expires and was not renewed"
          description: Check Vault, or set new credentials with lictor connect ca set-config.
      - alert: LictorCAUnhealthy
        expr: consul_mesh_ca_healthy{job="lictor"} == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The server {{ $labels.instance }} cannot sign mesh certificates"
          description: Run lictor troubleshoot leader, which gives the reason.
      - alert: LictorVaultFailing
        expr: increase(consul_mesh_vault_failures{job="lictor"}[5m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Requests from {{ $labels.instance }} to Vault keep failing"
          description: Run lictor troubleshoot leader, and read the server's log.
      - alert: LictorCertificateSigningFailing
        expr: sum by (dc) (increase(consul_mesh_sign_failures{job="lictor"}[5m])) > 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "The mesh CA of {{ $labels.dc }} fails to sign certificates"
          description: Read the error of a leaf certificate request. Cached certificates work until they expire.
      # The second clause covers a failure before the first scrape.
      - alert: LictorBackupFailing
        expr: >-
          increase(consul_snapshot_agent_failures{job="lictor"}[1h]) > 0
          or (consul_snapshot_agent_failures{job="lictor"} > 0 unless last_over_time(consul_snapshot_agent_failures{job="lictor"}[1d] offset 1h))
        labels: {severity: warning}
        annotations:
          summary: "Scheduled snapshots failed on {{ $labels.instance }} in the last hour"
          description: Read the check output of the consul-snapshot service. See docs/operations/backup.md#scheduled-backups
      - alert: LictorBackupStale
        expr: min by (dc) (consul_snapshot_agent_age{job="lictor"}) > 26 * 3600
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The newest snapshot of {{ $labels.dc }} is over 26 hours old"
          description: >-
            Read the check output of the consul-snapshot service.
            The threshold allows for daily backups, so lower it if yours are hourly.
            See docs/operations/backup.md#scheduled-backups
      - alert: LictorReplicationFailing
        expr: >-
          consul_leader_replication_acl_policies_status{job="lictor"} == 0
          or consul_leader_replication_acl_roles_status{job="lictor"} == 0
          or consul_leader_replication_acl_tokens_status{job="lictor"} == 0
          or consul_leader_replication_config_entries_status{job="lictor"} == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "ACL or config entry replication fails on {{ $labels.instance }}"
          description: Check the replication token and the primary datacenter.
      - alert: LictorReplicationSourceReplaced
        expr: consul_leader_replication_origin_changed{job="lictor"} == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Replication from {{ $labels.datacenter }} to {{ $labels.dc }} is stopped, because the source has other data than before"
          description: Restore the source's snapshot. To replace the replicas instead, run lictor operator accept-source.
      - alert: LictorKVReplicationFailing
        expr: rate(consul_kv_replication_failures{job="lictor"}[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "KV replication fails on {{ $labels.instance }}"
          description: Run lictor operator kv-replication.
      - alert: LictorKVReplicationBehind
        expr: consul_kv_replication_behind_seconds{job="lictor"} > 900
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "KV replication on {{ $labels.instance }} is over 15 minutes behind"
          description: Run lictor operator kv-replication.
      - alert: LictorReplicasDiffer
        expr: max by (dc) (consul_raft_verify_mismatches{job="lictor"}) > 0
        labels: {severity: critical}
        annotations:
          summary: "The servers of {{ $labels.dc }} hold different data"
          description: Run lictor operator verify -last to see the server and the table.
      # The second clause covers a panic before the first scrape, such as during log replay.
      - alert: LictorCommandPanicked
        expr: >-
          increase(consul_fsm_panics{job="lictor"}[1h]) > 0
          or (consul_fsm_panics{job="lictor"} > 0 unless consul_fsm_panics{job="lictor"} offset 1h)
        labels: {severity: critical}
        annotations:
          summary: "A replicated command panicked on {{ $labels.instance }}"
          description: Search its log for "command panicked" and run lictor operator verify.
      - alert: LictorQuotaNearlyFull
        expr: max by (dc, quota) (consul_quota_utilization{job="lictor"}) >= 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Quota {{ $labels.quota }} in {{ $labels.dc }} is at least 80% used"
          description: Run lictor quota list. Raise the limit or reduce the usage.
      - alert: LictorSingletonWatchIdle
        expr: max by (dc, key) (consul_agent_watch_singleton_held{job="lictor"}) == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "No agent in {{ $labels.dc }} runs the singleton watch {{ $labels.key }}"
          description: Search the logs of its agents for "singleton watch failed".
      # The second clause covers a loss before the first scrape.
      - alert: LictorAuditRecordsLost
        expr: >-
          increase(consul_audit_lost{job="lictor"}[15m]) > 0
          or (consul_audit_lost{job="lictor"} > 0 unless last_over_time(consul_audit_lost{job="lictor"}[1d] offset 15m))
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} dropped audit records"
          description: Check the audit sink and its disk.
      - alert: LictorFileDescriptorsLow
        expr: process_open_fds{job="lictor"} / process_max_fds{job="lictor"} > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses over 80% of its file descriptors"
          description: Raise the limit or find the client that holds the connections.
      # The second clause covers a sync whose pods are gone. After a deliberate removal, it stops within a day.
      - alert: LictorKubernetesSyncStopped
        expr: >-
          max by (dc, sync_node) (lictor_k8s_sync_leader) == 0
          or (max by (dc, sync_node) (last_over_time(lictor_k8s_sync_leader[1d])) unless max by (dc, sync_node) (lictor_k8s_sync_leader))
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The Kubernetes services of {{ $labels.sync_node }} in {{ $labels.dc }} are not being updated"
          description: No replica of lictor-k8s sync is the leader. Check its pods and their logs.
      - alert: LictorKubernetesSyncUnownedInstances
        expr: max by (dc, sync_node) (lictor_k8s_sync_unowned_instances) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.sync_node }} in {{ $labels.dc }} has instances that the Kubernetes sync does not update"
          description: If consul-k8s left them and no other cluster uses this node name, set -take-over=true.
      - alert: LictorProxyRulesOutdated
        expr: consul_mesh_proxy_outdated{data="rules"} > 120
        labels: {severity: critical}
        annotations:
          summary: "The built-in proxy {{ $labels.instance }} may enforce outdated intentions or routes"
          description: Search its log for "agent query failed". Check its ACL token, its agent and the leader.
      # The second clause covers an agent that has restarted, and so does not know which proxies were connected.
      - alert: LictorEnvoyDisconnected
        expr: >-
          consul_xds_server_proxyDisconnected{job="lictor"} > 0
          or increase(consul_xds_server_certificateRejected{job="lictor"}[2m]) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ or $labels.proxy \"An Envoy\" }} is disconnected from {{ $labels.instance }} and gets no new intentions or instances"
          description: >-
            Check that Envoy runs, and read its log and the agent's. After a rotation of the agents' CA, restart it with the current CA.
            This alert fires for a registered proxy whose Envoy has been gone for 5 minutes, and while any gRPC client keeps rejecting the agent's
            certificate. Deregister a proxy that you stop for good. After a switch to the built-in proxy, stop Envoy, deregister the proxy and
            register it again.
      # The agent resends a rejected update at least once a minute, so the counter rises while the fault lasts.
      - alert: LictorEnvoyRejectingUpdates
        expr: increase(consul_xds_server_nacks{job="lictor"}[3m]) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "An Envoy keeps rejecting updates from {{ $labels.instance }}, and may enforce outdated intentions"
          description: Search the agent's log for "NACK", which gives the proxy and Envoy's reason.
      # The counter rises only once for an error that lasts. The second clause covers an error before the first scrape.
      - alert: LictorEnvoyConfigInvalid
        expr: >-
          increase(consul_xds_server_generationErrors{job="lictor"}[1h]) > 0
          or (consul_xds_server_generationErrors{job="lictor"} > 0 unless last_over_time(consul_xds_server_generationErrors{job="lictor"}[1d] offset 1h))
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} left out a part of an Envoy's configuration in the last hour"
          description: >-
            Search the agent's log for "failed to generate", which gives the proxy and the cause.
            This alert ends an hour after the last new error, even if the cause remains. Envoy lacks that part of its configuration until you fix
            it.
      - alert: LictorEnvoyWaitingForConfig
        expr: consul_xds_server_streamsWaiting{job="lictor"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "An Envoy is connected to {{ $labels.instance }}, but gets no configuration"
          description: Check that its proxy ID is registered and that the cluster has a leader, and read the agent's log.
      # Only the leader reports the gauge. The range keeps the alert going through a change of leader.
      - alert: LictorPeeringUnhealthy
        expr: max by (dc, peer_name) (max_over_time(consul_peering_healthy{job="lictor"}[2m])) == 0
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: "The peering of {{ $labels.dc }} with {{ $labels.peer_name }} is failing, so the health of imported services may be stale"
          description: >-
            Run lictor peering read -name {{ $labels.peer_name }}, and read the leader's log.
            This alert does not fire for a peering that is still pending, or that the peer has deleted.
