// Package base holds the state that an agent's components share, so that none of them depends on the agent itself.
package base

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
}

// DataDir is where what outlives the process is kept; "" keeps nothing.
func (e *Env) DataDir() string {
	if e.Cfg.Node.DevMode {
		return ""
	}
	return e.Cfg.Node.DataDir
}

// Primary is the datacenter that owns ACLs and configuration entries; "" if it is this one.
func (e *Env) Primary() string {
	if p := e.Cfg.Federate.Primary; p != e.Cfg.Node.Datacenter {
		return p
	}
	return ""
}

// ReplicatesTokens tells whether the tokens of the primary datacenter are copied.
func (e *Env) ReplicatesTokens() bool { return e.Cfg.ACL.TokenReplication }

// SignsAgentCerts tells whether this server gives certificates to clients.
func (e *Env) SignsAgentCerts() bool {
	return e.Cfg.Auto.Encrypt.AllowTLS || e.Cfg.Auto.Config.Authorization.Enabled
}

// HasCA tells whether the servers have a certificate authority in the replicated state.
func (e *Env) HasCA() bool { return e.Cfg.Mesh.Connect.Enabled || e.SignsAgentCerts() }

// AutoCert tells whether the servers give this agent its certificate.
func (e *Env) AutoCert() bool { return e.Cfg.Auto.Encrypt.TLS || e.Cfg.Auto.Config.Enabled }

// ACLDefaults are what holds where no rule speaks.
func (e *Env) ACLDefaults() acl.Defaults {
	return acl.Defaults{AllowAll: e.Cfg.ACL.DefaultPolicy == "allow", KeyList: e.Cfg.ACL.KeyListPolicy}
}

// WANTransport is how this agent wants WAN gossip to travel.
func (e *Env) WANTransport() gossip.Transport {
	return gossip.ParseTransport(e.Cfg.Gossip.WAN.Transport)
}
