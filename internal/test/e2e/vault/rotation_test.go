//go:build e2e

package vault

import (
	"bytes"
	"errors"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

func apiConfig(v *vaultServer, intermediate, token string) object {
	return object{"Address": v.URL, "RootPKIPath": "root", "IntermediatePKIPath": intermediate, "Token": token}
}

// checkRotation calls rotate under traffic. Certificates from before and after must work together in both directions.
func checkRotation(t *testing.T, client *agent, rotate func()) {
	existing := startTraffic(client)
	old, oldKey := client.activeRoot(), parseChain(t, must(client.leaf("web"))(t))[0].AuthorityKeyId
	rotate()
	var current root
	proccluster.Eventually(t, "the client has the new root", func() error {
		current = client.activeRoot()
		if current.ID == old.ID {
			return errors.New("it has the old one")
		}
		return nil
	})
	var chain string
	proccluster.Eventually(t, "the client gets certificates from the new root", func() (err error) {
		chain, err = client.newLeaf()
		if err == nil && bytes.Equal(parseChain(t, chain)[0].AuthorityKeyId, oldKey) {
			return errors.New("the old key signed")
		}
		return err
	})
	verify(t, chain, current.RootCert)
	verify(t, chain, old.RootCert) // through the cross-signed root

	serve(client, "newdb")
	all := []*traffic{connect(client, "newweb", "db", ""), connect(client, "web", "newdb", ""), existing}
	for _, service := range []string{"web", "db"} {
		proccluster.Eventually(t, service+" is renewed", func() error {
			chain, err := client.leaf(service)
			if err == nil && bytes.Equal(parseChain(t, chain)[0].AuthorityKeyId, oldKey) {
				return errors.New("it has the old certificate")
			}
			return err
		})
	}
	for _, traffic := range all {
		traffic.flows()
	}
}

func TestRotationToVault(t *testing.T) {
	t.Parallel()
	v := startVault(t)
	root := v.mountRoot("root")
	v.mount("inter")
	token := v.token(v.policy(minimalPolicy, "root", "inter"))
	server := startAgent(t, "server", singleServer)
	checkRotation(t, startAgent(t, "client", joins(server)), func() { server.setCA("vault", apiConfig(v, "inter", token)) })
	server.waitForSigning(root)
	server.checkHides(token)
}

func TestRotationFromVault(t *testing.T) {
	t.Parallel()
	v := startVault(t)
	token := v.token(v.policy(managedMountsPolicy, "root", "inter"))
	server := startAgent(t, "server", singleServer, vaultCA(v, "inter", object{"token": token}))
	checkRotation(t, startAgent(t, "client", joins(server)), func() {
		root, inventory := server.activeRoot(), v.inventory("root", "inter")
		err := server.Call("PUT", "/v1/connect/ca/configuration", object{"Provider": "consul", "Config": object{}}, nil)
		if err == nil || server.activeRoot() != root {
			t.Fatalf("without permission to cross-sign, the rotation got error %v", err)
		}
		v.policy(managedMountsPolicy+crossSignPolicy, "root", "inter")
		server.setCA("consul", object{})
		v.checkInventory(inventory, "root", "inter")
		v.seal(true) // the built-in CA must not need Vault
	})
}

// Vault cross-signs only self-issued certificates, and the next root here is not one.
func TestRotationWithinVaultToCompanyCA(t *testing.T) {
	t.Parallel()
	v := startVault(t)
	v.mountUnderCompany("next")
	token := v.token(v.policy(managedMountsPolicy+crossSignPolicy, "root", "inter"), v.policy(minimalPolicy, "next", "inter"))
	server := startAgent(t, "server", singleServer, vaultCA(v, "inter", object{"token": token}))
	config := apiConfig(v, "inter", token)
	config["RootPKIPath"] = "next"
	checkRotation(t, server, func() { server.setCA("vault", config) })
}

func TestSecondaryDatacenter(t *testing.T) {
	t.Parallel()
	v := startVault(t)
	root := v.mountRoot("root")
	v.mount("inter1")
	v.mount("inter2")
	primary := startAgent(t, "primary", singleServer, vaultCA(v, "inter1", object{"token": v.token(v.policy(minimalPolicy, "root", "inter1"))}))
	primary.waitForSigning(root)
	// The secondary's policy has no access to the root mount.
	credentials := object{"token": v.token(v.policy(minimalPolicy, "none", "inter2"))}
	secondary := startAgent(t, "secondary", singleServer, vaultCA(v, "inter2", credentials),
		object{"datacenter": "dc2", "retry_join_wan": []string{primary.Addr("serf_wan")}})
	leaf := secondary.waitForSigning(root)
	check(t, leaf.CheckSignatureFrom(parseChain(t, v.do("GET", "inter2/issuer/default", nil)["certificate"].(string))[0]))

	serve(primary, "db1")
	serve(secondary, "db2")
	outbound, inbound := connect(secondary, "web2", "db1", "dc1"), connect(primary, "web1", "db2", "dc2")
	outbound.flows()
	inbound.flows()
	if keys := v.list("inter2/keys"); len(keys) != 1 {
		t.Errorf("the secondary created the keys %v", keys)
	}
}

// A copy of production has the same Vault token and mounts. Nothing that it does may disturb production.
func TestRestoredCopy(t *testing.T) {
	t.Parallel()
	v := startVault(t)
	token := v.token(v.policy(managedMountsPolicy+crossSignPolicy, "root", "inter"))
	ca := vaultCA(v, "inter", object{"token": token})
	production := startAgent(t, "production", singleServer, ca)
	traffic := startTraffic(production)
	root := production.activeRoot()
	signingKey, defaultIssuer := production.waitForSigning(root.RootCert).AuthorityKeyId, v.do("GET", "inter/config/issuers", nil)["default"]
	checkProduction := func(after string) {
		t.Helper()
		leaf := verify(t, must(production.newLeaf())(t), root.RootCert)
		if !bytes.Equal(leaf.AuthorityKeyId, signingKey) || v.do("GET", "inter/config/issuers", nil)["default"] != defaultIssuer {
			t.Errorf("production's signing key or the default issuer changed after the copy %s", after)
		}
		traffic.flows()
	}

	trial := startAgent(t, "copy", singleServer, ca)
	trial.waitForSigning(root.RootCert)
	checkProduction("created its own intermediate")

	inventory := v.inventory("root", "inter")
	var snapshot []byte
	check(t, production.Call("GET", "/v1/snapshot", nil, &snapshot))
	check(t, trial.Call("PUT", "/v1/snapshot", snapshot, nil))
	trial.restart()
	trial.waitForKV()
	if got := trial.waitForSigning(root.RootCert).AuthorityKeyId; !bytes.Equal(got, signingKey) {
		t.Errorf("the restored copy signs with key %x, want %x", got, signingKey)
	}
	checkProduction("was restored")

	trial.setCA("consul", object{})
	checkProduction("left Vault")
	v.checkInventory(inventory, "root", "inter")
}
