//go:build e2e && linux

package kubernetes

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/hashicorp/consul/api"
)

// The policies that docs/operations/kubernetes.md gives for external servers.
const (
	syncPolicy = `node "k8s-sync" { policy = "write" }
session "k8s-sync" { policy = "write" }
key_prefix "lictor-k8s/sync/k8s-sync/" { policy = "write" }
service_prefix "" { policy = "write" }`
	clientPolicy = `node_prefix "node-" { policy = "write" }
node_prefix "" { policy = "read" }
service_prefix "" { policy = "read" }`
)

// outside is a host that is not part of the Kubernetes cluster.
type outside struct{ namespace, dir string }

func (r *release) newOutside(t *testing.T) outside { return outside{r.namespace, t.TempDir()} }

func (o outside) run(t *testing.T, args ...string) {
	t.Helper()
	cmd := kube.command(filepath.Join(repository, "bin/lictor"), args...)
	cmd.Dir = o.dir
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("lictor %q: %v\n%s", args, err, out)
	}
}

// startAgent runs an agent at hostIP until the test ends.
func (o outside) startAgent(t *testing.T, config object) {
	t.Helper()
	text, err := json.Marshal(config)
	must(t, errors.Join(err, os.WriteFile(filepath.Join(o.dir, "agent.json"), text, 0o600)))
	output, err := openLog(kube.dir, o.namespace, "outside")
	must(t, err)
	defer output.Close()
	cmd := kube.command(filepath.Join(repository, "bin/lictor"), "agent", "-config-file=agent.json", "-data-dir=data", "-node=vm", "-bind="+hostIP)
	cmd.Dir, cmd.Stdout, cmd.Stderr = o.dir, output, output
	must(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
}

func (r *release) createSecret(t *testing.T, name, key, value string) {
	t.Helper()
	must(t, kube.create(r.path("secrets"), object{"metadata": object{"name": name}, "stringData": object{key: value}}))
}

func (r *release) useAPI(t *testing.T, address, token string, ca []byte) {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots, ServerName: "server.dc1.consul"}, DisableKeepAlives: true}
	r.config = api.Config{Address: address, Token: token, HttpClient: &http.Client{Timeout: 15 * time.Second, Transport: transport}}
	r.lictor = newClient(t, r.config)
}

func (r *release) createToken(t *testing.T, name, rules string) string {
	t.Helper()
	policy, _, err := r.lictor.ACL().PolicyCreate(&api.ACLPolicy{Name: name, Rules: rules}, nil)
	must(t, err)
	token, _, err := r.lictor.ACL().TokenCreate(&api.ACLToken{Policies: []*api.ACLTokenPolicyLink{{ID: policy.ID}}}, nil)
	must(t, err)
	return token.SecretID
}

// waitForService waits until a service has one passing instance, on the given node.
func (r *release) waitForService(t *testing.T, name, node string) {
	t.Helper()
	waitFor(t, "the service "+name, func() error {
		entries, _, err := r.lictor.Health().Service(name, "", true, nil)
		if err != nil || len(entries) != 1 {
			return errors.Join(err, expect("instances", len(entries), 1))
		}
		return expect("node", entries[0].Node.Node, node)
	})
}

func TestExternalServer(t *testing.T) {
	r := newRelease(t, "external")
	vm, management, gossipKey := r.newOutside(t), uuid.NewString(), newGossipKey()
	vm.run(t, "tls", "ca", "create")
	vm.run(t, "tls", "cert", "create", "-server")
	vm.startAgent(t, object{
		"server": true, "bootstrap_expect": 1, "client_addr": hostIP, "encrypt": gossipKey,
		"ports":        object{"http": -1, "dns": -1, "https": 18501},
		"acl":          object{"enabled": true, "default_policy": "deny", "tokens": object{"initial_management": management, "agent": management}},
		"auto_encrypt": object{"allow_tls": true},
		"tls": object{
			"defaults":     object{"ca_file": "consul-agent-ca.pem", "cert_file": "dc1-server-consul-0.pem", "key_file": "dc1-server-consul-0-key.pem"},
			"internal_rpc": object{"verify_incoming": true, "verify_outgoing": true, "verify_server_hostname": true},
		},
	})
	ca, err := os.ReadFile(filepath.Join(vm.dir, "consul-agent-ca.pem"))
	must(t, err)
	r.useAPI(t, "https://"+hostIP+":18501", management, ca)
	waitFor(t, "the management token", func() error {
		_, _, err := r.lictor.ACL().TokenReadSelf(nil)
		return err
	})
	r.createSecret(t, "ca", "ca.crt", string(ca))
	const external = "--set=externalServers.enabled=true,externalServers.caSecret=ca"

	step(t, "sync alone", func(t *testing.T) {
		r.createSecret(t, "sync", "token", r.createToken(t, "sync", syncPolicy)+"\n")
		must(t, kube.create(r.path("services"), object{
			"metadata": object{"name": "db", "annotations": object{"consul.hashicorp.com/service-sync": "true"}},
			"spec":     object{"type": "ExternalName", "externalName": "db.example.com"},
		}))
		r.helm(t, "install", "--wait", external, "--set=sync.enabled=true,sync.replicas=1,sync.allowNamespaces={external}",
			"--set=externalServers.host="+hostIP+",externalServers.port=18501",
			"--set=externalServers.tlsServerName=server.dc1.consul,externalServers.syncTokenSecret=sync")
		r.waitForService(t, "db-external", "k8s-sync")
		pods, err := list[pod](kube.apiClient, r.path("pods"))
		must(t, errors.Join(err, expect("pods", len(pods), 1)))
	})

	step(t, "client agent with auto_encrypt", func(t *testing.T) {
		r.allowHostPorts(t)
		token := r.createToken(t, "client", clientPolicy)
		r.createSecret(t, "client", "secrets.hcl", fmt.Sprintf("encrypt = %q\nacl { tokens { agent = %q } }", gossipKey, token))
		manifests := r.helm(t, "template", external, `--set=client.enabled=true,client.nodeSelector.kubernetes\.io/hostname=node-a`,
			"--set=externalServers.join={"+hostIP+"},externalServers.autoEncrypt=true,externalServers.clientSecret=client")
		// The client agents of other tests share the nodes.
		r.kubectl(t, strings.ReplaceAll(manifests, "hostPort: 8501", "hostPort: 18501"), "apply", "--filename=-")
		r.kubectl(t, "", "rollout", "status", "daemonset/lictor-client", "--timeout="+deadline.String())
		waitFor(t, "the agent's own registration", func() error {
			node, _, err := r.lictor.Catalog().Node("node-a", nil)
			return errors.Join(err, expect("has tagged addresses", node != nil && len(node.Node.TaggedAddresses) > 0, true))
		})
	})
}

// The servers also run as a user that the image does not know.
func TestOutsideAgentJoinsHostPorts(t *testing.T) {
	r := newRelease(t, "host-ports")
	r.allowHostPorts(t)
	r.helm(t, "install", "--wait", "--set=server.network=hostPort,userID=1000680000,server.extraConfig.auto_encrypt.allow_tls=true")
	secrets := r.secrets(t)
	ca, credentials := secrets["lictor-tls"]["ca.crt"], secrets["lictor-credentials"]
	r.useAPI(t, "https://"+r.clusterIP(t, "lictor")+":8501", string(credentials["management-token"]), ca)
	waitFor(t, "Raft peers at the nodes' addresses", func() error {
		peers, err := r.lictor.Status().Peers()
		slices.Sort(peers)
		return errors.Join(err, expect("peers", strings.Join(peers, " "), nodes[0].ip+":8300 "+nodes[1].ip+":8300 "+nodes[2].ip+":8300"))
	})

	vm := r.newOutside(t)
	must(t, os.WriteFile(filepath.Join(vm.dir, "ca.crt"), ca, 0o600))
	token := r.createToken(t, "vm", `node "vm" { policy = "write" }`+"\n"+`service "web" { policy = "write" }`)
	vm.startAgent(t, object{
		"retry_join": []string{nodes[0].ip + ":8301"}, "encrypt": string(credentials["gossip-key"]),
		"ports":        object{"http": -1, "dns": -1, "serf_lan": 18301},
		"acl":          object{"enabled": true, "tokens": object{"agent": token}},
		"auto_encrypt": object{"tls": true},
		"tls":          object{"defaults": object{"ca_file": "ca.crt", "verify_outgoing": true}, "internal_rpc": object{"verify_server_hostname": true}},
		"services":     []object{{"name": "web", "token": token}},
	})
	r.waitForService(t, "web", "vm")
}
