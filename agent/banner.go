package agent

import (
	"fmt"
	"strings"
)

// printBanner writes the startup summary to Output at any log level. With log_json it logs each line instead, so that
// the output stays valid JSON.
func (a *Agent) printBanner() {
	if a.Cfg.Log.JSON || a.Output == nil {
		for line := range strings.Lines(a.banner()) {
			a.Log.Info(strings.TrimSpace(line))
		}
		return
	}
	a.logs.Print(a.banner() + "\n==> Log data will now stream in as it occurs:\n\n")
}

// banner uses Consul's labels and quoting, because scripts parse them.
func (a *Agent) banner() string {
	c := a.Cfg
	ports, segment := &c.Network.Ports, ""
	if c.Server.Server {
		segment = "<all>"
	}
	var b strings.Builder
	b.WriteString("==> Starting Consul agent...\n")
	row := func(label, format string, args ...any) {
		fmt.Fprintf(&b, "%22s: %s\n", label, fmt.Sprintf(format, args...))
	}
	row("Version", "'%s'", a.Build.Version)
	row("Build Date", "'%s'", a.Build.Date)
	row("Lictor", "'%s'", a.Build.LictorVersion)
	row("Node ID", "'%s'", a.NodeID)
	row("Node name", "'%s'", c.Node.Name)
	row("Datacenter", "'%s' (Segment: '%s')", c.Node.Datacenter, segment)
	row("Server", "%t (Bootstrap: %t)", c.Server.Server, c.Server.Bootstrap)
	row("Client Addr", "%v (HTTP: %d, HTTPS: %d, gRPC: %d, gRPC-TLS: %d, DNS: %d)", c.Network.Endpoints.Client, ports.HTTP, ports.HTTPS, a.grpc.plain.number, a.grpc.secure.number, ports.DNS)
	row("Cluster Addr", "%s (LAN: %d, WAN: %d)", c.Network.Endpoints.Advertise, ports.SerfLAN, ports.SerfWAN)
	row("Gossip Encryption", "%t", a.pools.lan.Encrypted())
	row("Auto-Encrypt-TLS", "%t", c.Auto.Encrypt.TLS || c.Auto.Encrypt.AllowTLS)
	row("ACL Enabled", "%t", c.ACL.Enabled)
	row("ACL Default Policy", "%s", c.ACL.DefaultPolicy)
	https, internal := &c.TLS.HTTPS, &c.TLS.InternalRPC
	row("HTTPS TLS", "Verify Incoming: %t, Verify Outgoing: %t, Min Version: %s", https.VerifyIncoming, https.VerifyOutgoing, https.MinVersion)
	row("Internal RPC TLS", "Verify Incoming: %t, Verify Outgoing: %t (Verify Hostname: %t), Min Version: %s",
		internal.VerifyIncoming, internal.VerifyOutgoing, internal.VerifyName, internal.MinVersion)
	return b.String()
}
