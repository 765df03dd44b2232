//go:build e2e

package vault

import (
	"strings"
	"testing"
)

func TestRootRotatedInItsMount(t *testing.T) {
	t.Parallel()
	v := startVault(t)
	old := v.mountRoot("root")
	oldID := v.do("GET", "root/config/issuers", nil)["default"].(string)
	v.mount("inter")
	v.mount("inter2")
	policy := v.policy(minimalPolicy, "root", "inter")
	server := startAgent(t, "server", singleServer, vaultCA(v, "inter", object{"token": v.token(policy)}))
	server.waitForSigning(old)
	before := server.activeRoot()
	next := v.do("PUT", "root/root/rotate/internal", object{"common_name": "next CA", "issuer_name": "next", "key_type": "ec", "ttl": "80000h"})
	v.do("PUT", "root/root/replace", object{"default": next["issuer_id"]})

	config := apiConfig(v, "inter", v.token(policy))
	server.setCA("vault", config)
	if server.activeRoot() != before {
		t.Fatal("a new token changed the root or the intermediate")
	}

	config["PrivateKeyBits"] = 384 // requires a new intermediate
	err := server.Call("PUT", "/v1/connect/ca/configuration", object{"Provider": "vault", "Config": config}, nil)
	if path := "root/issuer/" + oldID + "/sign-intermediate"; err == nil || !strings.Contains(err.Error(), path) {
		t.Fatalf("got error %v, want one that names %s", err, path)
	}
	v.policy(minimalPolicy+`
path "ROOT/issuer/+/sign-intermediate" { capabilities = ["update"] }
path "ROOT/issuer/+/sign-self-issued" { capabilities = ["update"] }`, "root", "inter")
	server.setCA("vault", config)
	if now := server.activeRoot(); now.ID != before.ID || now.SigningKeyID == before.SigningKeyID {
		t.Fatal("the intermediate was not replaced under the same root")
	}
	server.waitForSigning(old)
	secondary := startAgent(t, "secondary", singleServer, vaultCA(v, "inter2", object{"token": v.token(v.policy(minimalPolicy, "none", "inter2"))}),
		object{"datacenter": "dc2", "retry_join_wan": []string{server.Addr("serf_wan")}})
	secondary.waitForSigning(old)

	config["RootPKIIssuer"] = "next"
	server.setCA("vault", config)
	server.waitForSigning(next["certificate"].(string))
	server.waitForSigning(old) // through the cross-signed root
}

func TestRootRenewedByCompany(t *testing.T) {
	t.Parallel()
	v := startVault(t)
	v.mountRoot("company")
	v.mount("root")
	v.mount("inter")
	csr := v.do("PUT", "root/intermediate/generate/internal", object{"common_name": "mesh CA", "key_type": "ec"})["csr"]
	config := apiConfig(v, "inter", v.token(v.policy(managedMountsPolicy, "root", "inter")))
	server := startAgent(t, "server", singleServer)
	server.activeRoot()
	err := server.Call("PUT", "/v1/connect/ca/configuration", object{"Provider": "vault", "Config": config}, nil)
	if err == nil || !strings.Contains(err.Error(), "has a key without a certificate") {
		t.Fatalf("before the company has signed, got error %v", err)
	}

	var roots, leaves []string
	for _, ttl := range []string{"20000h", "40000h"} {
		request := object{"csr": csr, "format": "pem_bundle", "ttl": ttl, "use_csr_values": true, "max_path_length": 1}
		signed := v.do("PUT", "company/root/sign-intermediate", request)["certificate"]
		id := v.do("PUT", "root/intermediate/set-signed", object{"certificate": signed})["imported_issuers"].([]any)[0]
		v.do("PUT", "root/config/issuers", object{"default": id})
		server.setCA("vault", config)
		roots, leaves = append(roots, server.activeRoot().RootCert), append(leaves, must(server.newLeaf())(t))
	}
	if roots[0] == roots[1] {
		t.Fatal("the renewed certificate is not the active root")
	}
	for _, root := range roots {
		for _, leaf := range leaves {
			verify(t, leaf, root)
		}
	}
}
