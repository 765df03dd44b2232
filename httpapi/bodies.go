package httpapi

import (
	"encoding/json"

	"lictor/gossip"
	aclstore "lictor/internal/acl/store"
)

// Request bodies that have no domain type. The reference shows the fields of an alias in place.
type (
	bootstrapRequest  = struct{ BootstrapSecret string }
	agentToken        = struct{ Token string }
	checkUpdate       = struct{ Status, Output string }
	connectionRequest = struct{ Target, ClientCertURI, ClientCertSerial string }

	tokenRequest = struct {
		ExpirationTTL jsonDuration
		Name          string // ignored; a label of Consul 2.0
		aclstore.Token
	}
	caConfiguration = struct {
		Provider                 string
		Config                   json.RawMessage
		State                    json.RawMessage
		ForceWithoutCrossSigning bool
		CreateIndex, ModifyIndex uint64
	}
	virtualIPRequest = struct {
		Service    string
		ManualVIPs []string
	}
)

// Response bodies that have no domain type.
type (
	createdID      = struct{ ID string }
	intentionCheck = struct{ Allowed bool }
	peeringToken   = struct{ PeeringToken string }
	transferResult = struct{ Success bool }

	bootstrapToken struct {
		ID string // the same as SecretID
		*aclstore.Token
	}
	expandedToken struct {
		*aclstore.Token
		ExpandedPolicies                                           []*aclstore.Policy
		ExpandedRoles                                              []*aclstore.Role
		NamespaceDefaultPolicyIDs, NamespaceDefaultRoleIDs         []string
		AgentACLDefaultPolicy, AgentACLDownPolicy, ResolvedByAgent string
	}
	decision struct {
		authorization
		Allow bool
	}
	connectionDecision = struct {
		Authorized bool
		Reason     string
	}
	virtualIPResult = struct {
		Found          bool
		UnassignedFrom []peeredServiceName
	}
	raftConfiguration = struct {
		Servers []raftServer
		Index   uint64
	}
	clusterHealth struct {
		Healthy          bool
		FailureTolerance int
		Servers          []serverHealth
	}
)

// AgentSelf is the response of /v1/agent/self.
type AgentSelf struct {
	Config      SelfConfig
	DebugConfig map[string]any
	Coord       gossip.Coordinate
	Member      Member
	Stats       map[string]map[string]string
	Meta        map[string]string
	XDS         map[string]any `json:"xDS"`
}

// SelfConfig identifies an agent and its build.
type SelfConfig struct {
	Datacenter        string
	PrimaryDatacenter string
	NodeName          string
	NodeID            string
	Revision          string
	Server            bool
	Version           string
	BuildDate         string
}

// An AtRestReport counts the stored data by encryption key.
type AtRestReport struct {
	File    string      // key file path, or ""
	Writes  string      // ID of the active key; "" is plaintext
	Under   []AtRestUse // keys in use, and plaintext as ""
	Unused  []string    // keys that can be removed from the file
	Done    bool        // all data uses the active key
	Restart bool        // raft.db may hold deleted data until the next start compacts it
}

// An AtRestUse counts the data encrypted with one key.
type AtRestUse struct {
	Key       string
	Entries   int // Raft log entries
	Snapshots int // Raft snapshots
	Files     int // registrations, tokens, the auto_config response and Raft states that a resync has set aside
}

// SecurityFinding is an insecure setting and its fix.
type SecurityFinding struct {
	Key     string // configuration key
	Text    string // description of the risk
	Close   string // configuration line or command
	Warning bool   `json:",omitempty"` // the setting is secure, but breaks a feature; only with warnings
}
