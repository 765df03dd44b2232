package config

import (
	"errors"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
)

// These checks refuse settings with which an agent would be open to unauthenticated clients by mistake. Applying the likely intent instead would
// be worse: ACLs would lock out every application, TLS would cut off running proxies, and loopback would split the cluster.

// checkExposure needs the resolved addresses. The detector refuses a public address by itself.
func (c *Config) checkExposure(r *report) {
	c.checkOmittedACLs(r)
	c.checkPlaintextGRPC(r)
}

// checkOmittedACLs rejects a server that looks closed, but lets anybody in: its management token seems to work.
func (c *Config) checkOmittedACLs(r *report) {
	omitted := !c.ACL.Enabled && !r.isSet("acl.enabled")
	if c.Server.Server && omitted && c.ACL.DefaultPolicy == "deny" && c.ACL.Tokens.InitialManagement != "" {
		r.reject("acl.default_policy", `is "deny", but protects nothing without acl.enabled: set that to true, or to false for a cluster without ACLs`)
	}
}

// checkPlaintextGRPC reports settings with which Consul before 1.14 could serve TLS on ports.grpc. It rejects them if the port would
// skip a demand for client certificates. On loopback, a demand in tls.defaults is taken to be meant for the other ports.
func (c *Config) checkPlaintextGRPC(r *report) {
	const remedy = "rename it to ports.grpc_tls for TLS, or also set ports.grpc_tls (to a port or -1) to confirm plaintext"
	onlyPlaintext := c.Network.Ports.GRPC > 0 && r.isSet("ports.grpc") && !r.isSet("ports.grpc_tls")
	hasCertificate := c.TLS.GRPC.CertFile != "" || c.TLS.GRPC.UseAutoCert
	if !onlyPlaintext || !hasCertificate || c.Enrollment.Enabled {
		return
	}
	exposed := slices.ContainsFunc(c.Network.Endpoints.GRPC, Listen.acceptsOtherHosts)
	if c.TLS.GRPC.VerifyIncoming && (exposed || r.isSet("tls.grpc.verify_incoming")) {
		r.reject("ports.grpc", "serves plaintext, although verify_incoming demands client certificates: %s", remedy)
		return
	}
	r.warnKey("ports.grpc", "serves plaintext, and ignores the certificate: %s", remedy)
}

func (l Listen) acceptsOtherHosts() bool {
	at, err := netip.ParseAddrPort(l.Address)
	return err == nil && !at.Addr().IsLoopback()
}

// IsInternetAddr reports whether addr is an IPv4 address that an unprotected agent does not choose by itself. Like Consul, it counts
// three reserved ranges as private.
func IsInternetAddr(addr netip.Addr) bool {
	contains := func(network string) bool { return netip.MustParsePrefix(network).Contains(addr) }
	return isPublicV4(addr) && !slices.ContainsFunc([]string{"192.0.0.0/24", "192.0.2.0/24", "198.18.0.0/15"}, contains)
}

// missingProtection names what the agent needs before it may choose an internet address by itself, or returns "".
// A client agent serves no RPC, so only its first start is refused.
func (c *Config) missingProtection() string {
	if c.Enrollment.Enabled || c.Auto.Config.Enabled { // both supply a gossip key and certificates
		return ""
	}
	hasKey := c.Gossip.EncryptKey != "" || (!c.Node.DisableKeyring && c.hasStored("serf/local.keyring"))
	closesRPC := c.TLS.InternalRPC.VerifyIncoming || (c.ACL.Enabled && c.ACL.DefaultPolicy == "deny")
	switch {
	case c.Server.Server && !(hasKey && closesRPC):
		return "a gossip key, and ACLs that deny by default or tls.internal_rpc.verify_incoming"
	case !c.Server.Server && !hasKey && !c.hasStored("serf"):
		return "a gossip key"
	}
	return ""
}

// hasStored reports whether the data directory may have a file. "lictor validate" can run as a user who cannot look.
func (c *Config) hasStored(name string) bool {
	if c.DataDir() == "" {
		return false
	}
	_, err := os.Stat(filepath.Join(c.DataDir(), name))
	return !errors.Is(err, fs.ErrNotExist)
}
