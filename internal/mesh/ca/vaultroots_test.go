package ca_test

import (
	"encoding/json"
	"testing"
	"time"

	"lictor/internal/acl"
	"lictor/internal/mesh/ca"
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
