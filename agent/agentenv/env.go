// Package agentenv holds the state that an agent's components share, so that none of them depends on the agent itself.
package agentenv

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"lictor/agent/config"
	"lictor/agent/token"
	"lictor/gossip"
	"lictor/internal/acl"
	"lictor/internal/atrest"
	"lictor/internal/telemetry"
)

// Env holds the configuration, identity and lifetime that all components of an agent share.
// The agent fills it in during startup, before it starts the components that read it.
type Env struct {
	Cfg     *config.Config                // as loaded at startup
	Current atomic.Pointer[config.Config] // with reloads applied
	NodeID  string
	Started time.Time
	Log     *slog.Logger
	Metrics *telemetry.Registry
	Tokens  *token.Store
	Keyring atrest.Ring // keys for encryption at rest

	Ctx      context.Context // canceled when the agent stops
	Tasks    sync.WaitGroup  // goroutines that shutdown waits for
	Cleanups cleanups
	Fail     func(error) // reports a fatal error, which stops the agent

	DiskFault func(step string) error // nil outside tests; see agent.Config
}

// DataDir returns the data directory, or "" in dev mode, where nothing is persisted.
func (e *Env) DataDir() string {
	if e.Cfg.Node.DevMode {
		return ""
	}
	return e.Cfg.Node.DataDir
}

// Primary returns the primary datacenter, or "" if this datacenter is the primary.
func (e *Env) Primary() string {
	if p := e.Cfg.Federate.Primary; p != e.Cfg.Node.Datacenter {
		return p
	}
	return ""
}

// ReplicatesTokens reports whether ACL token replication is enabled.
func (e *Env) ReplicatesTokens() bool { return e.Cfg.ACL.TokenReplication }

// SignsAgentCerts reports whether this server issues certificates to client agents.
func (e *Env) SignsAgentCerts() bool {
	return e.Cfg.Auto.Encrypt.AllowTLS || e.Cfg.Auto.Config.Authorization.Enabled
}

// HasCA reports whether the built-in CA is in use.
func (e *Env) HasCA() bool { return e.Cfg.Mesh.Connect.Enabled || e.SignsAgentCerts() }

// AutoCert reports whether this agent gets its certificate from the servers.
func (e *Env) AutoCert() bool { return e.Cfg.Auto.Encrypt.TLS || e.Cfg.Auto.Config.Enabled }

// ACLDefaults returns the policy that applies when no rule matches.
func (e *Env) ACLDefaults() acl.Defaults {
	return acl.Defaults{AllowAll: e.Cfg.ACL.DefaultPolicy == "allow", KeyList: e.Cfg.ACL.KeyListPolicy}
}

// WANTransport returns the configured WAN gossip transport.
func (e *Env) WANTransport() gossip.Transport {
	return gossip.ParseTransport(e.Cfg.Gossip.WAN.Transport)
}
