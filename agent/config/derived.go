package config

import (
	"path/filepath"

	"lictor/agent/datadir"
	"lictor/gossip"
	"lictor/internal/acl"
)

// DataDir returns the directory of the agent's files: data_dir, or its subdirectory if it is adopted from Consul.
// It returns "" in dev mode, where nothing is persisted.
func (c *Config) DataDir() string {
	if c.Node.DevMode {
		return ""
	}
	if c.Node.Adopted {
		return filepath.Join(c.Node.DataDir, datadir.Subdir)
	}
	return c.Node.DataDir
}

// NeedsRestore reports whether this server must not serve an empty state. On an adopted directory that outlasts await_restore.
func (c *Config) NeedsRestore() bool { return c.Server.AwaitRestore || c.Node.Adopted }

// Primary returns the primary datacenter, or "" if this datacenter is the primary.
func (c *Config) Primary() string {
	if c.Federate.Primary == c.Node.Datacenter {
		return ""
	}
	return c.Federate.Primary
}

// SignsAgentCerts reports whether this server issues certificates to client agents.
func (c *Config) SignsAgentCerts() bool {
	return c.Auto.Encrypt.AllowTLS || c.Auto.Config.Authorization.Enabled
}

// HasCA reports whether the built-in CA is in use.
func (c *Config) HasCA() bool { return c.Mesh.Connect.Enabled || c.SignsAgentCerts() }

// AutoCert reports whether this agent gets its certificate from the servers.
func (c *Config) AutoCert() bool { return c.Auto.Encrypt.TLS || c.Auto.Config.Enabled }

// ACLDefaults returns the policy that applies when no rule matches.
func (c *Config) ACLDefaults() acl.Defaults {
	return acl.Defaults{AllowAll: c.ACL.DefaultPolicy == "allow", KeyList: c.ACL.KeyListPolicy}
}

// DeniesIntentions reports whether mesh traffic that matches no intention is denied. It falls back to the ACL default policy.
func (c *Config) DeniesIntentions() bool {
	if policy := c.Mesh.Intentions; policy != "" {
		return policy == "deny"
	}
	return c.ACL.Enabled && c.ACL.DefaultPolicy == "deny"
}

// WANTransport returns the configured WAN gossip transport.
func (c *Config) WANTransport() gossip.Transport {
	return gossip.ParseTransport(c.Gossip.WAN.Transport)
}
