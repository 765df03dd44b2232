//go:build e2e && linux

package production

import (
	"fmt"
	"net/http"
	"strings"

	"lictor/internal/test/kit/proccluster"
)

// vaultServer takes the address of the API. The cluster port is the next one.
const vaultServer = `
api_addr      = "http://%[1]s"
disable_mlock = true
disable_cache = true
listener "tcp" {
  address     = "%[1]s"
  tls_disable = true
}
`

type vaultNode struct {
	proccluster.Daemon
	api *proccluster.API
	id  string // of its service
}

func testVault(h *programHost) {
	settings := h.settings("vault.hcl")
	start := func(port int) vaultNode {
		name, addr := fmt.Sprintf("vault-%d", port), fmt.Sprintf("%s:%d", clientAddr, port)
		config := h.write(name+".hcl", fmt.Sprintf(vaultServer, addr)+settings)
		node := vaultNode{h.start(name, "vault", "server", "-config="+config), h.api(port), "vault:" + addr}
		h.await(node.Daemon, "Vault listens", func() error { return node.api.Call("GET", "/v1/sys/seal-status", nil, nil) })
		return node
	}
	active, standby := start(8200), start(8210)

	var secrets struct {
		Keys      []string
		RootToken string `json:"root_token"`
	}
	proccluster.Must(h, active.api.Call("PUT", "/v1/sys/init", `{"secret_shares": 1, "secret_threshold": 1}`, &secrets))
	unseal := func(node vaultNode, tag string) {
		h.Helper()
		node.api.Header = http.Header{"X-Vault-Token": {secrets.RootToken}}
		proccluster.Must(h, node.api.Call("PUT", "/v1/sys/unseal", map[string]string{"key": secrets.Keys[0]}, nil))
		h.awaitPassing("vault", tag, node.id)
	}
	unseal(active, "active")
	unseal(standby, "standby")
	h.await(active.Daemon, "the secrets engine is mounted", func() error { return active.api.Call("POST", "/v1/sys/mounts/secret", `{"type": "kv"}`, nil) })
	active.write(h, "before")
	standby.read(h, "before")

	h.retainsLock("vault/core/lock")
	if strings.Contains(active.Log(), "leadership lost") {
		h.Error("the active node stepped down")
	}
	h.awaitPassing("vault", "active", active.id)
	active.read(h, "before")
	active.write(h, "after")

	proccluster.Must(h, active.Crash())
	h.awaitPassing("vault", "active", standby.id)
	standby.read(h, "before")
	standby.read(h, "after")
	standby.write(h, "takeover")
}

// write stores a secret whose value is its name.
func (n vaultNode) write(h *programHost, name string) {
	h.Helper()
	h.await(n.Daemon, "Vault stores a secret", func() error { return n.api.Call("PUT", "/v1/secret/"+name, map[string]string{"value": name}, nil) })
}

func (n vaultNode) read(h *programHost, name string) {
	h.Helper()
	var secret struct{ Data struct{ Value string } }
	h.await(n.Daemon, "Vault returns a secret", func() error { return n.api.Call("GET", "/v1/secret/"+name, nil, &secret) })
	if secret.Data.Value != name {
		h.Errorf("secret %s is %q on %s", name, secret.Data.Value, n.Name)
	}
}
