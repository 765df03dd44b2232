# promtool test rules alerts_test.yaml
# Each alert must fire for the datacenter "bad" only, and not before its pending period ends.
rule_files: [alerts.yaml]
tests:
  - name: AgentDown
    interval: 1m
    input_series:
      - {series: 'up{job="lictor", dc="bad", instance="a"}', values: 0x60}
      - {series: 'up{job="lictor", dc="good", instance="a"}', values: 1x60}
    alert_rule_test:
      - {alertname: LictorAgentDown, eval_time: 1m}
      - alertname: LictorAgentDown
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, dc: bad, job: lictor, instance: a}
            exp_annotations:
              summary: Prometheus cannot scrape a
              description: >-
                Check the agent and the scrape token.
                A server that restarted without a quorum refuses that token until there is a leader.
  - name: AgentRestarting
    interval: 1m
    input_series:
      - {series: 'consul_agent_start_time{job="lictor", dc="bad", instance="fast"}', values: 1000+60x10 1600x49}
      - {series: 'consul_agent_start_time{job="lictor", dc="bad", instance="missed-scrapes"}', values: 1 stale 2 stale _ 3 stale 4 stale 5x51}
      - {series: 'consul_agent_start_time{job="lictor", dc="good", instance="restarted"}', values: 1x4 stale 2x54}
      - {series: 'consul_agent_start_time{job="lictor", dc="good", instance="upgraded"}', values: _x5 1x55}
      - {series: 'consul_agent_start_time{job="lictor", dc="good", instance="three-stages"}', values: 1 1 2 2 3 3 4x54}
    alert_rule_test:
      - {alertname: LictorAgentRestarting, eval_time: 3m}
      - alertname: LictorAgentRestarting
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, dc: bad, job: lictor, instance: fast}
            exp_annotations:
              summary: fast restarted more than 3 times in 30 minutes
              description: >-
                Read the agent's log before each start, and check whether it ran out of memory.
                This alert also fires if you restart one agent four times in 30 minutes.
          - exp_labels: {severity: warning, dc: bad, job: lictor, instance: missed-scrapes}
            exp_annotations:
              summary: missed-scrapes restarted more than 3 times in 30 minutes
              description: >-
                Read the agent's log before each start, and check whether it ran out of memory.
                This alert also fires if you restart one agent four times in 30 minutes.
      - {alertname: LictorAgentRestarting, eval_time: 40m}
  - name: AgentProblem
    interval: 1m
    input_series:
      - {series: 'consul_agent_problems{job="lictor", dc="bad", instance="a", code="join_failed", needs_action="true"}', values: 1x30 0x10}
      - {series: 'consul_agent_problems{job="lictor", dc="good", instance="brief", code="rpc_failed", needs_action="true"}', values: _x26 1x3 0x10}
      - {series: 'consul_agent_problems{job="lictor", dc="good", instance="a", code="other", needs_action="false"}', values: 1x40}
    alert_rule_test:
      - {alertname: LictorAgentProblem, eval_time: 4m}
      - alertname: LictorAgentProblem
        eval_time: 29m
        exp_alerts:
          - exp_labels: {severity: warning, dc: bad, job: lictor, instance: a, code: join_failed, needs_action: "true"}
            exp_annotations:
              summary: a in bad has the problem join_failed
              description: Run lictor troubleshoot leader against that agent for the error. See docs/reference/problems.md#join_failed
      - {alertname: LictorAgentProblem, eval_time: 32m}
  - name: AgentProblemWithSpecificAlert
    interval: 1m
    input_series:
      - {series: 'consul_agent_problems{job="lictor", dc="good", instance="a", code="no_leader", needs_action="true"}', values: 1x40}
      - {series: 'consul_server_isLeader{job="lictor", dc="good", instance="a"}', values: 0x40}
      - {series: 'consul_agent_problems{job="lictor", dc="good", instance="a", code="peering_failed", needs_action="true"}', values: 1x40}
      - {series: 'consul_peering_healthy{job="lictor", dc="good", instance="a", peer_name="p"}', values: 0x40}
      - {series: 'consul_agent_problems{job="lictor", dc="good", instance="a", code="sync_failed", needs_action="true"}', values: 1x40}
      - {series: 'consul_agent_sync_failures{job="lictor", dc="good", instance="a"}', values: 1x40}
      - {series: 'consul_agent_problems{job="lictor", dc="good", instance="a", code="backup_failed", needs_action="true"}', values: 1x40}
      - {series: 'consul_snapshot_agent_failures{job="lictor", dc="good", instance="a"}', values: 1+1x40}
      - {series: 'consul_agent_problems{job="lictor", dc="good", instance="a", code="audit_failed", needs_action="true"}', values: 1x40}
      - {series: 'consul_audit_lost{job="lictor", dc="good", instance="a"}', values: 1+1x40}
      - {series: 'consul_agent_problems{job="lictor", dc="good", instance="a", code="replication_failed", needs_action="true"}', values: 1x40}
      - {series: 'consul_leader_replication_acl_tokens_status{job="lictor", dc="good", instance="a"}', values: 0x40}
      - {series: 'consul_agent_problems{job="lictor", dc="good", instance="a", code="kv_replication_failed", needs_action="true"}', values: 1x40}
      - {series: 'consul_kv_replication_failures{job="lictor", dc="good", instance="a"}', values: 1+1x40}
      - {series: 'consul_agent_problems{job="lictor", dc="good", instance="a", code="ca_failed", needs_action="true"}', values: 1x40}
      - {series: 'consul_mesh_ca_healthy{job="lictor", dc="good", instance="a"}', values: 0x40}
      - {series: 'consul_agent_problems{job="lictor", dc="good", instance="a", code="certificate_invalid", needs_action="true"}', values: 1x40}
      - {series: 'consul_agent_tls_cert_expiry{job="lictor", dc="good", instance="a"}', values: 0x40}
      - {series: 'consul_agent_problems{job="lictor", dc="good", instance="vault", code="ca_failed", needs_action="true"}', values: 1x40}
      - {series: 'consul_mesh_vault_failures{job="lictor", dc="good", instance="vault"}', values: 1+1x40}
      - {series: 'consul_agent_problems{job="lictor", dc="good", instance="client", code="no_leader", needs_action="true"}', values: 1x40}
    alert_rule_test:
      - {alertname: LictorAgentProblem, eval_time: 8m} # some are still pending
      - {alertname: LictorAgentProblem, eval_time: 30m}
  - name: AgentProblemBeyondSpecificAlert
    interval: 1m
    input_series:
      - {series: 'consul_server_isLeader{job="lictor", dc="other", instance="a"}', values: 0x40}
      - {series: 'consul_server_isLeader{job="lictor", dc="bad", instance="a"}', values: 1x40}
      - {series: 'consul_agent_problems{job="lictor", dc="bad", instance="cut-off", code="no_leader", needs_action="true"}', values: 1x40}
      - {series: 'consul_agent_sync_failures{job="lictor", dc="bad", instance="a"}', values: 1x40}
      - {series: 'consul_agent_problems{job="lictor", dc="bad", instance="a", code="rpc_failed", needs_action="true"}', values: 1x40}
      - {series: 'consul_agent_sync_failures{job="lictor", dc="bad", instance="ended"}', values: 1x10 0x30}
      - {series: 'consul_agent_problems{job="lictor", dc="bad", instance="ended", code="sync_failed", needs_action="true"}', values: 1x40}
    alert_rule_test:
      - alertname: LictorAgentProblem
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, dc: bad, job: lictor, instance: cut-off, code: no_leader, needs_action: "true"}
            exp_annotations:
              summary: cut-off in bad has the problem no_leader
              description: Run lictor troubleshoot leader against that agent for the error. See docs/reference/problems.md#no_leader
          - exp_labels: {severity: warning, dc: bad, job: lictor, instance: a, code: rpc_failed, needs_action: "true"}
            exp_annotations:
              summary: a in bad has the problem rpc_failed
              description: Run lictor troubleshoot leader against that agent for the error. See docs/reference/problems.md#rpc_failed
          - exp_labels: {severity: warning, dc: bad, job: lictor, instance: ended, code: sync_failed, needs_action: "true"}
            exp_annotations:
              summary: ended in bad has the problem sync_failed
              description: Run lictor troubleshoot leader against that agent for the error. See docs/reference/problems.md#sync_failed
  - name: NoTargets
    interval: 1m
    input_series:
      - {series: 'up{job="lictor", dc="bad", instance="a"}', values: 0x10 stale}
    alert_rule_test:
      - {alertname: LictorNoTargets, eval_time: 14m}
      - alertname: LictorNoTargets
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, job: lictor}
            exp_annotations:
              summary: Prometheus knows no Lictor agent, so no other alert can fire
              description: Check that the cluster has a leader, and the address, CA and token of the service discovery.
  - name: NoLeader
    interval: 1m
    input_series:
      - {series: 'consul_server_isLeader{job="lictor", dc="bad", instance="a"}', values: 0x60}
      - {series: 'consul_server_isLeader{job="lictor", dc="good", instance="a"}', values: 1x60}
      - {series: 'consul_server_isLeader{job="lictor", dc="bad", instance="b"}', values: 0x60}
      - {series: 'consul_server_isLeader{job="lictor", dc="good", instance="b"}', values: 0x60}
    alert_rule_test:
      - {alertname: LictorNoLeader, eval_time: 0m}
      - alertname: LictorNoLeader
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, dc: bad}
            exp_annotations:
              summary: bad has no Raft leader
              description: Writes fail. Run lictor troubleshoot leader. See docs/operations/runbook.md#outage-recovery
  - name: DatacenterDown
    interval: 1m
    input_series:
      - {series: 'up{job="lictor", dc="bad", instance="a"}', values: 0x60}
      - {series: 'up{job="lictor", dc="good", instance="a"}', values: 1x60}
      - {series: 'consul_server_isLeader{job="lictor", dc="good", instance="a"}', values: 1x60}
    alert_rule_test:
      - {alertname: LictorDatacenterDown, eval_time: 1m}
      - alertname: LictorDatacenterDown
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, dc: bad}
            exp_annotations:
              summary: No server in bad reports metrics
              description: Check the servers, the scrape token and telemetry.disable_hostname.
  - name: ServerUnhealthy
    interval: 1m
    input_series:
      - {series: 'consul_autopilot_healthy{job="lictor", dc="bad", instance="a"}', values: 0x60}
      - {series: 'consul_autopilot_healthy{job="lictor", dc="good", instance="a"}', values: 1x60}
    alert_rule_test:
      - {alertname: LictorServerUnhealthy, eval_time: 4m}
      - alertname: LictorServerUnhealthy
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, dc: bad}
            exp_annotations:
              summary: A server in bad is unhealthy
              description: >-
                Run lictor operator autopilot state.
                See docs/operations/servers.md#replace-a-server
  - name: NoFailureTolerance
    interval: 1m
    input_series:
      - {series: 'consul_autopilot_failure_tolerance{job="lictor", dc="bad", instance="a"}', values: 0x60}
      - {series: 'consul_autopilot_failure_tolerance{job="lictor", dc="good", instance="a"}', values: 1x60}
    alert_rule_test:
      - {alertname: LictorNoFailureTolerance, eval_time: 9m}
      - alertname: LictorNoFailureTolerance
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, dc: bad}
            exp_annotations:
              summary: One more server failure loses the quorum in bad
              description: >-
                Repair or add a server.
                This alert always fires with fewer than three voters.
                See docs/operations/servers.md#add-a-server
  - name: LeaderFlapping
    interval: 1m
    input_series:
      - {series: 'consul_server_isLeader{job="lictor", dc="bad", instance="a"}', values: 1x20 0 1 0 1 0 1 0 1x30}
      - {series: 'consul_server_isLeader{job="lictor", dc="good", instance="a"}', values: 1x20 0x40}
    alert_rule_test:
      - {alertname: LictorLeaderFlapping, eval_time: 0m}
      - alertname: LictorLeaderFlapping
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, dc: bad}
            exp_annotations:
              summary: bad lost its leader more than 3 times in 15 minutes
              description: Check server CPU, disks and network.
  - name: ServerDegraded
    interval: 1m
    input_series:
      - {series: 'consul_raft_peer_degraded{job="lictor", dc="bad", instance="a", address="c:8300", reason="network"}', values: 1x60}
      - {series: 'consul_raft_peer_degraded{job="lictor", dc="bad", instance="b", address="c:8300", reason="network"}', values: 1x60}
      - {series: 'consul_raft_peer_degraded{job="lictor", dc="bad", instance="c", address="a:8300", reason="network"}', values: 1x60}
      - {series: 'consul_raft_peer_degraded{job="lictor", dc="bad", instance="b", address="a:8300", reason="network"}', values: 0x60}
    alert_rule_test:
      - {alertname: LictorServerDegraded, eval_time: 4m}
      - alertname: LictorServerDegraded
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, dc: bad, address: "c:8300", reason: network}
            exp_annotations:
              summary: Server c:8300 in bad is slow or unreachable (network)
              description: Run lictor troubleshoot leader.
  - name: ServerBehind
    interval: 1m
    input_series:
      - {series: 'consul_server_isLeader{job="lictor", dc="bad", instance="a"}', values: 1x60}
      - {series: 'consul_raft_applied_age{job="lictor", dc="bad", instance="b"}', values: 80x60}
      - {series: 'consul_raft_applied_age{job="lictor", dc="bad", instance="c"}', values: 36000x60}
      - {series: 'consul_server_isLeader{job="lictor", dc="leaderless", instance="d"}', values: 0x60}
      - {series: 'consul_raft_applied_age{job="lictor", dc="leaderless", instance="d"}', values: 36000x60}
    alert_rule_test:
      - {alertname: LictorServerBehind, eval_time: 4m}
      - alertname: LictorServerBehind
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: lictor, dc: bad, instance: c}
            exp_annotations:
              summary: Server c in bad is more than 5 s behind the leader
              description: Check its disk and its link to the leader.
  - name: DiskSpaceLow
    interval: 1m
    input_series:
      - {series: 'consul_raft_disk_free_bytes{job="lictor", dc="bad", instance="a"}', values: 900000000x20}
      - {series: 'consul_raft_disk_needed_bytes{job="lictor", dc="bad", instance="a"}', values: 500000000x20}
      - {series: 'consul_raft_disk_free_bytes{job="lictor", dc="good", instance="a"}', values: 900000000x8 100000000x2 900000000x8}
      - {series: 'consul_raft_disk_needed_bytes{job="lictor", dc="good", instance="a"}', values: 140000000x20}
    alert_rule_test:
      - {alertname: LictorDiskSpaceLow, eval_time: 4m}
      - alertname: LictorDiskSpaceLow
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, job: lictor, dc: bad, instance: a}
            exp_annotations:
              summary: Server a in bad is running out of disk space for Raft snapshots
              description: Free space or enlarge the volume. Check raft_trailing_logs and raft_snapshot_threshold if they are set.
  - name: RequestsQueued
    interval: 1m
    input_series:
      - {series: 'consul_queue_longest_wait{job="lictor", dc="bad", instance="a", kind="request"}', values: 4000x20}
      - {series: 'consul_queue_longest_wait{job="lictor", dc="bad", instance="a", kind="write"}', values: 2000x20}
      - {series: 'consul_queue_longest_wait{job="lictor", dc="good", instance="a", kind="request"}', values: 200x8 9000x2 0x8}
    alert_rule_test:
      - {alertname: LictorRequestsQueued, eval_time: 4m}
      - alertname: LictorRequestsQueued
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, job: lictor, dc: bad, instance: a}
            exp_annotations:
              summary: Requests wait more than 1 s for their turn on a in bad
              description: Run lictor top to see whose work waits on the servers. Reduce that load, set a quota, or add CPU. If writes wait, check the disks.
  - name: SlowCommits
    interval: 1m
    input_series:
      - {series: 'consul_raft_commitTime_sum{job="lictor", dc="bad", instance="a"}', values: 0+300x60}
      - {series: 'consul_raft_commitTime_sum{job="lictor", dc="good", instance="a"}', values: 0+100x60}
      - {series: 'consul_raft_commitTime_count{job="lictor", dc="bad", instance="a"}', values: 0+1x60}
      - {series: 'consul_raft_commitTime_count{job="lictor", dc="good", instance="a"}', values: 0+1x60}
    alert_rule_test:
      - {alertname: LictorSlowCommits, eval_time: 9m}
      - alertname: LictorSlowCommits
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, dc: bad, job: lictor, instance: a}
            exp_annotations:
              summary: Raft commits on a average over 200 ms
              description: Check disk latency and the network between servers.
  - name: RPCFailures
    interval: 1m
    input_series:
      - {series: 'consul_client_rpc_failed{job="lictor", dc="bad", instance="a"}', values: 0+10x60}
      - {series: 'consul_client_rpc_failed{job="lictor", dc="good", instance="a"}', values: 0+1x60}
      - {series: 'consul_client_rpc{job="lictor", dc="bad", instance="a"}', values: 0+100x60}
      - {series: 'consul_client_rpc{job="lictor", dc="good", instance="a"}', values: 0+100x60}
    alert_rule_test:
      - {alertname: LictorRPCFailures, eval_time: 9m}
      - alertname: LictorRPCFailures
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, dc: bad, job: lictor, instance: a}
            exp_annotations:
              summary: Over 5% of RPCs from a fail
              description: Check the agent log and its connections to the servers.
  - name: DNSTokenMissing
    interval: 1m
    input_series:
      - {series: 'consul_dns_token_missing{job="lictor", dc="bad", instance="a"}', values: 1x60}
      - {series: 'consul_dns_token_missing{job="lictor", dc="good", instance="a"}', values: 0x60}
    alert_rule_test:
      - {alertname: LictorDNSTokenMissing, eval_time: 1m}
      - alertname: LictorDNSTokenMissing
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, dc: bad, job: lictor, instance: a}
            exp_annotations:
              summary: DNS on a has no valid ACL token
              description: >-
                Services are NXDOMAIN. Run lictor check-security against that agent.
                This alert also fires if DNS is queried without a token, and the anonymous token cannot read the consul service and the agent's node.
  - name: SyncFailing
    interval: 1m
    input_series:
      - {series: 'consul_agent_sync_failures{job="lictor", dc="bad", instance="a"}', values: 1x60}
      - {series: 'consul_agent_sync_failures{job="lictor", dc="good", instance="a"}', values: 0x60}
    alert_rule_test:
      - {alertname: LictorSyncFailing, eval_time: 1m}
      - alertname: LictorSyncFailing
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, dc: bad, job: lictor, instance: a}
            exp_annotations:
              summary: a cannot sync services or checks to the catalog
              description: Failed services may still be reported as healthy. Run lictor troubleshoot service NAME on that node.
  - name: ExternalChecksUnassigned
    interval: 1m
    input_series:
      - {series: 'consul_external_checks_unassigned{job="lictor", dc="bad", instance="a"}', values: 3x60}
      - {series: 'consul_external_checks_unassigned{job="lictor", dc="bad", instance="b"}', values: 0x60}
      - {series: 'consul_external_checks_unassigned{job="lictor", dc="good", instance="a"}', values: 0x29 3 0x30}
    alert_rule_test:
      - {alertname: LictorExternalChecksUnassigned, eval_time: 1m}
      - alertname: LictorExternalChecksUnassigned
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, dc: bad}
            exp_annotations:
              summary: No server in bad can run 3 external checks
              description: Their status does not reflect their targets. Run lictor operator server-checks.
  - name: HeartbeatsInterrupted
    interval: 1m
    input_series:
      - {series: 'consul_cluster_registration_frozen_checks{job="lictor", dc="bad", instance="a"}', values: 20x60}
      - {series: 'consul_cluster_registration_frozen_checks{job="lictor", dc="good", instance="a"}', values: 0x29 20 0x30}
    alert_rule_test:
      - {alertname: LictorHeartbeatsInterrupted, eval_time: 1m}
      - alertname: LictorHeartbeatsInterrupted
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, dc: bad}
            exp_annotations:
              summary: No agent in bad forwards heartbeats to the leader
              description: Cluster registrations keep their last status. Check the agents that have cluster_registration.
  - name: QuotaNearlyFull
    interval: 1m
    input_series:
      - {series: 'consul_quota_utilization{job="lictor", dc="bad", instance="a", quota="q"}', values: 0.8x60}
      - {series: 'consul_quota_utilization{job="lictor", dc="bad", instance="b", quota="q"}', values: 0x60}
      - {series: 'consul_quota_utilization{job="lictor", dc="good", instance="a", quota="q"}', values: 0.79x60}
    alert_rule_test:
      - {alertname: LictorQuotaNearlyFull, eval_time: 1m}
      - alertname: LictorQuotaNearlyFull
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, dc: bad, quota: q}
            exp_annotations:
              summary: Quota q in bad is at least 80% used
              description: Run lictor quota list. Raise the limit or reduce the usage.
  - name: RateLimited
    interval: 1m
    input_series:
      - {series: 'consul_rpc_rate_limit_exceeded{job="lictor", dc="bad", instance="a"}', values: 0+60x60}
      - {series: 'consul_rpc_rate_limit_exceeded{job="lictor", dc="good", instance="a"}', values: 5x60}
    alert_rule_test:
      - {alertname: LictorRateLimited, eval_time: 9m}
      - alertname: LictorRateLimited
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, dc: bad, job: lictor, instance: a}
            exp_annotations:
              summary: Requests to a exceed a rate limit
              description: Find the caller or raise limits.request_limits.
  - name: CrossDatacenterLoadShed
    interval: 1m
    input_series:
      - {series: 'consul_rpc_cross_dc_shed{job="lictor", dc="bad", instance="a"}', values: 0+60x60}
      - {series: 'consul_rpc_cross_dc_shed{job="lictor", dc="good", instance="a"}', values: 5x60}
    alert_rule_test:
      - {alertname: LictorCrossDatacenterLoadShed, eval_time: 9m}
      - alertname: LictorCrossDatacenterLoadShed
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, dc: bad, job: lictor, instance: a}
            exp_annotations:
              summary: a sheds requests to another datacenter
              description: Check the WAN link and the remote servers.
  - name: RenewalFailing
    interval: 1m
    input_series:
      - {series: 'consul_agent_enrollment_renewal_overdue{job="lictor", dc="bad", instance="a"}', values: 1+60x60}
      - {series: 'consul_agent_enrollment_renewal_overdue{job="lictor", dc="good", instance="a"}', values: 0x60}
      - {series: 'consul_agent_enrollment_cert_expiry{job="lictor", dc="good", instance="a"}', values: 3000x60}
      - {series: 'consul_agent_tls_cert_expiry{job="lictor", dc="good", instance="a"}', values: 3000x60}
      - {series: 'consul_server_isLeader{job="lictor", dc="good", instance="a"}', values: 1x60}
    alert_rule_test:
      - {alertname: LictorRenewalFailing, eval_time: 9m}
      - {alertname: LictorCertificateExpiring, eval_time: 30m}
      - {alertname: LictorServerCertificateExpiring, eval_time: 30m}
      - alertname: LictorRenewalFailing
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, dc: bad, job: lictor, instance: a}
            exp_annotations:
              summary: a fails to renew its certificate
              description: >-
                Read the agent's log, and run lictor cluster status.
                This alert also fires for an agent that cannot save its credentials. It does not fire for a removed agent that still runs, because
                Prometheus no longer scrapes that agent.
  - name: PrimaryNotFollowed
    interval: 1m
    input_series:
      - {series: 'consul_agent_enrollment_primary_overdue{job="lictor", dc="bad", instance="a"}', values: 0+60x30}
      - {series: 'consul_agent_enrollment_primary_overdue{job="lictor", dc="good", instance="a"}', values: 0x30}
    alert_rule_test:
      - {alertname: LictorPrimaryNotFollowed, eval_time: 9m}
      - alertname: LictorPrimaryNotFollowed
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, dc: bad, job: lictor, instance: a}
            exp_annotations:
              summary: bad fails to fetch the CA and the WAN keys from the primary datacenter
              description: Run lictor cluster status there.
  - name: CertificateExpiring
    interval: 1m
    input_series:
      - {series: 'consul_agent_tls_cert_expiry{job="lictor", dc="bad", instance="a"}', values: 3600x60}
      - {series: 'consul_agent_tls_cert_expiry{job="lictor", dc="good", instance="a"}', values: 86400x60}
    alert_rule_test:
      - {alertname: LictorCertificateExpiring, eval_time: 4m}
      - alertname: LictorCertificateExpiring
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, dc: bad, job: lictor, instance: a}
            exp_annotations:
              summary: The TLS certificate of a expires within 6 hours
              description: >-
                Renew the certificate and reload the agent. An enrolled agent renews its own, and logs why that fails.
                The notice is short because automatic client certificates are short-lived. Raise the threshold if you renew certificates by hand.
  - name: ServerCertificateExpiring
    interval: 1m
    input_series:
      - {series: 'consul_agent_tls_cert_expiry{job="lictor", dc="bad", instance="a"}', values: 86400x60}
      - {series: 'consul_agent_tls_cert_expiry{job="lictor", dc="good", instance="a"}', values: 86400x60}
      - {series: 'consul_server_isLeader{job="lictor", dc="bad", instance="a"}', values: 0x60}
    alert_rule_test:
      - {alertname: LictorServerCertificateExpiring, eval_time: 4m}
      - alertname: LictorServerCertificateExpiring
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, dc: bad, job: lictor, instance: a}
            exp_annotations:
              summary: The TLS certificate of server a expires within 14 days
              description: Renew the certificate and reload the agent. An enrolled agent renews its own, and logs why that fails.
  - name: AgentCAExpiring
    interval: 1m
    input_series:
      - {series: 'consul_agent_tls_ca_expiry{job="lictor", dc="bad", instance="a"}', values: 2500000x60}
      - {series: 'consul_agent_tls_ca_expiry{job="lictor", dc="bad", instance="b"}', values: 2700000x60}
      - {series: 'consul_agent_tls_ca_expiry{job="lictor", dc="good", instance="a"}', values: 2700000x60}
    alert_rule_test:
      - {alertname: LictorAgentCAExpiring, eval_time: 4m}
      - alertname: LictorAgentCAExpiring
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, dc: bad}
            exp_annotations:
              summary: A TLS CA of the agents in bad expires within 30 days
              description: >-
                Find the agents with consul_agent_tls_ca_expiry. Their logs name the root or intermediate certificate to replace.
                Lower the threshold if your PKI renews short-lived intermediates. See docs/operations/runbook.md#the-agents-ca-expires
  - name: RootCAExpiring
    interval: 1m
    input_series:
      - {series: 'consul_mesh_active_root_ca_expiry{job="lictor", dc="bad", instance="a"}', values: 86400x60}
      - {series: 'consul_mesh_active_root_ca_expiry{job="lictor", dc="good", instance="a"}', values: 8640000x60}
    alert_rule_test:
      - {alertname: LictorRootCAExpiring, eval_time: 4m}
      - alertname: LictorRootCAExpiring
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, dc: bad}
            exp_annotations:
              summary: The mesh root CA of bad expires within 30 days
              description: >-
                Run lictor connect ca set-config in the primary datacenter, with another key type or root. Other changes rotate nothing.
                This also works after the root has expired. See docs/mesh/ca.md#root-rotation
  - name: IntermediateCAExpiring
    interval: 1m
    input_series:
      - {series: 'consul_mesh_active_signing_ca_expiry{job="lictor", dc="bad", instance="a"}', values: 9000000x60}
      - {series: 'consul_mesh_active_signing_ca_lifetime{job="lictor", dc="bad", instance="a"}', values: 31536000x60}
      - {series: 'consul_mesh_active_root_ca_expiry{job="lictor", dc="bad", instance="a"}', values: 90000000x60}
      - {series: 'consul_mesh_active_signing_ca_expiry{job="lictor", dc="renewed", instance="a"}', values: 7200-60x30 10800-60x30}
      - {series: 'consul_mesh_active_signing_ca_lifetime{job="lictor", dc="renewed", instance="a"}', values: 10800x60}
      - {series: 'consul_mesh_active_root_ca_expiry{job="lictor", dc="renewed", instance="a"}', values: 90000000x60}
      - {series: 'consul_mesh_active_signing_ca_expiry{job="lictor", dc="root", instance="a"}', values: 9000000x60}
      - {series: 'consul_mesh_active_signing_ca_lifetime{job="lictor", dc="root", instance="a"}', values: 315360000x60}
      - {series: 'consul_mesh_active_root_ca_expiry{job="lictor", dc="root", instance="a"}', values: 9000000x60}
    alert_rule_test:
      - {alertname: LictorIntermediateCAExpiring, eval_time: 4m}
      - alertname: LictorIntermediateCAExpiring
        eval_time: 29m
        exp_alerts:
          - exp_labels: {severity: warning, dc: bad}
            exp_annotations:
              summary: The intermediate mesh CA of bad was not renewed
              description: Read the leader's log. Check Vault or the primary datacenter.
  - name: VaultTokenExpiring
    interval: 1m
    input_series:
      - {series: 'consul_mesh_vault_token_expiry{job="lictor", dc="bad", instance="a"}', values: 2400-60x60}
      - {series: 'consul_mesh_vault_token_ttl{job="lictor", dc="bad", instance="a"}', values: 3600x60}
      - {series: 'consul_mesh_vault_token_expiry{job="lictor", dc="renewed", instance="a"}', values: 600-60x5 600-60x5 600-60x5 600-60x5 600-60x5 600-60x5}
      - {series: 'consul_mesh_vault_token_ttl{job="lictor", dc="renewed", instance="a"}', values: 600x60}
      - {series: 'consul_mesh_vault_token_expiry{job="lictor", dc="distant", instance="a"}', values: 8640000x60}
      - {series: 'consul_mesh_vault_token_ttl{job="lictor", dc="distant", instance="a"}', values: 31536000x60}
    alert_rule_test:
      - {alertname: LictorVaultTokenExpiring, eval_time: 4m}
      - alertname: LictorVaultTokenExpiring
        eval_time: 29m
        exp_alerts:
          - exp_labels: {severity: warning, dc: bad}
            exp_annotations:
              summary: The Vault token of the mesh CA of bad expires and was not renewed
              description: Check Vault, or set new credentials with lictor connect ca set-config.
  - name: CAUnhealthy
    interval: 1m
    input_series:
      - {series: 'consul_mesh_ca_healthy{job="lictor", dc="bad", instance="a"}', values: 0x60}
      - {series: 'consul_mesh_ca_healthy{job="lictor", dc="bad", instance="b"}', values: 1x26 0x3 1x30}
    alert_rule_test:
      - {alertname: LictorCAUnhealthy, eval_time: 4m}
      - alertname: LictorCAUnhealthy
        eval_time: 29m
        exp_alerts:
          - exp_labels: {severity: critical, job: lictor, dc: bad, instance: a}
            exp_annotations:
              summary: The server a cannot sign mesh certificates
              description: Run lictor troubleshoot leader, which gives the reason.
  - name: VaultFailing
    interval: 1m
    input_series:
      - {series: 'consul_mesh_vault_failures{job="lictor", dc="bad", instance="a"}', values: 0+1x60}
      - {series: 'consul_mesh_vault_failures{job="lictor", dc="once", instance="a"}', values: 0x26 3x34}
    alert_rule_test:
      - {alertname: LictorVaultFailing, eval_time: 10m}
      - alertname: LictorVaultFailing
        eval_time: 29m
        exp_alerts:
          - exp_labels: {severity: warning, job: lictor, dc: bad, instance: a}
            exp_annotations:
              summary: Requests from a to Vault keep failing
              description: Run lictor troubleshoot leader, and read the server's log.
  - name: CertificateSigningFailing
    interval: 1m
    input_series:
      - {series: 'consul_mesh_sign_failures{job="lictor", dc="bad", instance="a"}', values: 0+1x60}
      - {series: 'consul_mesh_sign_failures{job="lictor", dc="once", instance="a"}', values: 0x22 3x38}
    alert_rule_test:
      - {alertname: LictorCertificateSigningFailing, eval_time: 4m}
      - alertname: LictorCertificateSigningFailing
        eval_time: 29m
        exp_alerts:
          - exp_labels: {severity: critical, dc: bad}
            exp_annotations:
              summary: The mesh CA of bad fails to sign certificates
              description: Read the error of a leaf certificate request. Cached certificates work until they expire.
  - name: BackupFailing
    interval: 1m
    input_series:
      - {series: 'consul_snapshot_agent_failures{job="lictor", dc="bad", instance="a"}', values: 0x100 1x30}
      - {series: 'consul_snapshot_agent_failures{job="lictor", dc="bad", instance="b"}', values: _x100 1x30}
      - {series: 'consul_snapshot_agent_failures{job="lictor", dc="good", instance="a"}', values: 5x130}
    alert_rule_test:
      - {alertname: LictorBackupFailing, eval_time: 90m}
      - alertname: LictorBackupFailing
        eval_time: 110m
        exp_alerts:
          - exp_labels: {severity: warning, dc: bad, job: lictor, instance: b}
            exp_annotations:
              summary: Scheduled snapshots failed on b in the last hour
              description: Read the check output of the consul-snapshot service. See docs/operations/backup.md#scheduled-backups
          - exp_labels: {severity: warning, dc: bad, job: lictor, instance: a}
            exp_annotations:
              summary: Scheduled snapshots failed on a in the last hour
              description: Read the check output of the consul-snapshot service. See docs/operations/backup.md#scheduled-backups
  - name: BackupStale
    interval: 1m
    input_series:
      - {series: 'consul_snapshot_agent_age{job="lictor", dc="bad", instance="a"}', values: 100000x60}
      - {series: 'consul_snapshot_agent_age{job="lictor", dc="good", instance="a"}', values: 3600x60}
    alert_rule_test:
      - {alertname: LictorBackupStale, eval_time: 4m}
      - alertname: LictorBackupStale
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, dc: bad}
            exp_annotations:
              summary: The newest snapshot of bad is over 26 hours old
              description: >-
                Read the check output of the consul-snapshot service.
                The threshold allows for daily backups, so lower it if yours are hourly.
                See docs/operations/backup.md#scheduled-backups
  - name: ReplicationFailing
    interval: 1m
    input_series:
      - {series: 'consul_leader_replication_acl_policies_status{job="lictor", dc="bad", instance="a"}', values: 1x60}
      - {series: 'consul_leader_replication_acl_policies_status{job="lictor", dc="good", instance="a"}', values: 1x60}
      - {series: 'consul_leader_replication_config_entries_status{job="lictor", dc="bad", instance="a"}', values: 0x60}
      - {series: 'consul_leader_replication_config_entries_status{job="lictor", dc="good", instance="a"}', values: 1x60}
    alert_rule_test:
      - {alertname: LictorReplicationFailing, eval_time: 9m}
      - alertname: LictorReplicationFailing
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, dc: bad, job: lictor, instance: a}
            exp_annotations:
              summary: ACL or config entry replication fails on a
              description: Check the replication token and the primary datacenter.
  - name: ReplicationSourceReplaced
    interval: 1m
    input_series:
      - {series: 'consul_leader_replication_origin_changed{job="lictor", dc="bad", instance="a", datacenter="dc1", role="primary"}', values: 1x60}
      - {series: 'consul_leader_replication_origin_changed{job="lictor", dc="good", instance="a", datacenter="dc1", role="primary"}', values: 0x60}
    alert_rule_test:
      - {alertname: LictorReplicationSourceReplaced, eval_time: 0m}
      - alertname: LictorReplicationSourceReplaced
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: critical, dc: bad, job: lictor, instance: a, datacenter: dc1, role: primary}
            exp_annotations:
              summary: Replication from dc1 to bad is stopped, because the source has other data than before
              description: Restore the source's snapshot. To replace the replicas instead, run lictor operator accept-source.
  - name: KVReplicationFailing
    interval: 1m
    input_series:
      - {series: 'consul_kv_replication_failures{job="lictor", dc="bad", instance="a"}', values: 0+60x60}
      - {series: 'consul_kv_replication_failures{job="lictor", dc="good", instance="a"}', values: 5x60}
    alert_rule_test:
      - {alertname: LictorKVReplicationFailing, eval_time: 9m}
      - alertname: LictorKVReplicationFailing
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, dc: bad, job: lictor, instance: a}
            exp_annotations:
              summary: KV replication fails on a
              description: Run lictor operator kv-replication.
  - name: KVReplicationBehind
    interval: 1m
    input_series:
      - {series: 'consul_kv_replication_behind_seconds{job="lictor", dc="bad", instance="a"}', values: 1000x60}
      - {series: 'consul_kv_replication_behind_seconds{job="lictor", dc="good", instance="a"}', values: 5x60}
    alert_rule_test:
      - {alertname: LictorKVReplicationBehind, eval_time: 4m}
      - alertname: LictorKVReplicationBehind
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, dc: bad, job: lictor, instance: a}
            exp_annotations:
              summary: KV replication on a is over 15 minutes behind
              description: Run lictor operator kv-replication.
  - name: ReplicasDiffer
    interval: 1m
    input_series:
      - {series: 'consul_raft_verify_mismatches{job="lictor", dc="bad", instance="a"}', values: 0x25 1x35}
      - {series: 'consul_raft_verify_mismatches{job="lictor", dc="bad", instance="b"}', values: 0x60}
      - {series: 'consul_raft_verify_mismatches{job="lictor", dc="good", instance="a"}', values: 0x60}
    alert_rule_test:
      - {alertname: LictorReplicasDiffer, eval_time: 20m}
      - alertname: LictorReplicasDiffer
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, dc: bad}
            exp_annotations:
              summary: The servers of bad hold different data
              description: Run lictor operator verify -last to see the server and the table.
  - name: CommandPanicked
    interval: 1m
    input_series:
      - {series: 'consul_fsm_panics{job="lictor", dc="bad", instance="a"}', values: 0x100 1x30}
      - {series: 'consul_fsm_panics{job="lictor", dc="bad", instance="b"}', values: _x100 1x30}
      - {series: 'consul_fsm_panics{job="lictor", dc="good", instance="a"}', values: 5x130}
    alert_rule_test:
      - {alertname: LictorCommandPanicked, eval_time: 90m}
      - alertname: LictorCommandPanicked
        eval_time: 110m
        exp_alerts:
          - exp_labels: {severity: critical, dc: bad, job: lictor, instance: a}
            exp_annotations:
              summary: A replicated command panicked on a
              description: Search its log for "command panicked" and run lictor operator verify.
          - exp_labels: {severity: critical, dc: bad, job: lictor, instance: b}
            exp_annotations:
              summary: A replicated command panicked on b
              description: Search its log for "command panicked" and run lictor operator verify.
  - name: SingletonWatchIdle
    interval: 1m
    input_series:
      - {series: 'consul_agent_watch_singleton_held{job="lictor", dc="bad", instance="a", key="k"}', values: 0x60}
      - {series: 'consul_agent_watch_singleton_held{job="lictor", dc="good", instance="a", key="k"}', values: 0x60}
      - {series: 'consul_agent_watch_singleton_held{job="lictor", dc="good", instance="b", key="k"}', values: 1x60}
    alert_rule_test:
      - {alertname: LictorSingletonWatchIdle, eval_time: 1m}
      - alertname: LictorSingletonWatchIdle
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, dc: bad, key: k}
            exp_annotations:
              summary: No agent in bad runs the singleton watch k
              description: Search the logs of its agents for "singleton watch failed".
  - name: AuditRecordsLost
    interval: 1m
    input_series:
      - {series: 'consul_audit_lost{job="lictor", dc="bad", instance="a"}', values: 0x25 1x35}
      - {series: 'consul_audit_lost{job="lictor", dc="bad", instance="b"}', values: _x25 1x35}
      - {series: 'consul_audit_lost{job="lictor", dc="good", instance="a"}', values: 5x60}
    alert_rule_test:
      - {alertname: LictorAuditRecordsLost, eval_time: 20m}
      - alertname: LictorAuditRecordsLost
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, dc: bad, job: lictor, instance: a}
            exp_annotations:
              summary: a dropped audit records
              description: Check the audit sink and its disk.
          - exp_labels: {severity: critical, dc: bad, job: lictor, instance: b}
            exp_annotations:
              summary: b dropped audit records
              description: Check the audit sink and its disk.
  - name: FileDescriptorsLow
    interval: 1m
    input_series:
      - {series: 'process_open_fds{job="lictor", dc="bad", instance="a"}', values: 900x60}
      - {series: 'process_open_fds{job="lictor", dc="good", instance="a"}', values: 100x60}
      - {series: 'process_max_fds{job="lictor", dc="bad", instance="a"}', values: 1000x60}
      - {series: 'process_max_fds{job="lictor", dc="good", instance="a"}', values: 1000x60}
    alert_rule_test:
      - {alertname: LictorFileDescriptorsLow, eval_time: 4m}
      - alertname: LictorFileDescriptorsLow
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, dc: bad, job: lictor, instance: a}
            exp_annotations:
              summary: a uses over 80% of its file descriptors
              description: Raise the limit or find the client that holds the connections.
  - name: KubernetesSyncStopped
    interval: 1m
    input_series:
      - {series: 'lictor_k8s_sync_leader{dc="dc1", sync_node="handover", instance="a"}', values: 1x9 stale}
      - {series: 'lictor_k8s_sync_leader{dc="dc1", sync_node="handover", instance="b"}', values: 0x10 1x49}
      - {series: 'lictor_k8s_sync_leader{dc="dc1", sync_node="resigned", instance="a"}', values: 1x9 0x50}
      - {series: 'lictor_k8s_sync_leader{dc="dc1", sync_node="gone", instance="a"}', values: 1x9 stale}
    alert_rule_test:
      - {alertname: LictorKubernetesSyncStopped, eval_time: 11m}
      - alertname: LictorKubernetesSyncStopped
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, dc: dc1, sync_node: resigned}
            exp_annotations:
              summary: The Kubernetes services of resigned in dc1 are not being updated
              description: No replica of lictor-k8s sync is the leader. Check its pods and their logs.
          - exp_labels: {severity: critical, dc: dc1, sync_node: gone}
            exp_annotations:
              summary: The Kubernetes services of gone in dc1 are not being updated
              description: No replica of lictor-k8s sync is the leader. Check its pods and their logs.
  - name: KubernetesSyncUnownedInstances
    interval: 1m
    input_series:
      - {series: 'lictor_k8s_sync_unowned_instances{dc="dc1", sync_node="bad", instance="a"}', values: 3x60}
      - {series: 'lictor_k8s_sync_unowned_instances{dc="dc1", sync_node="good", instance="a"}', values: 3x9 0x50}
    alert_rule_test:
      - {alertname: LictorKubernetesSyncUnownedInstances, eval_time: 20m}
      - alertname: LictorKubernetesSyncUnownedInstances
        eval_time: 40m
        exp_alerts:
          - exp_labels: {severity: warning, dc: dc1, sync_node: bad}
            exp_annotations:
              summary: bad in dc1 has instances that the Kubernetes sync does not update
              description: If consul-k8s left them and no other cluster uses this node name, set -take-over=true.
  - name: ProxyRulesOutdated
    interval: 1m
    input_series:
      - {series: 'consul_mesh_proxy_outdated{data="rules", instance="revoked"}', values: 0+60x10}
      - {series: 'consul_mesh_proxy_outdated{data="rules", instance="election"}', values: 0 20 0x8}
      - {series: 'consul_mesh_proxy_outdated{data="instances", instance="election"}', values: 0+60x10}
    alert_rule_test:
      - {alertname: LictorProxyRulesOutdated, eval_time: 2m}
      - alertname: LictorProxyRulesOutdated
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: critical, data: rules, instance: revoked}
            exp_annotations:
              summary: The built-in proxy revoked may enforce outdated intentions or routes
              description: Search its log for "agent query failed". Check its ACL token, its agent and the leader.
  - name: EnvoyDisconnected
    interval: 1m
    input_series:
      - {series: 'consul_xds_server_proxyDisconnected{job="lictor", instance="a", proxy="gone"}', values: 1x10}
      - {series: 'consul_xds_server_proxyDisconnected{job="lictor", instance="a", proxy="restarted"}', values: _x3 1 1 stale}
      - {series: 'consul_xds_server_certificateRejected{job="lictor", instance="rotated"}', values: 0+4x10}
      - {series: 'consul_xds_server_certificateRejected{job="lictor", instance="scanned"}', values: 0x3 9x7}
    alert_rule_test:
      - {alertname: LictorEnvoyDisconnected, eval_time: 4m}
      - alertname: LictorEnvoyDisconnected
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: critical, job: lictor, instance: a, proxy: gone}
            exp_annotations:
              summary: gone is disconnected from a and gets no new intentions or instances
              description: >-
                Check that Envoy runs, and read its log and the agent's. After a rotation of the agents' CA, restart it with the current CA.
                This alert fires for a registered proxy whose Envoy has been gone for 5 minutes, and while any gRPC client keeps rejecting the agent's
                certificate. Deregister a proxy that you stop for good. After a switch to the built-in proxy, stop Envoy, deregister the proxy and
                register it again.
          - exp_labels: {severity: critical, job: lictor, instance: rotated}
            exp_annotations:
              summary: An Envoy is disconnected from rotated and gets no new intentions or instances
              description: >-
                Check that Envoy runs, and read its log and the agent's. After a rotation of the agents' CA, restart it with the current CA.
                This alert fires for a registered proxy whose Envoy has been gone for 5 minutes, and while any gRPC client keeps rejecting the agent's
                certificate. Deregister a proxy that you stop for good. After a switch to the built-in proxy, stop Envoy, deregister the proxy and
                register it again.
  - name: EnvoyRejectingUpdates
    interval: 1m
    input_series:
      - {series: 'consul_xds_server_nacks{job="lictor", instance="rejecting"}', values: 0+1x10 10x10}
      - {series: 'consul_xds_server_nacks{job="lictor", instance="once"}', values: 0x4 3x15}
      - {series: 'consul_xds_server_nacks{job="lictor", instance="restarted"}', values: 9x3 stale 0x15}
    alert_rule_test:
      - {alertname: LictorEnvoyRejectingUpdates, eval_time: 5m}
      - alertname: LictorEnvoyRejectingUpdates
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: critical, job: lictor, instance: rejecting}
            exp_annotations:
              summary: An Envoy keeps rejecting updates from rejecting, and may enforce outdated intentions
              description: Search the agent's log for "NACK", which gives the proxy and Envoy's reason.
      - {alertname: LictorEnvoyRejectingUpdates, eval_time: 14m}
  - name: EnvoyConfigInvalid
    interval: 1m
    input_series:
      - {series: 'consul_xds_server_generationErrors{job="lictor", instance="once"}', values: 0x99 1x100}
      - {series: 'consul_xds_server_generationErrors{job="lictor", instance="before-first-scrape"}', values: _x100 1x100}
      - {series: 'consul_xds_server_generationErrors{job="lictor", instance="healthy"}', values: 0x200}
      - {series: 'consul_xds_server_generationErrors{job="lictor", instance="new"}', values: _x100 0x100}
      - {series: 'consul_xds_server_generationErrors{job="lictor", instance="restarted"}', values: 3x99 stale _x2 0x97}
      - {series: 'consul_xds_server_generationErrors{job="lictor", instance="old-count-after-outage"}', values: 3x20 stale _x78 3x100}
    alert_rule_test:
      - {alertname: LictorEnvoyConfigInvalid, eval_time: 99m}
      - alertname: LictorEnvoyConfigInvalid
        eval_time: 110m
        exp_alerts:
          - exp_labels: {severity: warning, job: lictor, instance: once}
            exp_annotations:
              summary: once left out a part of an Envoy's configuration in the last hour
              description: >-
                Search the agent's log for "failed to generate", which gives the proxy and the cause.
                This alert ends an hour after the last new error, even if the cause remains. Envoy lacks that part of its configuration until you fix
                it.
          - exp_labels: {severity: warning, job: lictor, instance: before-first-scrape}
            exp_annotations:
              summary: before-first-scrape left out a part of an Envoy's configuration in the last hour
              description: >-
                Search the agent's log for "failed to generate", which gives the proxy and the cause.
                This alert ends an hour after the last new error, even if the cause remains. Envoy lacks that part of its configuration until you fix
                it.
      - {alertname: LictorEnvoyConfigInvalid, eval_time: 170m}
  - name: EnvoyWaitingForConfig
    interval: 1m
    input_series:
      - {series: 'consul_xds_server_streamsWaiting{job="lictor", instance="stuck"}', values: 1x10}
      - {series: 'consul_xds_server_streamsWaiting{job="lictor", instance="rollout"}', values: 1 0 2 1 0 3 1 0 1 1 1}
      - {series: 'consul_xds_server_streamsWaiting{job="lictor", instance="restarted"}', values: 0x5 stale _ 40 9 2}
    alert_rule_test:
      - {alertname: LictorEnvoyWaitingForConfig, eval_time: 4m}
      - alertname: LictorEnvoyWaitingForConfig
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, job: lictor, instance: stuck}
            exp_annotations:
              summary: An Envoy is connected to stuck, but gets no configuration
              description: Check that its proxy ID is registered and that the cluster has a leader, and read the agent's log.
  # The leader changes from a to b after 6 minutes. A pending peering has no series until it is established.
  - name: PeeringUnhealthy
    interval: 1m
    input_series:
      - {series: 'consul_peering_healthy{job="lictor", dc="dc1", instance="a", peer_name="down"}', values: 0x6 stale}
      - {series: 'consul_peering_healthy{job="lictor", dc="dc1", instance="b", peer_name="down"}', values: _x8 0x10}
      - {series: 'consul_peering_healthy{job="lictor", dc="dc1", instance="a", peer_name="reconnected"}', values: 1x6 stale}
      - {series: 'consul_peering_healthy{job="lictor", dc="dc1", instance="b", peer_name="reconnected"}', values: _x8 0 0 1x8}
      - {series: 'consul_peering_healthy{job="lictor", dc="dc1", instance="b", peer_name="pending"}', values: _x15 1x3}
      - {series: 'consul_peering_healthy{job="lictor", dc="dc1", instance="a", peer_name="deleted"}', values: 1 1 0 0 stale}
    alert_rule_test:
      - {alertname: LictorPeeringUnhealthy, eval_time: 2m}
      - alertname: LictorPeeringUnhealthy
        eval_time: 7m
        exp_alerts: &peeringDown
          - exp_labels: {severity: warning, dc: dc1, peer_name: down}
            exp_annotations:
              summary: The peering of dc1 with down is failing, so the health of imported services may be stale
              description: >-
                Run lictor peering read -name down, and read the leader's log.
                This alert does not fire for a peering that is still pending, or that the peer has deleted.
      - {alertname: LictorPeeringUnhealthy, eval_time: 9m, exp_alerts: *peeringDown}
      - {alertname: LictorPeeringUnhealthy, eval_time: 11m, exp_alerts: *peeringDown}
      - {alertname: LictorPeeringUnhealthy, eval_time: 18m, exp_alerts: *peeringDown}
