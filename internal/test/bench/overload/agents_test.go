//go:build bench

package overload

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"lictor/internal/foundation/tlsconfig"
	"lictor/internal/test/kit/proccluster"
)

// startAgents starts a server and a client agent with TLS, and writes the key that the probes read.
func startAgents(t *testing.T) (server, client *proccluster.Agent) {
	t.Helper()
	c := proccluster.New(t, proccluster.Config{Servers: 1, Clients: 1, HCL: `log_level = "ERR" performance { raft_multiplier = 1 }`})
	server, client = c.Server(0), c.Client(0)
	serverTLS, clientTLS := tlsConfigs(t)
	server.Set(serverTLS)
	client.Set(clientTLS)
	proccluster.Must(t, server.ReservePorts("https"))
	c.Start()
	c.Eventually("a write succeeds", func() error { return client.Put("well", "yes") })
	return server, client
}

// tlsConfigs issues certificates and returns the TLS settings of a server and of a client agent.
func tlsConfigs(t *testing.T) (server, client map[string]any) {
	t.Helper()
	dir := t.TempDir()
	ca, err := tlsconfig.NewCA(tlsconfig.CAOptions{Valid: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	write := func(name string, text []byte) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, text, 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	caFile := write("ca.pem", ca.Cert)
	configFor := func(kind string) map[string]any {
		leaf := tlsconfig.AgentLeaf(kind, "dc1", "consul")
		leaf.Valid = time.Hour
		pair, err := tlsconfig.Issue(ca, leaf)
		if err != nil {
			t.Fatal(err)
		}
		return map[string]any{"tls": map[string]any{
			"defaults":     map[string]any{"ca_file": caFile, "cert_file": write(kind+".pem", pair.Cert), "key_file": write(kind+"-key.pem", pair.Key)},
			"internal_rpc": map[string]any{"verify_incoming": true, "verify_outgoing": true, "verify_server_hostname": true},
		}}
	}
	return configFor("server"), configFor("client")
}
