package testcluster

import (
	"fmt"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"lictor/internal/test/kit/fakenet"
	"lictor/internal/test/kit/fakevault"
)

const (
	vaultHost    = "10.9.9.9"
	rootsPEMPath = "/v1/connect/ca/roots?pem=true"
	caConfigPath = "/v1/connect/ca/configuration"
)

// serveVault starts a fake Vault on the agents' network.
func serveVault(t testing.TB, network *fakenet.Network) *fakevault.Vault {
	listener, err := network.Host(vaultHost).Listen(netip.MustParseAddrPort(vaultHost + ":8200"))
	if err != nil {
		t.Fatal(err)
	}
	v := fakevault.New(t)
	server := &http.Server{Handler: v}
	go server.Serve(listener)
	t.Cleanup(func() { server.Close() })
	return v
}

// vaultHCL configures the Vault of serveVault as the CA provider, with an intermediate mount.
func vaultHCL(mount string) string {
	return fmt.Sprintf(`connect { ca_provider = "vault" ca_config {
		address = "http://%s:8200" root_pki_path = "root" intermediate_pki_path = %q
		auth_method { type = "approle" params { role_id = %q secret_id = %q } } } }`, vaultHost, mount, fakevault.RoleID, fakevault.SecretID)
}

// awaitLeaf waits until the agent has a certificate for a service that chains to the roots.
func (n *Node) awaitLeaf(service, roots string) {
	n.cluster.Helper()
	n.cluster.Eventually("a leaf for "+service, func() bool {
		return n.Request("GET", "/v1/agent/connect/ca/leaf/"+service, "").OK() && n.leafVerifies(service, roots)
	})
}

// awaitRoots returns the only root, without the intermediates that the endpoint appends.
func (n *Node) awaitRoots() string {
	n.cluster.Helper()
	n.cluster.Eventually("the CA has started", func() bool { return strings.Contains(n.Get(rootsPEMPath), "BEGIN") })
	return strings.SplitAfter(n.Get(rootsPEMPath), "-----END CERTIFICATE-----\n")[0]
}

func (n *Node) expectVaultError(path string) {
	n.cluster.Helper()
	start := time.Now()
	a := n.Request("GET", path, "")
	if took := time.Since(start); a.Status != http.StatusInternalServerError || !strings.Contains(a.Body, "Vault") || took > 15*time.Second {
		n.cluster.Errorf("%s: %d %s after %s", path, a.Status, a.Body, took)
	}
}

func TestVaultOutage(t *testing.T) {
	t.Parallel()
	Run(t, 3, 1, vaultHCL("int"), func(c *Cluster) {
		client := c.Node("c1")
		client.Put("k", "works before Vault does")
		client.expectVaultError(rootsPEMPath)
		client.expectVaultError("/v1/agent/connect/ca/leaf/web")
		v := serveVault(c, c.Net)
		roots := client.awaitRoots()
		client.awaitLeaf("web", roots)
		snapshot := client.Get("/v1/snapshot")

		for i, fail := range []func(bool){v.Seal, v.Hang} {
			fail(true)
			service, leader := fmt.Sprint("new", i), c.Leader()
			leader.Shutdown()
			leader.Start()
			c.WaitStable()
			client.PutWithRetry("k", "works without Vault")
			client.expectVaultError("/v1/agent/connect/ca/leaf/" + service)
			if client.awaitRoots() != roots || !client.leafVerifies("web", roots) {
				t.Error("the roots or the cached leaf are not served")
			}
			fail(false)
			client.awaitLeaf(service, roots)
		}

		v.ExpireTokens()
		client.awaitLeaf("after-expiry", roots)
		if a := client.Request("PUT", caConfigPath, `{"Provider":"consul"}`); !a.OK() {
			t.Fatal(a.Body)
		}
		client.awaitLeaf("built-in", roots)
		if a := client.Request("PUT", "/v1/snapshot", snapshot); !a.OK() {
			t.Fatal(a.Body)
		}
		client.awaitLeaf("restored", roots)
		shown := client.Get(caConfigPath)
		if a := client.Request("PUT", caConfigPath, shown); !a.OK() || !strings.Contains(shown, `"Provider":"vault"`) {
			t.Errorf("writing back %s: %s", shown, a.Body)
		}
		if v.Keys("int") != 1 || len(v.Destructive()) > 0 {
			t.Errorf("%d intermediate keys, destructive requests %v", v.Keys("int"), v.Destructive())
		}
		for _, n := range c.Running() {
			if strings.Contains(shown+n.log.String()+n.Get("/v1/agent/self"), fakevault.SecretID) {
				t.Errorf("%s shows the secret ID", n.Name)
			}
		}
	})
}

func TestVaultInTwoDatacenters(t *testing.T) {
	t.Parallel()
	hcl := func(name string) []string { return []string{`primary_datacenter = "dc1"`, vaultHCL(name[:3])} }
	FederateWith(t, 2, 1, 0, hcl, func(f *Federation) {
		primary, secondary := f.DC(1).Leader(), f.DC(2).Leader()
		f.DC(2).Sleep(20 * time.Second)
		secondary.expectVaultError(rootsPEMPath)
		serveVault(f, f.Net)
		roots := primary.awaitRoots()
		if secondary.awaitRoots() != roots {
			t.Error("the secondary has another root")
		}
		secondary.awaitLeaf("web", roots)
		if a := secondary.Request("PUT", caConfigPath, `{"Provider":"consul"}`); !a.OK() {
			t.Fatal(a.Body)
		}
		secondary.awaitLeaf("db", roots)
	})
}

// A cluster that gets ca_provider later keeps its root until an operator moves to Vault.
func TestBuiltinRootOutlivesVaultSetting(t *testing.T) {
	t.Parallel()
	Run(t, 1, 0, "", func(c *Cluster) {
		n, v := c.Leader(), serveVault(c, c.Net)
		roots := n.Get(rootsPEMPath)
		n.restartAsUpgraded(vaultHCL("int"))
		n.awaitLeaf("web", roots)
		c.Sleep(time.Minute)
		if v.Requests("") > 0 || !strings.Contains(n.log.String(), "the existing CA is built in") {
			t.Error("Vault was called, or there was no warning")
		}
		change := fmt.Sprintf(`{"Provider":"vault","Config":{"Address":"http://%s:8200","Token":%q,"RootPKIPath":"root","IntermediatePKIPath":"int"}}`,
			vaultHost, v.Token())
		if a := n.Request("PUT", caConfigPath, change); !a.OK() {
			t.Fatal(a.Body)
		}
		n.awaitLeaf("db", roots)
	})
}

func TestAutoEncryptWithVault(t *testing.T) {
	t.Parallel()
	Run(t, 0, 0, "", func(c *Cluster) {
		o, v := newCertIssuer(c), serveVault(c, c.Net)
		for _, name := range []string{"s1", "s2"} {
			o.Add(name, true, "bootstrap_expect = 2 auto_encrypt { allow_tls = true }", vaultHCL("int"), o.issue(name, "server", "dc1"))
		}
		client := o.Add("c1", false, fmt.Sprintf(`auto_encrypt { tls = true }
			tls { defaults { ca_file = "%s/s1-ca.pem" verify_outgoing = true } internal_rpc { verify_server_hostname = true } }`, c.dir))
		o.WaitStable()
		client.PutWithRetry("k", "with a certificate from Vault")
		c.Sleep(time.Minute)
		if v.Requests("sign/leaf-cert") == 0 || v.Logins() != 2 {
			t.Errorf("%d certificates and %d logins, want one login per server", v.Requests("sign/leaf-cert"), v.Logins())
		}
	})
}
