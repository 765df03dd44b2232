//go:build e2e

package migration

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"lictor/internal/test/kit/proccluster"
	"lictor/internal/test/kit/testport"
)

const vaultToken = "migration-test-vault-token"

// TestVaultCAAndBack moves a cluster whose CA is Vault to Lictor and back. The first proxy keeps running on a Consul client.
func TestVaultCAAndBack(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	vault, leaks := startVault(c), leakSearch{c}
	old, moved, back := meshServer(c.newServers("old1")), meshServer(c.newServers("new1")), meshServer(c.newServers("back1"))
	old.Settings["connect"] = vault.connect("intermediate")
	moved.Settings["connect"] = old.Settings["connect"]
	recordEverything(moved)
	old.start(c.consul)
	moved.start(c.lictor, "-await-restore")
	back.start(c.consul) // with the built-in CA, so that only the export can give it the Vault configuration
	old.awaitACLs()
	createTokens(c, old)
	client := c.newAgent("c1", "client")
	client.Settings["acl"].(object)["default_policy"] = "allow"
	client.useServers([]*agent{old})
	client.start(c.consul)
	lictorClient := c.newAgent("c2", "client")
	lictorClient.useServers([]*agent{old})
	lictorClient.start(c.lictor)
	client.awaitACLs()
	lictorClient.awaitACLs()
	leaks.readCAConfig(lictorClient)
	before := startMeshService(c, client, "before")

	awaitNoBlockers(c, old)
	vault.takeDeletions()
	leaks.run("migrate", "cutover", "-from="+old.Addr("http"), "-to="+moved.Addr("http"), "-stop-command=./stop", "-writes-stopped")
	leaks.run("migrate", "verify", "-http-addr="+moved.Addr("http"), "-snapshot=lictor-cutover/final.snap")
	defer leaks.searchServer(moved, vault)()
	leaks.readCAConfig(client)
	after := startMeshService(c, moved, "after")
	checkSameCA(c, before, after)
	if deleted := vault.takeDeletions(); len(deleted) > 0 {
		c.Errorf("deleted in Vault: %q", deleted)
	}

	leaks.run("snapshot", "save", "-http-addr="+moved.Addr("http"), "-format=consul", "back.snap")
	back.awaitACLs()
	c.check(back.Snapshot().Restore(nil, reduceForConsul17(c, "back.snap", "lictor-cutover/final.snap")))
	back.await("GET", "/v1/connect/ca/configuration", "", vaultToken)
	back.await("GET", "/v1/connect/ca/roots", "", before.roots.ActiveRootID)
	returned := startMeshService(c, back, "returned")
	checkSameCA(c, before, returned)
	checkSameCA(c, after, returned)
}

// TestVaultCAInSecondary moves a secondary datacenter whose primary stays on Consul.
func TestVaultCAInSecondary(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	vault := startVault(c)
	// A secondary of Consul 1.7.3 starts only if its mount already has a certificate, and signs with the default issuer.
	c.check(vault.run("secrets", "enable", "-path=dc2", "pki"))
	c.check(vault.run("write", "dc2/root/generate/internal", "common_name=placeholder", "key_type=ec", "issuer_name=placeholder"))
	c.check(vault.run("write", "dc2/config/issuers", "default=placeholder", "default_follows_latest_issuer=true"))
	c.run(c.consul, "tls", "cert", "create", "-server", "-dc=dc2")
	primary := meshServer(c.newFederatedServers(&datacenter{name: "dc1"}, "primary"))
	old := meshServer(c.newFederatedServers(&datacenter{name: "dc2", hasTokens: true}, "old1"))
	moved := meshServer(c.newFederatedServers(&datacenter{name: "dc2", hasTokens: true}, "new1"))
	primary.Settings["connect"], old.Settings["connect"] = vault.connect("dc1"), vault.connect("dc2")
	old.Settings["retry_join_wan"], old.Settings["retry_interval_wan"] = []string{primary.Addr("serf_wan")}, "1s"
	primary.start(c.consul)
	moved.start(c.lictor, "-await-restore") // without ca_config, so that only the import can give it the Vault configuration
	primary.awaitACLs()
	createTokens(c, primary)
	old.start(c.consul)
	old.awaitACLs()
	remote, before := startMeshService(c, primary, "remote"), startMeshService(c, old, "before")
	awaitNoBlockers(c, old)

	vault.takeDeletions()
	c.run(c.lictor, "migrate", "cutover", "-from="+old.Addr("http"), "-to="+moved.Addr("http"), "-stop-command=./stop", "-writes-stopped")
	after := startMeshService(c, moved, "after")
	checkSameCA(c, remote, after)
	if err := before.call(after); err != nil {
		c.Errorf("a certificate from before the cutover: %v", err)
	}
	moved.await("GET", "/v1/connect/ca/configuration", "", `"Provider":"vault"`)
	if deleted := vault.takeDeletions(); len(deleted) > 0 {
		c.Errorf("deleted in Vault: %q", deleted)
	}
}

// awaitNoBlockers repeats migrate check, because autopilot's report lags.
func awaitNoBlockers(c *cluster, server *agent) {
	proccluster.Eventually(c, "the check finds no blockers", func() error {
		out, err := c.command(c.lictor, "migrate", "check", "-http-addr="+server.Addr("http"), "-config-file="+server.configFile()).Run()
		leakSearch{c}.scan("migrate check", out)
		return err
	})
}

// meshServer configures the only server of a datacenter.
func meshServer(servers []*agent) *agent {
	s := servers[0]
	s.Settings["performance"] = object{"raft_multiplier": 1}
	s.Settings["acl"].(object)["default_policy"] = "allow" // in place of intentions, which an export to Consul 1.7 loses
	return s
}

// A vaultServer is a Vault in development mode, behind a reverse proxy that records deletions.
type vaultServer struct {
	address string
	run     func(args ...string) error // runs the Vault CLI

	mu        sync.Mutex // guards deletions
	deletions []string
}

func startVault(c *cluster) *vaultServer {
	program, err := exec.LookPath(cmp.Or(os.Getenv("VAULT"), "vault"))
	if err != nil {
		c.Fatalf("set VAULT to the absolute path of Vault: %v", err)
	}
	listen := testport.Addr(c)
	c.check(os.WriteFile(c.path("vault.hcl"), []byte("disable_clustering = true\n"), 0o600)) // or Vault also takes the next port
	cmd := c.command(program, "server", "-dev", "-dev-no-store-token", "-dev-root-token-id="+vaultToken, "-dev-listen-address="+listen, "-config=vault.hcl")
	cmd.Env = append(cmd.Env, "HOME="+c.dir)
	proccluster.StartProcess(c, "Vault", cmd)
	v := &vaultServer{run: func(args ...string) error {
		cli := c.command(program, args...)
		cli.Env = append(cli.Env, "HOME="+c.dir, "VAULT_ADDR=http://"+listen, "VAULT_TOKEN="+vaultToken)
		_, err := cli.Run()
		return err
	}}
	proccluster.Eventually(c, "Vault is ready", func() error { return v.run("token", "lookup") })

	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: listen})
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodDelete || strings.Contains(r.URL.Path, "tidy") {
			v.mu.Lock()
			v.deletions = append(v.deletions, r.Method+" "+r.URL.Path)
			v.mu.Unlock()
		}
		// The server closes the body when the response begins. A transport that has yet to read its end would then abort the response.
		body, err := io.ReadAll(r.Body)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		proxy.ServeHTTP(w, r)
	}))
	c.Cleanup(front.Close)
	v.address = front.URL
	return v
}

// connect returns the connect block of a server's configuration.
func (v *vaultServer) connect(intermediatePath string) object {
	return object{"enabled": true, "ca_provider": "vault",
		"ca_config": object{"address": v.address, "token": vaultToken, "root_pki_path": "root", "intermediate_pki_path": intermediatePath}}
}

// takeDeletions returns the requests since its last call that can delete something.
func (v *vaultServer) takeDeletions() []string {
	v.mu.Lock()
	defer v.mu.Unlock()
	taken := v.deletions
	v.deletions = nil
	return taken
}

// A meshService is an HTTP server behind the built-in proxy of its agent's product, with its first certificate and roots.
type meshService struct {
	name, address string
	cert          tls.Certificate
	roots         *api.CARootList
}

func startMeshService(c *cluster, a *agent, name string) *meshService {
	app := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, name) }))
	c.Cleanup(app.Close)
	s := &meshService{name: name, address: testport.Addr(c)}
	proccluster.Eventually(c, "a certificate is signed for "+name, func() error {
		leaf, _, err := a.Agent().ConnectCALeaf(name, nil)
		if err != nil {
			return err
		}
		if s.cert, err = tls.X509KeyPair([]byte(leaf.CertPEM), []byte(leaf.PrivateKeyPEM)); err != nil {
			return err
		}
		s.roots, _, err = a.Connect().CARoots(nil)
		return err
	})
	proxy := c.command(a.Path, "connect", "proxy", "-http-addr="+a.Addr("http"), "-service="+name, "-listen="+s.address,
		"-service-addr="+app.Listener.Addr().String())
	c.ignoreConsul(proccluster.StartProcess(c, "the proxy of "+name, proxy))
	proccluster.Eventually(c, "the proxy of "+name+" answers", func() error { return s.call(s) })
	return s
}

// call sends a request through the other service's proxy, which it verifies with its own roots.
func (s *meshService) call(to *meshService) error {
	options := x509.VerifyOptions{Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool()}
	for _, root := range s.roots.Roots {
		options.Roots.AppendCertsFromPEM([]byte(root.RootCertPEM))
	}
	verify := func(state tls.ConnectionState) error { // mesh certificates have no host name
		for _, cert := range state.PeerCertificates[1:] {
			options.Intermediates.AddCert(cert)
		}
		_, err := state.PeerCertificates[0].Verify(options)
		return err
	}
	config := &tls.Config{Certificates: []tls.Certificate{s.cert}, InsecureSkipVerify: true, VerifyConnection: verify}
	conn, err := tls.DialWithDialer(&net.Dialer{Timeout: proccluster.Timeout}, "tcp", to.address, config)
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(proccluster.Timeout)); err != nil {
		return err
	}
	if _, err := io.WriteString(conn, "GET / HTTP/1.0\r\n\r\n"); err != nil {
		return err
	}
	if response, err := io.ReadAll(conn); !strings.HasSuffix(string(response), to.name) {
		return errors.Join(err, fmt.Errorf("response %q", response))
	}
	return nil
}

// checkSameCA expects one trust domain and one root, and connects in both directions.
func checkSameCA(c *cluster, a, b *meshService) {
	c.Helper()
	sameRoots := slices.EqualFunc(a.roots.Roots, b.roots.Roots, func(x, y *api.CARoot) bool { return x.ID == y.ID })
	if !sameRoots || a.roots.TrustDomain != b.roots.TrustDomain {
		c.Errorf("%s has the roots %+v, but %s has %+v", a.name, a.roots, b.name, b.roots)
	}
	for from, to := range map[*meshService]*meshService{a: b, b: a} {
		if err := from.call(to); err != nil {
			c.Errorf("%s to %s: %v", from.name, to.name, err)
		}
	}
}
