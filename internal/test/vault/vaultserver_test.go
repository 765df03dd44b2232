//go:build vault

package vault

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"lictor/internal/mesh/ca/vault"
	"lictor/internal/test/testport"
)

// patience limits each wait for a condition. It is long because the machine may be busy.
const patience = time.Minute

type object = map[string]any

// eventually waits until condition returns nil.
func eventually(t *testing.T, what string, condition func() error) {
	t.Helper()
	for deadline := time.Now().Add(patience); ; time.Sleep(100 * time.Millisecond) {
		err := condition()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("waiting until %s: %v", what, err)
		}
	}
}

// A process is a program that runs until it is stopped or the test ends.
type process struct {
	cmd *exec.Cmd
	log string
}

// start runs a program with an empty environment, so that no VAULT_*, CONSUL_* or proxy variable can direct it off this machine.
func start(t *testing.T, name, program string, args ...string) *process {
	t.Helper()
	dir := t.TempDir()
	p := &process{cmd: exec.Command(program, args...), log: filepath.Join(dir, "log")}
	log := must(os.Create(p.log))(t)
	defer log.Close()
	p.cmd.Env, p.cmd.Stdout, p.cmd.Stderr = []string{"HOME=" + dir, "DBUS_SESSION_BUS_ADDRESS=/dev/null"}, log, log
	check(t, p.cmd.Start())
	t.Cleanup(func() {
		p.kill()
		if t.Failed() {
			output := p.output(t)
			t.Logf("end of the log of %s:\n%s", name, output[max(0, len(output)-2000):])
		}
	})
	return p
}

func (p *process) kill() {
	p.cmd.Process.Kill()
	p.cmd.Wait()
}

func (p *process) output(t *testing.T) string { return string(must(os.ReadFile(p.log))(t)) }

var httpClient = &http.Client{Timeout: patience, Transport: &http.Transport{}} // without a proxy

// call sends body as JSON, unless it is nil or bytes. It decodes the response into result, unless that is nil or a *[]byte.
func call(method, url, vaultToken string, body, result any) error {
	content, raw := body.([]byte)
	if !raw && body != nil {
		var err error
		content, err = json.Marshal(body)
		if err != nil {
			return err
		}
	}
	request, err := http.NewRequest(method, url, bytes.NewReader(content))
	if err != nil {
		return err
	}
	request.Header.Set("X-Vault-Token", vaultToken)
	response, err := httpClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	content, err = io.ReadAll(response.Body)
	if err != nil {
		return err
	}
	if response.StatusCode >= 300 {
		return fmt.Errorf("status %d: %s", response.StatusCode, content)
	}
	if target, ok := result.(*[]byte); ok {
		*target = content
		return nil
	}
	if result == nil || len(content) == 0 {
		return nil
	}
	return json.Unmarshal(content, result)
}

// A vaultServer is a real Vault with in-memory storage.
type vaultServer struct {
	t                             *testing.T
	address, rootToken, unsealKey string
}

func startVault(t *testing.T) *vaultServer {
	address := testport.Addr(t)
	config := writeJSON(t, object{
		"disable_mlock": true, "disable_clustering": true, "api_addr": "http://" + address, "storage": object{"inmem": object{}},
		"listener": object{"tcp": object{"address": address, "tls_disable": true}},
	})
	start(t, "Vault", cmp.Or(os.Getenv("VAULT"), "vault"), "server", "-config", config)
	v := &vaultServer{t: t, address: "http://" + address}
	eventually(t, "Vault listens", func() error { return call("GET", v.address+"/v1/sys/init", "", nil, nil) })
	var secrets struct {
		Keys      []string
		RootToken string `json:"root_token"`
	}
	check(t, call("PUT", v.address+"/v1/sys/init", "", object{"secret_shares": 1, "secret_threshold": 1}, &secrets))
	v.rootToken, v.unsealKey = secrets.RootToken, secrets.Keys[0]
	v.seal(false)
	return v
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
	if err := call(method, v.address+"/v1/"+path, v.rootToken, body, &response); err != nil {
		v.t.Fatalf("Vault: %s %s: %v", method, path, err)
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
	eventually(v.t, "Vault is active", func() error { return call("GET", v.address+"/v1/sys/health", "", nil, nil) })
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
	v.mount(path)
	csr := v.do("PUT", path+"/intermediate/generate/internal", object{"common_name": "mesh CA", "key_type": "ec"})["csr"]
	signed := v.do("PUT", "company/root/sign-intermediate", object{"csr": csr, "format": "pem_bundle", "ttl": "43800h", "use_csr_values": true})
	v.do("PUT", path+"/intermediate/set-signed", object{"certificate": signed["certificate"]})
	return company
}

func TestClientWithRealVault(t *testing.T) {
	t.Parallel()
	v := startVault(t)
	token := v.token(v.policy(managedMountsPolicy, "root", "inter"), v.policy(managedMountsPolicy+crossSignPolicy, "old", "missing"))
	checkClient(t, backend{
		config:        vault.Config{Address: v.address, Token: token},
		keys:          func(mount string) int { return len(v.list(mount + "/keys")) },
		removeIssuers: func(mount string) { v.do("DELETE", mount+"/root", nil) },
		seal:          v.seal,
	})
}
