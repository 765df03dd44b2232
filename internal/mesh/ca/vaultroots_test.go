package ca_test

import (
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"log/slog"
	"strings"
	"testing"
	"time"

	"lictor/internal/acl"
	"lictor/internal/mesh/ca"
	"lictor/internal/mesh/ca/vault"
	"lictor/internal/test/kit/fakevault"
	"lictor/internal/test/kit/tier"
)

// onlyActiveRoot returns the roots of a peer that trusts nothing else.
func (d *datacenter) onlyActiveRoot() *ca.Roots { return &ca.Roots{Roots: []*ca.Root{d.activeRoot()}} }

func TestRootRotatedInItsMount(t *testing.T) {
	tier.Slow(t)
	withVault(t, func(t *testing.T, v *fakevault.Vault) {
		d := startDatacenter(t, v, nil, "vault", vaultConfig(v, nil))
		old, signingKey := d.onlyActiveRoot(), d.activeRoot().SigningKeyID
		id := v.RotateRoot("root")

		noError(t, d.setProvider("vault", vaultConfig(v, object{"Token": v.NewToken(24*time.Hour, 48*time.Hour)})))
		if len(d.roots().Roots) != 1 || d.activeRoot().SigningKeyID != signingKey {
			t.Fatal("a new token changed the root or the intermediate")
		}
		secondary := startDatacenter(t, v, d, "consul", nil)
		noError(t, verifyLeaf(secondary.leaf(), old))
		time.Sleep(3 * time.Hour)
		if len(d.roots().Roots) != 1 || d.activeRoot().SigningKeyID == signingKey {
			t.Fatal("the intermediate was not renewed under the same root")
		}
		noError(t, verifyLeaf(d.leaf(), old))

		expectError(t, d.setProvider("vault", vaultConfig(v, object{"RootPKIIssuer": "missing"})), "RootPKIIssuer")
		for range 2 {
			noError(t, d.setProvider("vault", vaultConfig(v, object{"RootPKIIssuer": id})))
			if len(d.roots().Roots) != 2 {
				t.Fatalf("%d roots after setting RootPKIIssuer", len(d.roots().Roots))
			}
			noError(t, verifyLeaf(d.leaf(), old))
			noError(t, verifyLeaf(d.leaf(), d.onlyActiveRoot()))
			v.RotateRoot("root")
		}
	})
}

func TestPolicyAllowsOnlyTheDefaultIssuer(t *testing.T) {
	withVault(t, func(t *testing.T, v *fakevault.Vault) {
		v.MountWithLimit("root", 0)
		path := "root/issuer/" + v.RotateRoot("root") + "/sign-intermediate"
		v.Deny(path, true)
		v.Deny("root/keys", true)
		d := startDatacenter(t, v, nil, "vault", vaultConfig(v, nil))
		noError(t, verifyLeaf(d.leaf(), d.roots()))
		v.RotateRoot("root")
		noError(t, d.setProvider("vault", vaultConfig(v, nil)))
		expectError(t, d.setProvider("vault", vaultConfig(v, object{"IntermediatePKIPath": "other"})), `"update" on `+path)

		config, err := json.Marshal(vaultConfig(v, nil))
		noError(t, err)
		_, err = d.ca.SetSettings(t.Context(), acl.AllowAll(), &ca.Change{Provider: "vault", Config: string(config), ForceWithoutCrossSigning: true})
		noError(t, err)
		if len(d.roots().Roots) != 2 {
			t.Error("ForceWithoutCrossSigning did not rotate to the default issuer")
		}
		noError(t, verifyLeaf(d.leaf(), d.onlyActiveRoot()))
	})
}

func TestRootMountAwaitsCertificate(t *testing.T) {
	withVault(t, func(t *testing.T, v *fakevault.Vault) {
		v.MountWithLimit("root", 0)
		c, err := vault.New(t.Context(), vault.Config{Address: fakevault.Address, Token: v.Token(), IntermediatePKIPath: "root"}, vault.Options{Dial: v.Dial})
		noError(t, err)
		defer c.Close()
		_, err = c.IntermediateCSR(t.Context(), vault.Key{CommonName: "mesh", Type: "ec"}, "company")
		noError(t, err)
		d := startDatacenter(t, v, nil, "consul", nil)
		expectError(t, d.setProvider("vault", vaultConfig(v, nil)), "root/intermediate/set-signed")
		if v.Issuers("root") != 0 {
			t.Error("a root was generated")
		}
	})
}

func TestMountShortensGeneratedRoot(t *testing.T) {
	withVault(t, func(t *testing.T, v *fakevault.Vault) {
		for mount, limit := range map[string]time.Duration{"short": 768 * time.Hour, "long": 10 * year} {
			v.MountWithLimit(mount, limit)
			var log strings.Builder
			config := vault.Config{Address: fakevault.Address, Token: v.Token(), RootPKIPath: mount, IntermediatePKIPath: "int"}
			c, err := vault.New(t.Context(), config, vault.Options{Dial: v.Dial, Logger: slog.New(slog.NewTextHandler(&log, nil))})
			noError(t, err)
			_, err = c.PrepareRoot(t.Context(), vault.Key{CommonName: "mesh", Type: "ec"}, 10*year)
			c.Close()
			noError(t, err)
			if strings.Contains(log.String(), "max_lease_ttl") != (mount == "short") {
				t.Errorf("log for the mount %s: %q", mount, log.String())
			}
		}
	})
}

// checkRenewal requires a new active root, and that leaves from before and after verify under either root alone.
func checkRenewal(t *testing.T, d *datacenter, renew func() error) {
	t.Helper()
	old, oldLeaf := d.onlyActiveRoot(), d.leaf()
	noError(t, renew())
	if d.activeRoot().ID == old.Roots[0].ID {
		t.Fatal("the renewed certificate is not the active root")
	}
	for _, leaf := range []*ca.Leaf{oldLeaf, d.leaf()} {
		for _, roots := range []*ca.Roots{old, d.onlyActiveRoot()} {
			noError(t, verifyLeaf(leaf, roots))
			verifyWithOpenSSL(t, leaf, roots)
		}
	}
}

func TestVaultRootRenewedWithSameKey(t *testing.T) {
	withVault(t, func(t *testing.T, v *fakevault.Vault) {
		mountBelowCompany(t, v, "root", 1)
		d := startDatacenter(t, v, nil, "consul", nil)
		builtin := d.onlyActiveRoot()
		noError(t, d.setProvider("vault", vaultConfig(v, nil)))
		noError(t, v.RenewRoot("root", "company"))
		v.Deny("sign-self-issued", true)
		checkRenewal(t, d, func() error { return d.setProvider("vault", vaultConfig(v, nil)) })
		noError(t, verifyLeaf(d.leaf(), builtin))
	})
}

func TestBuiltinRootRenewedWithSameKey(t *testing.T) {
	company := newCompanyCA(t, "company", nil)
	mesh := newCompanyCA(t, "mesh", company, func(c *x509.Certificate) { c.MaxPathLenZero = true })
	d := newPrimary(t, nil)
	noError(t, d.configure(mesh.config(company.pem)))
	renew := func() error {
		mesh.cert.SerialNumber = nil
		der, err := x509.CreateCertificate(rand.Reader, mesh.cert, company.cert, mesh.key.Public(), company.key)
		noError(t, err)
		mesh.pem = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
		return d.configure(mesh.config(company.pem))
	}
	checkRenewal(t, d, renew)
	mesh.cert.SubjectKeyId = []byte("another ID") // OpenSSL would not find the old root for new leaves
	expectError(t, renew(), "ForceWithoutCrossSigning")
}
