package httpapi

import (
	"lictor/httpapi/spec"
	"lictor/internal/enrollment"
)

func enrollmentRoutes(s *Server) []route {
	const admin = "`acl:write` and `operator:write`."
	h := enrollmentHandler{s}
	return []route{
		on("/v1/operator/cluster", bind(get, h.status, spec.Operation{
			Summary:    "Read the certificate settings and the enrolled hosts. Returns 400 in a cluster without enrollment.",
			Permission: "`operator:read`. Nodes are filtered by `node:read`.",
			Features:   spec.Datacenter,
			Response:   enrollment.Status{},
		})),
		on("/v1/operator/cluster/ca", bind(get, h.roots, spec.Operation{
			Summary:  "Read the CA certificates that agents trust. The list is empty in a cluster without enrollment.",
			Features: spec.Read,
			Response: enrollment.Roots{},
		})),
		on("/v1/operator/cluster/targets", bind(get, h.targets, spec.Operation{
			Summary:    "List the servers, and the client agents that have not left, for Prometheus's `http_sd_configs`.",
			Permission: "Filtered by `agent:read`, which the token needs for at least one agent.",
			Features:   spec.Datacenter,
			Response:   []enrollment.TargetGroup{},
		})),
		on("/v1/operator/cluster/tokens", bind(get, h.listTokens, spec.Operation{
			Summary:    "List the join tokens, without their secrets.",
			Permission: "`operator:read`.",
			Features:   spec.Datacenter,
			Response:   []enrollment.TokenRecord{},
		})),
		on("/v1/operator/cluster/token", bind(put, h.createToken, spec.Operation{
			Summary:    "Create a join token.",
			Permission: admin,
			Features:   spec.Datacenter,
			Request:    enrollment.TokenRequest{},
			Response:   enrollment.CreatedToken{},
		})),
		on("/v1/operator/cluster/token/", bind(del, h.revokeToken, spec.Operation{
			Summary:    "Revoke a join token. Hosts that used it stay enrolled.",
			Permission: admin,
			Features:   spec.Datacenter,
			Path:       "{id}",
			Response:   true,
		})),
		on("/v1/operator/cluster/host/", bind(del, h.remove, spec.Operation{
			Summary:    "Evict a host from Raft, gossip and the catalog, delete its ACL tokens and block its name.",
			Permission: admin,
			Features:   spec.Datacenter,
			Path:       "{node}",
			Params: []spec.Param{
				spec.Flag("free", "Let another host take the name. Also works after an earlier removal."),
				spec.Flag("force", "Remove a server that is alive."),
			},
			Response: enrollment.Removed{},
		})),
		on("/v1/operator/cluster/rotate-ca", bind(put, h.rotateCA, spec.Operation{
			Summary:    "Run a step of the agent CA's rotation. Returns 409 if live agents or datacenters still lack the previous step after 20 seconds.",
			Permission: admin,
			Features:   spec.Datacenter,
			Request:    enrollment.RotateRequest{},
			Response:   enrollment.Rotated{},
		})),
		on("/v1/operator/cluster/rotate-gossip-key", bind(put, h.rotateGossipKey, spec.Operation{
			Summary:    "Install a new gossip key, make it the primary key, and remove all others.",
			Permission: "`keyring:write`.",
			Features:   spec.Datacenter,
			Response:   true,
		})),
		on("/v1/operator/cluster/rotate-wan-key", bind(put, h.rotateWANKey, spec.Operation{
			Summary:    "Replace the WAN gossip key of an enrolled federation, in its primary. Returns 409 if a datacenter lags for 20 seconds.",
			Permission: "`keyring:write`.",
			Features:   spec.Datacenter,
			Params:     []spec.Param{spec.Flag("force", "Continue although a datacenter lags.")},
			Response:   true,
		})),
		on("/v1/operator/cluster/datacenter/retire", bind(put, h.retire, spec.Operation{
			Summary:    "Retire a secondary datacenter, and revoke its credential and its replication token.",
			Permission: admin,
			Features:   spec.Datacenter,
			Request:    enrollment.RetireRequest{},
			Response:   true,
		})),
		on("/v1/operator/cluster/datacenter/promote", bind(put, h.promote, spec.Operation{
			Summary:    "Make this datacenter the primary, and retire the former one. Every datacenter's servers then need a restart.",
			Permission: admin,
			Features:   spec.Datacenter,
			Request:    enrollment.PromoteRequest{},
			Response:   true,
		})),
		on("/v1/operator/cluster/datacenter/join", bind(put, h.rejoin, spec.Operation{
			Summary:    "Connect a datacenter that was federated to the primary again.",
			Permission: admin,
			Features:   spec.Datacenter,
			Request:    enrollment.RejoinRequest{},
			Response:   true,
		})),
		on("/v1/operator/cluster/adopt", bind(put, h.adopt, spec.Operation{
			Summary:    "Turn on enrollment with the CA that the agents already trust. This ends the way back to Consul.",
			Permission: admin,
			Features:   spec.Datacenter,
			Request:    enrollment.AdoptRequest{},
			Response:   true,
		})),
	}
}
