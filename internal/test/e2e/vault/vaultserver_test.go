//go:build e2e

package vault

import (
	"cmp"
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"lictor/internal/mesh/ca/vault"
	"lictor/internal/test/kit/proccluster"
	"lictor/internal/test/kit/testport"
)

type object = map[string]any

// isolatedEnv is an environment in which no variable can direct a program off this machine.
func isolatedEnv(t *testing.T) []string {
	return []string{"HOME=" + t.TempDir(), "DBUS_SESSION_BUS_ADDRESS=/dev/null"}
}

// start runs a program until the test ends.
func start(t *testing.T, name, program string, args ...string) *proccluster.Process {
	t.Helper()
	return proccluster.StartProcess(t, name, proccluster.Command{Path: program, Args: args, Env: isolatedEnv(t)})
}

// A vaultServer is a real Vault with in-memory storage.
type vaultServer struct {
	*proccluster.API
	t         *testing.T
	unsealKey string
}

func startVault(t *testing.T) *vaultServer {
	address := testport.Addr(t)
	config := writeJSON(t, object{
		"disable_mlock": true, "disable_clustering": true, "api_addr": "http://" + address, "storage": object{"inmem": object{}},
		"listener": object{"tcp": object{"address": address, "tls_disable": true}},
	})
	process := start(t, "Vault", cmp.Or(os.Getenv("VAULT"), "vault"), "server", "-config", config)
	v := &vaultServer{API: proccluster.NewAPI("http://"+address, nil), t: t}
	check(t, process.Await(proccluster.Timeout, func() error { return v.Call("GET", "/v1/sys/init", nil, nil) }))
	v.initialize()
	return v
}

// initialize also unseals Vault.
func (v *vaultServer) initialize() {
	var secrets struct {
		Keys      []string
		RootToken string `json:"root_token"`
	}
	check(v.t, v.Call("PUT", "/v1/sys/init", object{"secret_shares": 1, "secret_threshold": 1}, &secrets))
	v.Header, v.unsealKey = http.Header{"X-Vault-Token": {secrets.RootToken}}, secrets.Keys[0]
	v.seal(false)
}

func writeJSON(t *testing.T, content object) string {
	file := filepath.Join(t.TempDir(), "config.json")
	check(t, os.WriteFile(file, must(json.Marshal(content))(t), 0o600))
	return file
}

// do makes a request with the root token, and returns the response's "data" or "auth".
func (v *vaultServer) do(method, path string, body any) object {
	v.t.Helper()
	var response struct{ Data, Auth object }
	if err := v.Call(method, "/v1/"+path, body, &response); err != nil {
		v.t.Fatalf("Vault: %v", err)
	}
	if response.Auth != nil {
		return response.Auth
	}
	return response.Data
}

func (v *vaultServer) seal(sealed bool) {
	if sealed {
		v.do("PUT", "sys/seal", nil)
		return
	}
	v.do("PUT", "sys/unseal", object{"key": v.unsealKey})
	v.waitUntilActive()
}

func (v *vaultServer) waitUntilActive() {
	proccluster.Eventually(v.t, "Vault is active", func() error { return v.Call("GET", "/v1/sys/health", nil, nil) })
}

func (v *vaultServer) list(path string) []any { return v.do("LIST", path, nil)["keys"].([]any) }

// Vault policies. ROOT and INT stand for the mount paths.
const (
	tokenPolicy = `
path "auth/token/renew-self" { capabilities = ["update"] }
path "auth/token/lookup-self" { capabilities = ["read"] }`
	// minimalPolicy is the one in docs/mesh/ca.md.
	minimalPolicy = tokenPolicy + `
path "ROOT/root/sign-intermediate" { capabilities = ["update"] }
path "INT/*" { capabilities = ["create", "read", "update", "list"] }`
	// existingMountsPolicy is Consul's policy for mounts that an operator has created.
	existingMountsPolicy = tokenPolicy + `
path "/sys/mounts/ROOT" { capabilities = ["read"] }
path "/sys/mounts/INT" { capabilities = ["read"] }
path "/sys/mounts/INT/tune" { capabilities = ["update"] }
path "/ROOT/" { capabilities = ["read"] }
path "/ROOT/root/sign-intermediate" { capabilities = ["update"] }
path "/INT/*" { capabilities = ["create", "read", "update", "delete", "list"] }`
	// managedMountsPolicy is Consul's policy that lets the servers create the mounts.
	managedMountsPolicy = tokenPolicy + `
path "/sys/mounts/ROOT" { capabilities = ["create", "read", "update", "delete", "list"] }
path "/sys/mounts/INT" { capabilities = ["create", "read", "update", "delete", "list"] }
path "/sys/mounts/INT/tune" { capabilities = ["update"] }
path "/ROOT/*" { capabilities = ["create", "read", "update", "delete", "list"] }
path "/INT/*" { capabilities = ["create", "read", "update", "delete", "list"] }`
	// crossSignPolicy is needed to rotate away from a root in Vault.
	crossSignPolicy = `
path "/ROOT/root/sign-self-issued" { capabilities = ["sudo", "update"] }`
)

// policy stores a policy for two mounts and returns its name.
func (v *vaultServer) policy(rules, root, intermediate string) string {
	name := root + "-" + intermediate
	v.do("PUT", "sys/policies/acl/"+name, object{"policy": strings.NewReplacer("ROOT", root, "INT", intermediate).Replace(rules)})
	return name
}

// token returns a periodic token that has no other policies, not even Vault's default one.
func (v *vaultServer) token(policies ...string) string {
	return v.do("POST", "auth/token/create", object{"policies": policies, "no_default_policy": true, "period": "1h"})["client_token"].(string)
}

func (v *vaultServer) mount(path string) {
	v.do("POST", "sys/mounts/"+path, object{"type": "pki", "config": object{"max_lease_ttl": "87600h"}})
}

// mountRoot creates a mount with a self-signed root, and returns the root.
func (v *vaultServer) mountRoot(path string) string {
	v.mount(path)
	return v.do("PUT", path+"/root/generate/internal", object{"common_name": path + " CA", "key_type": "ec", "ttl": "87600h"})["certificate"].(string)
}

// mountUnderCompany creates a mount with an intermediate of a company's CA, and returns the company's root.
func (v *vaultServer) mountUnderCompany(path string) string {
	company := v.mountRoot("company")
	v.mountCompanyIntermediate(path)
	return company
}

// mountCompanyIntermediate creates a mount with a CA that the mount "company" has signed.
func (v *vaultServer) mountCompanyIntermediate(path string) {
	v.mount(path)
	csr := v.do("PUT", path+"/intermediate/generate/internal", object{"common_name": path + " CA", "key_type": "ec"})["csr"]
	signed := v.do("PUT", "company/root/sign-intermediate", object{"csr": csr, "format": "pem_bundle", "ttl": "43800h", "use_csr_values": true})
	v.do("PUT", path+"/intermediate/set-signed", object{"certificate": signed["certificate"]})
}

func TestClientWithRealVault(t *testing.T) {
	t.Parallel()
	v := startVault(t)
	token := v.token(v.policy(managedMountsPolicy, "root", "inter"), v.policy(managedMountsPolicy+crossSignPolicy, "old", "missing"))
	checkClient(t, backend{
		config:        vault.Config{Address: v.URL, Token: token},
		keys:          func(mount string) int { return len(v.list(mount + "/keys")) },
		removeIssuers: func(mount string) { v.do("DELETE", mount+"/root", nil) },
		seal:          v.seal,
	})
}
