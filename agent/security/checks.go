package security

import (
	"cmp"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"slices"

	"lictor/agent/config"
	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/foundation/tlsconfig"
)

// A check detects one kind of insecure setting.
type check struct {
	key    string
	detect func(s *Checker, c *config.Config) (text string)
	fix    string
}

// checks lists the checks of lictor check-security.
func checks() []check {
	return []check{
		{"addresses.http", plaintextHTTP, "ports { http = -1 https = 8501 }, or addresses { http = \"127.0.0.1\" }"},
		{"addresses.grpc", func(_ *Checker, c *config.Config) string {
			address := reachableAddress(c.Network.Endpoints.GRPC)
			return when(address != "", fmt.Sprintf("xDS is served in plaintext at %s, tokens and private keys included", address))
		}, "ports { grpc = -1 grpc_tls = 8503 }, or addresses { grpc = \"127.0.0.1\" }"},
		{"acl.enabled", func(s *Checker, c *config.Config) string {
			if followsServers(s, c) {
				return when(!c.ACL.Enabled, followsServersText)
			}
			return when(!c.ACL.Enabled, "ACLs are disabled: anyone who can reach the API has full access")
		}, "acl { enabled = true default_policy = \"deny\" }"},
		{"acl.default_policy", func(s *Checker, c *config.Config) string {
			if followsServers(s, c) {
				return when(c.ACL.Enabled, followsServersText)
			}
			return when(c.ACL.Enabled && c.ACL.DefaultPolicy != "deny", "requests that match no ACL rule are allowed")
		}, "acl { default_policy = \"deny\" }"},
		{"acl.down_policy", func(_ *Checker, c *config.Config) string {
			return when(c.ACL.Enabled && c.ACL.DownPolicy == acl.DownAllow,
				"all requests are allowed while the servers are unreachable, so isolating this agent bypasses ACLs")
		}, "acl { down_policy = \"extend-cache\" }"},
		{"encrypt", plaintextGossip, "encrypt = \"...\", with a key from lictor keygen"},
		{"encrypt_verify_incoming", func(s *Checker, c *config.Config) string {
			return when(s.GossipEncrypted() && !c.Gossip.VerifyIncoming, "unencrypted gossip is accepted")
		}, "encrypt_verify_incoming = true"},
		{"encrypt_verify_outgoing", func(s *Checker, c *config.Config) string {
			return when(s.GossipEncrypted() && !c.Gossip.VerifyOutgoing, "gossip is sent in plaintext")
		}, "encrypt_verify_outgoing = true"},
		{"tls.internal_rpc.verify_incoming", func(_ *Checker, c *config.Config) string {
			return when(c.Server.Server && !c.TLS.InternalRPC.VerifyIncoming,
				fmt.Sprintf("port %d accepts unauthenticated plaintext RPC and Raft connections", c.Network.Ports.Server))
		}, "tls { internal_rpc { verify_incoming = true } }"},
		{"tls.internal_rpc.verify_outgoing", func(_ *Checker, c *config.Config) string {
			return when(!c.TLS.InternalRPC.VerifyOutgoing, "RPCs to servers, including their tokens, are sent in plaintext")
		}, "tls { internal_rpc { verify_outgoing = true } }"},
		{"tls.internal_rpc.verify_server_hostname", func(_ *Checker, c *config.Config) string {
			return when(!c.TLS.InternalRPC.VerifyName, "any certificate signed by the CA, including a client agent's, can impersonate a server")
		}, "tls { internal_rpc { verify_server_hostname = true } }"},
		{"tls.https.tls_min_version", oldTLS, "tls { defaults { tls_min_version = \"TLSv1_2\" } }"},
		{"enable_script_checks", func(_ *Checker, c *config.Config) string {
			return when(c.Checks.Scripts, "anyone who can register a check can run commands on this agent")
		}, "enable_local_script_checks = true, instead of enable_script_checks"},
		{"enable_debug", func(_ *Checker, c *config.Config) string {
			return when(c.HTTP.Debug && !c.ACL.Enabled, "anyone who can reach the API can read pprof profiles, which expose process memory")
		}, "enable_debug = false"},
		{"limits.http_max_conns_per_client", func(_ *Checker, c *config.Config) string {
			return when(c.Limits.HTTPMaxConns == 0, "one client can exhaust the HTTP connections")
		}, "limits { http_max_conns_per_client = 200 }"},
		{"limits.rpc_max_conns_per_client", func(_ *Checker, c *config.Config) string {
			return when(c.Server.Server && c.Limits.RPCMaxConns == 0, "one client can exhaust the RPC connections")
		}, "limits { rpc_max_conns_per_client = 100 }"},
		{"tls.internal_rpc.key_file", readableKeys, "chmod 600 these files"},
		{"data_dir", readableData, "chmod 700 this directory"},
		{"config-dir", readableSources, "chmod 640 these files"},
	}
}

const followsServersText = "this key is omitted, so the agent relies on servers that deny by default: its own endpoints are open while it knows none, " +
	"and a client agent always answers their reads"

func followsServers(s *Checker, c *config.Config) bool {
	return c.ACL.Inherits && s.ServersDeny()
}

func when(insecure bool, text string) string {
	if insecure {
		return text
	}
	return ""
}

// plaintextHTTP reports plaintext HTTP listeners that other hosts can reach.
func plaintextHTTP(_ *Checker, c *config.Config) string {
	address := reachableAddress(c.Network.Endpoints.HTTP)
	return when(address != "", fmt.Sprintf("the API is served in plaintext at %s, tokens included", address))
}

// reachableAddress returns the first TCP address that is not on loopback, or "".
func reachableAddress(listeners []config.Listen) string {
	for _, l := range listeners {
		host, _, err := net.SplitHostPort(l.Address)
		if err != nil || l.Network != "tcp" {
			continue
		}
		if ip := net.ParseIP(host); ip == nil || !ip.IsLoopback() {
			return l.Address
		}
	}
	return ""
}

func plaintextGossip(s *Checker, c *config.Config) string {
	return when(!s.GossipEncrypted(),
		fmt.Sprintf("gossip is not encrypted: anyone who can reach port %d can read it, join and send events", c.Network.Ports.SerfLAN))
}

func oldTLS(s *Checker, c *config.Config) string {
	for p, t := range []*config.TLSProtocol{&c.TLS.InternalRPC, &c.TLS.HTTPS} {
		if t.MinVersion == "TLSv1_0" || t.MinVersion == "TLSv1_1" {
			return fmt.Sprintf("insecure version %s is accepted on %s", t.MinVersion, []tlsconfig.Protocol{tlsconfig.RPC, tlsconfig.HTTPS}[p])
		}
	}
	return ""
}

// readableKeys reports key files that other users can read.
func readableKeys(_ *Checker, c *config.Config) string {
	var insecure []string
	for _, f := range []string{c.TLS.InternalRPC.KeyFile, c.TLS.HTTPS.KeyFile, c.AtRest.KeyFile} {
		if f != "" && !slices.Contains(insecure, f) && readable(f, 0o077) {
			insecure = append(insecure, f)
		}
	}
	if len(insecure) == 0 {
		return ""
	}
	return fmt.Sprintf("TLS or at-rest key files are accessible to other users: %v", insecure)
}

// readableData reports a data directory that other users can list. Its files have their own permissions.
func readableData(_ *Checker, c *config.Config) string {
	for _, name := range []string{"serf/local.keyring", "serf/remote.keyring", "raft/raft.db"} {
		if f := filepath.Join(c.DataDir(), name); c.DataDir() != "" && readable(f, 0o007) && readable(filepath.Dir(f), 0o007) && readable(c.DataDir(), 0o007) {
			return "all users on this host can read " + f
		}
	}
	return ""
}

// readableSources reports world-readable configuration files if the configuration has secrets.
func readableSources(s *Checker, c *config.Config) string {
	if !holdsSecrets(c) {
		return ""
	}
	for _, f := range s.Sources.Files() {
		if readable(f, 0o004) {
			return "the configuration contains secrets, and all users on this host can read " + f
		}
	}
	return ""
}

// holdsSecrets reports whether the configuration contains a key, token or password.
func holdsSecrets(c *config.Config) bool {
	t := &c.ACL.Tokens
	checkHasToken := func(d *catalog.CheckDefinition) bool { return d != nil && d.Token != "" }
	serviceHasToken := func(d *catalog.ServiceDefinition) bool {
		return d.Token != "" || checkHasToken(d.Check) || slices.ContainsFunc(d.Checks, checkHasToken)
	}
	return cmp.Or(c.Gossip.EncryptKey, t.Agent, t.Default, t.InitialManagement, t.AgentRecovery, t.Replication, t.ConfigFile, t.DNS,
		c.Auto.Config.IntroToken, c.Backup.S3.SecretKey) != "" || c.Replicate.HasTokens() ||
		slices.ContainsFunc(c.Checks.Services, serviceHasToken) || slices.ContainsFunc(c.Checks.Checks, checkHasToken) ||
		slices.ContainsFunc(c.Watches.List, func(w map[string]any) bool { return w["token"] != nil })
}

// readable reports whether a file has any of the permission bits. They mean nothing on Windows, which uses ACLs.
func readable(path string, perm fs.FileMode) bool {
	info, err := os.Stat(path)
	return err == nil && runtime.GOOS != "windows" && info.Mode().Perm()&perm != 0
}
