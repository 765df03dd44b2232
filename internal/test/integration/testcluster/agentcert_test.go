package testcluster

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func autoEncryptHCL(c *Cluster, more string) string {
	return fmt.Sprintf(`auto_encrypt { tls = true %s } tls { defaults { ca_file = "%s/s1-ca.pem" verify_outgoing = true } }`, more, c.dir)
}

func (n *Node) awaitLog(text string) {
	n.cluster.Helper()
	n.cluster.Eventually(n.Name+" logs "+text, func() bool { return strings.Contains(n.log.String(), text) })
}

func TestAutoEncryptClientRestartsWhileVaultIsSealed(t *testing.T) {
	t.Parallel()
	Run(t, 0, 0, "", func(c *Cluster) {
		o, v := newCertIssuer(c), serveVault(c, c.Net)
		o.Add("s1", true, "bootstrap_expect = 1 auto_encrypt { allow_tls = true }", vaultHCL("int"), o.issue("s1", "server", "dc1"))
		client := o.Add("c1", false, autoEncryptHCL(c, `dns_san = ["my_host.example.com"]`))
		o.WaitStable()
		client.PutWithRetry("k", "1")
		v.Seal(true)
		client.Crash()
		client.Start()
		client.PutWithRetry("k", "2")
		received := strings.Count(client.log.String(), "received certificate")
		v.Seal(false)
		c.Sleep(2 * time.Minute)
		if strings.Count(client.log.String(), "received certificate") != received+1 {
			t.Error("the client did not replace the persisted certificate")
		}
	})
}

// A persisted certificate that is useless does not delay a new one.
func TestAutoEncryptReplacesPersistedCertificate(t *testing.T) {
	t.Parallel()
	Run(t, 0, 0, "", func(c *Cluster) {
		o := newCertIssuer(c)
		server := o.Add("s1", true, "bootstrap_expect = 1 auto_encrypt { allow_tls = true }", o.issue("s1", "server", "dc1"))
		client := o.Add("c1", false, autoEncryptHCL(c, ""))
		o.WaitStable()
		client.PutWithRetry("k", "1")
		client.Crash()
		_, root, _ := strings.Cut(server.Get("/v1/connect/ca/roots"), `"ActiveRootID":"`)
		root, _, _ = strings.Cut(root, `"`)
		server.putOK(caConfigPath, `{"Provider": "consul", "Config": {"PrivateKeyBits": 384}}`)
		server.expectResponse("DELETE /v1/operator/ca/roots/"+root+"?force", "", 200, "")
		client.Start()
		c.Sleep(3 * time.Second)
		client.Put("k", "after the root's removal")

		client.Crash()
		files, _ := filepath.Glob(filepath.Join(c.dir, "*", "auto-encrypt.json"))
		if len(files) != 1 {
			t.Fatalf("persisted certificates: %q", files)
		}
		if err := os.Remove(files[0]); err != nil {
			t.Fatal(err)
		}
		if err := os.Mkdir(files[0], 0o700); err != nil { // can be neither read nor replaced
			t.Fatal(err)
		}
		client.Start()
		client.PutWithRetry("k", "without the file")
		client.awaitLog("ignoring the persisted certificate")
		client.awaitLog("failed to persist the certificate")
	})
}

// The server says why it rejects a client certificate.
func TestUnverifiedClientCertificateIsLogged(t *testing.T) {
	t.Parallel()
	Run(t, 0, 0, "", func(c *Cluster) {
		o := newCertIssuer(c)
		o.startCluster(1, 0)
		trusted := o.ca
		o.newCA()
		o.Add("c1", false, o.issue("c1", "client", "dc1", trusted))
		c.Node("s1").awaitLog("certificate signed by unknown authority")
	})
}
