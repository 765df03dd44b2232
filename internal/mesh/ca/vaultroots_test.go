package ca_test

import (
	"encoding/json"
	"log/slog"
	"strings"
	"testing"
	"time"

	"lictor/internal/acl"
	"lictor/internal/mesh/ca"
	"lictor/internal/mesh/ca/vault"
	"lictor/internal/test/fakevault"
)

// onlyActiveRoot returns the roots of a peer that trusts nothing else.
func (d *datacenter) onlyActiveRoot() *ca.Roots { return &ca.Roots{Roots: []*ca.Root{d.activeRoot()}} }

func TestRootRotatedInItsMount(t *testing.T) {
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
		c, err := vault.New(vault.Config{Address: fakevault.Address, Token: v.Token(), IntermediatePKIPath: "root"}, vault.Options{Dial: v.Dial})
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
			c, err := vault.New(config, vault.Options{Dial: v.Dial, Logger: slog.New(slog.NewTextHandler(&log, nil))})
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
