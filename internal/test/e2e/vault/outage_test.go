//go:build e2e

package vault

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

// inventory describes the issuers, keys and default issuers of mounts.
func (v *vaultServer) inventory(mounts ...string) (description string) {
	for _, m := range mounts {
		description += fmt.Sprintln(m, v.do("LIST", m+"/issuers", nil)["key_info"], v.list(m+"/keys"))
	}
	return description
}

func (v *vaultServer) checkInventory(want string, mounts ...string) {
	v.t.Helper()
	if got := v.inventory(mounts...); got != want {
		v.t.Errorf("the PKI changed from\n%sto\n%s", want, got)
	}
}

// The operator has created the mounts, and the root mount holds an intermediate of the company's CA.
func TestLeaderChangeAndRestartUnderCompanyCA(t *testing.T) {
	t.Parallel()
	v := startVault(t)
	company := v.mountUnderCompany("root")
	v.mount("inter")
	token := v.token(v.policy(existingMountsPolicy, "root", "inter"))

	settings := []object{{"server": true, "bootstrap_expect": 3}, vaultCA(v, "inter", object{"token": token})}
	first := startAgent(t, "server1", settings...)
	settings = append(settings, joins(first))
	servers := []*agent{first, startAgent(t, "server2", settings...), startAgent(t, "server3", settings...)}
	client := startAgent(t, "client", joins(servers...))
	traffic := startTraffic(client)
	root, inventory := client.activeRoot(), v.inventory("root", "inter")
	if chain := parseChain(t, root.RootCert); len(chain) != 2 || !chain[1].Equal(parseChain(t, company)[0]) {
		t.Errorf("RootCert does not end in the company's root:\n%s", root.RootCert)
	}
	signingKey := client.waitForSigning(root.RootCert).AuthorityKeyId

	leader := leaderOf(t, servers)
	leader.Kill()
	client.waitForKV()
	if !bytes.Equal(client.waitForSigning(root.RootCert).AuthorityKeyId, signingKey) {
		t.Error("the new leader signs with another key")
	}
	traffic.flows()

	leader.restart()
	leader.waitForSigning(root.RootCert)
	traffic.flows()
	if now := client.activeRoot(); now != root {
		t.Errorf("the active root changed from %v to %v", root, now)
	}
	v.checkInventory(inventory, "root", "inter")
	for _, server := range servers {
		server.checkHides(token)
	}
}

func leaderOf(t *testing.T, servers []*agent) *agent {
	position := -1
	proccluster.Eventually(t, "there is a leader", func() error {
		if position = slices.IndexFunc(servers, (*agent).IsLeader); position < 0 {
			return errors.New("no server is the leader")
		}
		return nil
	})
	return servers[position]
}

// The server creates the mounts. It restarts while Vault is sealed.
func TestSealedVault(t *testing.T) {
	t.Parallel()
	v := startVault(t)
	token := v.token(v.policy(managedMountsPolicy, "root", "inter"))
	server := startAgent(t, "server", singleServer, vaultCA(v, "inter", object{"token": token}))
	client := startAgent(t, "client", joins(server))
	traffic := startTraffic(client)
	root, cached, inventory := client.activeRoot(), must(client.leaf("web"))(t), v.inventory("root", "inter")

	checkSealed := func() {
		t.Helper()
		client.waitForKV()
		if _, err := client.newLeaf(); err == nil || !strings.Contains(err.Error(), "Vault is sealed") {
			t.Errorf("a new certificate got error %v, want one that says that Vault is sealed", err)
		}
		if client.activeRoot() != root || must(client.leaf("web"))(t) != cached {
			t.Error("the root or a cached certificate changed")
		}
		traffic.flows()
	}
	v.seal(true)
	checkSealed()
	server.restart()
	checkSealed()

	v.seal(false)
	client.waitForSigning(root.RootCert)
	traffic.flows()
	v.checkInventory(inventory, "root", "inter")
	server.checkHides(token)
}

func TestExpiredToken(t *testing.T) {
	t.Parallel()
	v := startVault(t)
	const role = "auth/approle/role/lictor"
	v.do("POST", "sys/auth/approle", object{"type": "approle"})
	v.do("POST", role, object{"token_policies": v.policy(managedMountsPolicy, "root", "inter"), "token_ttl": "4s", "token_max_ttl": "8s"})
	dir := t.TempDir()
	roleFile, secretFile := filepath.Join(dir, "role-id"), filepath.Join(dir, "secret-id")
	newSecretID := func() string {
		secretID := v.do("POST", role+"/secret-id", nil)["secret_id"].(string)
		check(t, os.WriteFile(secretFile+".new", []byte(secretID+"\n"), 0o600))
		check(t, os.Rename(secretFile+".new", secretFile))
		return secretID
	}
	check(t, os.WriteFile(roleFile, []byte(v.do("GET", role+"/role-id", nil)["role_id"].(string)), 0o600))
	firstSecretID := newSecretID()
	method := object{"type": "approle", "params": object{"role_id_file_path": roleFile, "secret_id_file_path": secretFile}}
	server := startAgent(t, "server", singleServer, vaultCA(v, "inter", object{"auth_method": method}))
	traffic := startTraffic(server)
	root := server.activeRoot()

	// Without a valid secret ID, the server's token expires at its maximum TTL.
	v.do("POST", role+"/secret-id/destroy", object{"secret_id": firstSecretID})
	proccluster.Eventually(t, "the token expires", func() error {
		if _, err := server.newLeaf(); err == nil || !strings.Contains(err.Error(), "Vault refused") {
			return fmt.Errorf("a new certificate got error %w", err)
		}
		return nil
	})
	traffic.flows()

	v.do("POST", role, object{"token_ttl": "1h", "token_max_ttl": "1h"})
	secondSecretID := newSecretID()
	server.waitForSigning(root.RootCert)

	// The server learns of a revocation only from a refused request.
	v.do("PUT", "sys/leases/revoke-prefix/auth/approle/login", object{"sync": true})
	server.waitForSigning(root.RootCert)
	traffic.flows()
	server.checkHides(firstSecretID)
	server.checkHides(secondSecretID)
	server.checkHides("hvs.") // the prefix of every token
}

func TestAutoEncrypt(t *testing.T) {
	t.Parallel()
	v, files := startVault(t), newTLSFiles(t)
	verification := object{"ca_file": files.ca, "verify_outgoing": true, "verify_server_hostname": true}
	token := v.token(v.policy(managedMountsPolicy, "root", "inter"))
	server := startAgent(t, "server", singleServer, vaultCA(v, "inter", object{"token": token}), verification, object{
		"cert_file": files.cert, "key_file": files.key,
		"verify_incoming_rpc": true, "auto_encrypt": object{"allow_tls": true},
	})
	client := newAgent(t, "client", joins(server), verification, object{"auto_encrypt": object{"tls": true}})
	check(t, client.ReservePorts("https"))
	client.restart()
	startTraffic(client).flows() // the server accepts RPCs only with a client certificate

	conn := must(tls.Dial("tcp", client.Addr("https"), &tls.Config{InsecureSkipVerify: true}))(t) // the issuer is checked below
	defer conn.Close()
	intermediate := parseChain(t, v.do("GET", "inter/issuer/default", nil)["certificate"].(string))[0]
	check(t, conn.ConnectionState().PeerCertificates[0].CheckSignatureFrom(intermediate))
}
