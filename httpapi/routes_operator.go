package httpapi

import (
	"lictor/gossip"
	"lictor/health/external"
	"lictor/httpapi/spec"
	"lictor/internal/quota"
	"lictor/internal/replicator"
	"lictor/internal/top"
	"lictor/internal/wanroute"
	"lictor/kv/replication"
	"lictor/raftstore"
	"lictor/raftstore/autopilot"
	"lictor/raftstore/verify"
)

var relayParam = spec.Int("relay-factor", "Relay each member's response through this many other members, from 0 to 5.")

func statusRoutes(s *Server) []route {
	status := statusHandler{s}
	snapshot := snapshotHandler{s}
	return []route{
		on("/v1/status/leader", bind(get, status.leader, spec.Operation{
			Summary:  "Read the Raft address of the leader, or `\"\"` if none is known.",
			Features: spec.Datacenter,
			Response: "",
		})),
		on("/v1/status/peers", bind(get, status.peers, spec.Operation{
			Summary:  "List the Raft addresses of the servers.",
			Features: spec.Datacenter,
			Response: []string{},
		})),
		on("/v1/snapshot", bind(get, snapshot.save, spec.Operation{
			Summary:    "Save a snapshot of the servers' state. `X-Consul-Index` is its index.",
			Permission: "`acl:write`.",
			Features:   spec.Datacenter | spec.Consistency,
			Params: []spec.Param{
				spec.String("format", "`lictor` (the default), or `consul` for a snapshot that Consul 1.21 can restore."),
				spec.String("consul-version", "With `format=consul`, the version to export for, such as `1.16.4`. "+
					"Check that `X-Lictor-Snapshot-Consul-Version` is set: Consul ignores the parameter."),
			},
			Response: spec.Media("application/x-gzip"),
		}), bind(put, snapshot.restore, spec.Operation{
			Summary:    "Replace the servers' state with a snapshot of Lictor or Consul.",
			Permission: "`acl:write`.",
			Features:   spec.Datacenter,
			Params: []spec.Param{
				spec.Flag("initial", "Restore only on a leader that still awaits its first snapshot (`await_restore`). Other servers return 409. Excludes `dc`."),
			},
			Request: spec.Binary,
			Variants: []spec.Variant{
				{Status: 200, When: "For a Consul snapshot, row counts by kind and the skipped or changed records", Body: raftstore.Imported{}},
			},
		})),
	}
}

func operatorRoutes(s *Server) []route {
	h := operatorHandler{s}
	keyring := keyringHandler{s}
	catalogs := catalogHandler{s}
	return []route{
		on("/v1/operator/raft/configuration", bind(get, h.raftConfiguration, spec.Operation{
			Summary:    "List the Raft peers.",
			Permission: "`operator:read`.",
			Features:   spec.Datacenter,
			Params:     []spec.Param{spec.Flag("stale", "Let any server respond, even without a leader.")},
			Response:   raftConfiguration{},
		})),
		on("/v1/operator/raft/peer", bind(del, h.raftRemovePeer, spec.Operation{
			Summary:    "Remove a server from Raft. Give either `id` or `address`.",
			Permission: "`operator:write`.",
			Features:   spec.Datacenter,
			Params: []spec.Param{
				spec.String("id", "The server's node ID."),
				spec.String("address", "The server's Raft address, as IP:port."),
			},
		})),
		on("/v1/operator/raft/transfer-leader", bind(post, h.raftTransferLeader, spec.Operation{
			Summary:    "Transfer leadership to another voter.",
			Permission: "`operator:write`.",
			Features:   spec.Datacenter,
			Params:     []spec.Param{spec.String("id", "The node ID of the new leader. If omitted, the leader chooses.")},
			Response:   transferResult{},
		})),
		on("/v1/operator/autopilot/configuration", bind(get, h.autopilotConfiguration, spec.Operation{
			Summary:    "Read the autopilot configuration.",
			Permission: "`operator:read`.",
			Features:   spec.Datacenter | spec.Consistency,
			Response:   autopilot.Config{},
		}), bind(put, h.autopilotConfigure, spec.Operation{
			Summary:    "Replace the autopilot configuration. Omitted fields get their defaults. Returns `false` if `cas` does not match.",
			Permission: "`operator:write`.",
			Features:   spec.Datacenter,
			Params:     []spec.Param{spec.Int("cas", "Write only if this is the configuration's `ModifyIndex`.")},
			Request:    autopilot.Config{},
			Response:   true,
		})),
		on("/v1/operator/autopilot/health", bind(get, h.autopilotHealth, spec.Operation{
			Summary:    "Read the health of each server, and how many may fail.",
			Permission: "`operator:read`.",
			Features:   spec.Datacenter,
			Response:   clusterHealth{},
			Variants:   []spec.Variant{{Status: 429, When: "A server is unhealthy", Body: clusterHealth{}}},
		})),
		on("/v1/operator/autopilot/state", bind(get, h.autopilotState, spec.Operation{
			Summary:    "Read autopilot's view of the servers: roles, redundancy zones, upgrade state and differing settings.",
			Permission: "`operator:read`.",
			Features:   spec.Datacenter,
			Response:   AutopilotState{},
		})),
		on("/v1/operator/keyring", bind(get, keyring.list, spec.Operation{
			Summary:    "List the gossip keys of each pool, with the number of members that have each.",
			Permission: "`keyring:read`.",
			Features:   spec.Datacenter,
			Params: []spec.Param{
				relayParam,
				spec.Bool("local-only", "Ask only the local datacenter's LAN pool."),
			},
			Response: []gossip.KeyringResponse{},
		}), bind(post, keyring.install, spec.Operation{
			Summary:    "Install a gossip key on all members.",
			Permission: "`keyring:write`.",
			Features:   spec.Datacenter,
			Params:     []spec.Param{relayParam},
			Request:    keyringBody{},
		}), bind(put, keyring.use, spec.Operation{
			Summary:    "Make an installed gossip key the primary key.",
			Permission: "`keyring:write`.",
			Features:   spec.Datacenter,
			Params:     []spec.Param{relayParam},
			Request:    keyringBody{},
		}), bind(del, keyring.remove, spec.Operation{
			Summary:    "Remove a gossip key other than the primary key.",
			Permission: "`keyring:write`.",
			Features:   spec.Datacenter,
			Params:     []spec.Param{relayParam},
			Request:    keyringBody{},
		})),
		on("/v1/operator/usage", bind(get, catalogs.usage, spec.Operation{
			Summary:    "Count the nodes, services and instances of a datacenter.",
			Permission: "`operator:read`.",
			Features:   spec.Read,
			Params:     []spec.Param{spec.Flag("global", "Include all datacenters.")},
			Response:   usageResponse{},
		})),
		on("/v1/operator/top", bind(get, h.top, spec.Operation{
			Summary: "List the [heaviest callers](../operations/troubleshooting.md#the-servers-are-overloaded) of the last `WindowSeconds`. " +
				"A server with an `Error` is missing from the sums. Needs no leader.",
			Permission: "`operator:read`. Names are shown only if the token may read them.",
			Features:   spec.Datacenter,
			Params: []spec.Param{
				spec.String("sort", "`requests` (the default), `writes`, `bytes` or `blocking`."),
				spec.Int("limit", "The rows of each table: 10 by default, at most 100."),
			},
			Response: top.Report{},
		})),
		on("/v1/operator/server-checks", bind(get, h.serverChecks, spec.Operation{
			Summary:    "Report which servers run the checks of [external services](../guides/external-services.md), and the checks that none can run.",
			Permission: "`operator:read`.",
			Features:   spec.Datacenter,
			Response:   external.Status{},
		})),
		on("/v1/operator/quota", bind(get, h.quotaGet, spec.Operation{
			Summary:    "List the [quotas](quotas.md) with their usage.",
			Permission: "`operator:read`.",
			Features:   spec.Datacenter,
			Response:   []quota.Status{},
		})),
		on("/v1/operator/quota/", bind(get, h.quotaGet, spec.Operation{
			Path:       "{name}",
			Summary:    "Read a quota with its usage.",
			Permission: "`operator:read`.",
			Features:   spec.Datacenter,
			Response:   quota.Status{},
		}), bind(put, h.quotaSet, spec.Operation{
			Path:       "{name}",
			Summary:    "Create or replace a quota. The usage fields of a read are accepted and ignored.",
			Permission: "`operator:write`.",
			Features:   spec.Datacenter,
			Request:    quota.Quota{},
			Response:   true,
		}), bind(del, h.quotaDelete, spec.Operation{
			Path:       "{name}",
			Summary:    "Delete a quota.",
			Permission: "`operator:write`.",
			Features:   spec.Datacenter,
			Response:   true,
		})),
		on("/v1/operator/verify", bind(get, h.verifyReport, spec.Operation{
			Summary:    "Read the latest replica verification. `Time` is null if the leader has run none since it started.",
			Permission: "`operator:read`.",
			Features:   spec.Datacenter,
			Response:   verify.Report{},
		}), bind(post, h.verify, spec.Operation{
			Summary:    "Compare the servers' states now. Returns 200 with the `Status` `equal`, `different` or `not-compared`.",
			Permission: "`operator:write`.",
			Features:   spec.Datacenter,
			Response:   verify.Report{},
		})),
		on("/v1/operator/gateway-federation", bind(get, h.gatewayFederation, spec.Operation{
			Summary:    "Report this server's routes to other datacenters through mesh gateways, with the last attempt of each. A client agent returns 400.",
			Permission: "`operator:read`, or `agent:write` for this node, which `acl.tokens.agent_recovery` has before the primary is reached.",
			Response:   wanroute.Status{},
		})),
		on("/v1/operator/kv-replication", bind(get, h.kvReplication, spec.Operation{
			Summary: "Read the status of each replicated KV prefix. `State` is `waiting`, `copying`, `following` or `failing`. Counts start with the " +
				"current leader.",
			Permission: "`operator:read`.",
			Features:   spec.Datacenter,
			Response:   replication.Statuses{},
		})),
		on("/v1/operator/federation-state/", bind(del, h.deleteFederationState, spec.Operation{
			Path:       "{name}",
			Summary:    "Delete the federation state of a removed datacenter. Returns 409 while it has live servers." + notFederated,
			Permission: "`operator:write`.",
			Features:   spec.Datacenter,
			Response:   true,
		})),
		on("/v1/operator/accept-source", bind(post, h.acceptSource, spec.Operation{
			Summary: "Resume [stopped replication](../operations/runbook.md#a-replication-source-was-replaced) from a datacenter whose data has another " +
				"origin than before. Its data replaces the replicas. Returns 400 if none is stopped.",
			Permission: "`operator:write`.",
			Features:   spec.Datacenter,
			Params:     []spec.Param{spec.String("source", "The datacenter to replicate from. Required.")},
			Response:   replicator.Accepted{},
		})),
		on("/v1/operator/gateway-federation/enable", bind(post, h.enableGatewayFederation, spec.Operation{
			Summary: "Let `connect.enable_mesh_gateway_wan_federation` take effect in a datacenter that was not founded with it. " +
				"Returns 400 if a server is down or lacks the key.",
			Permission: "`operator:write`.",
			Features:   spec.Datacenter,
			Response:   true,
		})),
		on("/v1/operator/upgrade", bind(get, h.upgradeStatus, spec.Operation{
			Summary:    "Read the [upgrade status](../operations/upgrade.md): each server's release, and the oldest release for a rollback.",
			Permission: "`operator:read`.",
			Features:   spec.Datacenter,
			Response:   raftstore.UpgradeStatus{},
		})),
		on("/v1/operator/upgrade/finalize", bind(post, h.upgradeFinalize, spec.Operation{
			Summary:    "Finalize an upgrade. Returns 400 if a server is down or not upgraded.",
			Permission: "`operator:write`.",
			Features:   spec.Datacenter,
			Response:   raftstore.UpgradeStatus{},
		})),
	}
}
