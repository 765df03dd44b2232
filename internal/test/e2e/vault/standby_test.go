//go:build e2e

package vault

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"lictor/internal/test/kit/proccluster"
	"lictor/internal/test/kit/testport"
)

// tlsFiles are a new CA and a server certificate that is also valid for 127.0.0.1.
type tlsFiles struct{ ca, cert, key string }

func newTLSFiles(t *testing.T) tlsFiles {
	dir := t.TempDir()
	for _, args := range [][]string{{"tls", "ca", "create"}, {"tls", "cert", "create", "-server"}} {
		must(proccluster.Command{Path: proccluster.Binary(), Args: args, Dir: dir}.Run())(t)
	}
	return tlsFiles{filepath.Join(dir, "consul-agent-ca.pem"), filepath.Join(dir, "dc1-server-consul-0.pem"), filepath.Join(dir, "dc1-server-consul-0-key.pem")}
}

// startVaultNode starts a sealed Vault with TLS that stores its data in the KV of store. Without clustering, a standby redirects.
func startVaultNode(t *testing.T, name string, store *agent, files tlsFiles) *vaultServer {
	address, trusted := testport.Addr(t), x509.NewCertPool()
	trusted.AppendCertsFromPEM(must(os.ReadFile(files.ca))(t))
	config := writeJSON(t, object{
		"disable_mlock": true, "disable_clustering": true, "api_addr": "https://" + address,
		// The long TTL keeps a busy machine from causing a failover.
		"storage":  object{"consul": object{"address": store.Addr("http"), "disable_registration": "true", "session_ttl": "10m"}},
		"listener": object{"tcp": object{"address": address, "tls_cert_file": files.cert, "tls_key_file": files.key}},
	})
	process := start(t, name, cmp.Or(os.Getenv("VAULT"), "vault"), "server", "-config", config)
	v := &vaultServer{API: proccluster.NewAPI("https://"+address, &tls.Config{RootCAs: trusted}), t: t}
	v.HTTP.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	check(t, process.Await(proccluster.Timeout, func() error { return v.Call("GET", "/v1/sys/init", nil, nil) }))
	return v
}

// unsealAsStandby waits until v redirects to the active node.
func (v *vaultServer) unsealAsStandby() {
	v.do("PUT", "sys/unseal", object{"key": v.unsealKey})
	proccluster.Eventually(v.t, "the standby redirects", func() error {
		err := v.Call("GET", "/v1/sys/mounts", nil, nil)
		if failure, ok := errors.AsType[*proccluster.StatusError](err); !ok || failure.Status != http.StatusTemporaryRedirect {
			return fmt.Errorf("got error %w", err)
		}
		return nil
	})
}

// The server knows only the second Vault node, which is a standby, then active, then sealed, then a standby again.
func TestStandbyWithTLSAndNameConstraints(t *testing.T) {
	t.Parallel()
	store, vaultTLS, agentTLS := startAgent(t, "store", singleServer), newTLSFiles(t), newTLSFiles(t)
	store.waitForKV()
	proccluster.Eventually(t, "the store creates sessions", func() error { return store.Call("PUT", "/v1/session/create", nil, nil) })
	first, second := startVaultNode(t, "Vault1", store, vaultTLS), startVaultNode(t, "Vault2", store, vaultTLS)
	first.initialize()
	second.Header, second.unsealKey = first.Header, first.unsealKey
	second.unsealAsStandby()

	first.mount("root")
	first.mount("inter")
	constrained := object{"common_name": "mesh CA", "key_type": "ec", "ttl": "87600h", "permitted_uri_domains": ".consul"}
	root := first.do("PUT", "root/root/generate/internal", constrained)["certificate"].(string)
	if got := parseChain(t, root)[0].PermittedURIDomains; !slices.Equal(got, []string{".consul"}) {
		t.Fatalf("the root permits the URI domains %q", got)
	}
	token := first.token(first.policy(minimalPolicy, "root", "inter"))

	verification := object{"ca_file": agentTLS.ca, "verify_outgoing": true, "verify_server_hostname": true}
	server := newAgent(t, "server", singleServer, vaultCA(second, "inter", object{"token": token}), verification, object{
		"cert_file": agentTLS.cert, "key_file": agentTLS.key, "verify_incoming_rpc": true, "auto_encrypt": object{"allow_tls": true},
	})
	server.Env = append(server.Env, "VAULT_CACERT="+vaultTLS.ca)
	server.restart()
	server.waitForSigning(root)
	client := startAgent(t, "client", joins(server), verification, object{"auto_encrypt": object{"tls": true}})
	client.waitForKV() // the server accepts RPCs only with a client certificate
	client.waitForSigning(root)
	traffic := startTraffic(server)

	first.seal(true)
	second.waitUntilActive()
	client.waitForSigning(root)
	traffic.flows()

	second.seal(true)
	client.restart()
	client.waitForKV()
	traffic.flows()

	first.seal(false)
	second.unsealAsStandby()
	client.waitForSigning(root)
	connect(client, "newweb", "db", "").flows()
	server.checkHides(token)
}
