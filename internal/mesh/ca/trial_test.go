package ca_test

import (
	"crypto/x509"
	"testing"
	"time"

	"lictor/internal/acl"
	"lictor/internal/mesh/ca"
	"lictor/internal/test/kit/fakevault"
	"lictor/internal/test/kit/tier"
)

func (d *datacenter) expectHealth(want string) {
	d.t.Helper()
	health := d.ca.Health()
	switch {
	case health == nil:
		d.t.Fatal("no trial has run")
	case want == "":
		noError(d.t, health.Err)
	default:
		expectError(d.t, health.Err, want)
	}
}

func TestChangeThatCannotSignIsRefused(t *testing.T) {
	withVault(t, func(t *testing.T, v *fakevault.Vault) {
		primary := startDatacenter(t, v, nil, "consul", nil)
		secondary := startDatacenter(t, v, primary, "consul", nil)
		for mount, d := range map[string]*datacenter{"int": primary, "int2": secondary} {
			before, config := d.stored(), vaultConfig(v, object{"IntermediatePKIPath": mount})
			v.Deny("sign/leaf-cert", true)
			expectError(t, d.setProvider("vault", config), "permission denied")
			expectError(t, d.setProvider("vault", config), "permission denied")
			if d.stored() != before || v.Issuers(mount) != 1 {
				t.Errorf("%s: the change was stored, or there are %d issuers", mount, v.Issuers(mount))
			}
			v.Deny("sign/leaf-cert", false)
			noError(t, d.setProvider("vault", config))
			time.Sleep(2 * time.Minute)
			noError(t, verifyLeaf(d.leaf(), primary.roots()))
		}
	})
}

func TestLeaderRepairsIssuerAndRole(t *testing.T) {
	withVault(t, func(t *testing.T, v *fakevault.Vault) {
		primary := startDatacenter(t, v, nil, "vault", vaultConfig(v, nil))
		secondary := startDatacenter(t, v, primary, "vault", vaultConfig(v, object{"IntermediatePKIPath": "int2"}))
		for mount, d := range map[string]*datacenter{"int": primary, "int2": secondary} {
			before := d.stored()
			v.SetRole(mount, "leaf-cert", nil)
			time.Sleep(3 * time.Minute)
			d.expectHealth("")
			if d.stored() != before {
				t.Errorf("%s: a deleted role changed the CA", mount)
			}
			v.RevokeIssuers(mount)
			time.Sleep(3 * time.Minute)
			d.expectHealth("")
			noError(t, verifyLeaf(d.leaf(), primary.roots()))
			if v.Issuers(mount) != 2 {
				t.Errorf("%s has %d issuers, want 2", mount, v.Issuers(mount))
			}
		}
	})
}

func TestFailuresDoNotReplaceIssuer(t *testing.T) {
	tier.Slow(t)
	withVault(t, func(t *testing.T, v *fakevault.Vault) {
		d := startDatacenter(t, v, nil, "vault", vaultConfig(v, nil))
		before := d.stored()
		v.Seal(true)
		time.Sleep(10 * time.Minute)
		d.expectHealth("sealed")
		v.Seal(false)
		v.Deny("sign/leaf-cert", true)
		time.Sleep(3 * time.Hour) // past the time for a renewal, all of whose attempts share an issuer
		d.expectHealth("permission denied")
		if d.stored() != before || v.Keys("int") != 2 || v.Issuers("int") != 2 {
			t.Errorf("the CA has changed, or there are %d keys and %d issuers", v.Keys("int"), v.Issuers("int"))
		}
		v.Deny("sign/leaf-cert", false)
		time.Sleep(3 * time.Minute)
		d.expectHealth("")
	})
}

func TestTrialsDoNotPileUp(t *testing.T) {
	withVault(t, func(t *testing.T, v *fakevault.Vault) {
		d := startDatacenter(t, v, nil, "vault", vaultConfig(v, nil))
		v.SetRole("int", "leaf-cert", object{"no_store": false})
		time.Sleep(time.Hour)
		d.expectHealth("")
		if n := v.Stored("int"); n == 0 || n > 2 { // the leader's trial and the periodic one may coincide
			t.Errorf("Vault stored %d certificates", n)
		}
		v.Deny("sign/leaf-cert", true)
		time.Sleep(2 * time.Minute)
		d.expectHealth("permission denied")
	})
}

func TestChangeWithDeadCredentials(t *testing.T) {
	for name, mount := range map[string]string{"same root": "root", "rotation": "root2"} {
		t.Run(name, func(t *testing.T) {
			withVault(t, func(t *testing.T, v *fakevault.Vault) {
				d := startDatacenter(t, v, nil, "vault", vaultConfig(v, object{"Token": v.NewToken(5*time.Minute, 5*time.Minute)}))
				old := &ca.Roots{Roots: []*ca.Root{d.activeRoot()}}
				time.Sleep(10 * time.Minute)
				d.expectHealth("Vault")
				noError(t, d.setProvider("vault", vaultConfig(v, object{"RootPKIPath": mount})))
				noError(t, verifyLeaf(d.leaf(), old))
				if kept := d.activeRoot().SigningKeyID == old.Roots[0].SigningKeyID; kept != (mount == "root") {
					t.Errorf("kept the signing key: %t", kept)
				}
			})
		})
	}
}

func TestAgentTrialOnlyWhereAgentsGetCertificates(t *testing.T) {
	company := newCompanyCA(t, "mesh", nil, func(c *x509.Certificate) { c.PermittedDNSDomains = []string{"example.com"} })
	for _, agents := range []bool{false, true} {
		d := newPrimary(t, nil)
		d.ca.Subjects = ca.Subjects{Datacenter: "dc1", Domain: "consul.", Agents: agents}
		before := d.stored()
		_, err := d.ca.SetSettings(t.Context(), acl.AllowAll(), &ca.Change{Provider: "consul", Config: company.config("")})
		if !agents {
			noError(t, err)
			continue
		}
		expectError(t, err, "client agent")
		if d.stored() != before {
			t.Error("a refused change was stored")
		}
	}
}

func TestCandidateChangesNothing(t *testing.T) {
	withVault(t, func(t *testing.T, v *fakevault.Vault) {
		tx := startDatacenter(t, v, nil, "vault", vaultConfig(v, nil)).ca.Log.DB().Read()
		var candidate ca.Candidate
		add := func(table string, row interface{ MarshalMsg([]byte) ([]byte, error) }) {
			encoded, err := row.MarshalMsg(nil)
			noError(t, err)
			noError(t, candidate.Add(table, encoded))
		}
		for row := range ca.RootTable.All(tx) {
			add(ca.RootTable.Name(), row)
		}
		for row := range ca.AuthorityTable.All(tx) {
			add(ca.AuthorityTable.Name(), row)
		}
		for row := range ca.SettingsTable.All(tx) {
			add(ca.SettingsTable.Name(), row)
		}
		target := newDatacenter(t, "")
		target.ca.Vault.Dial, target.ca.Subjects = v.Dial, ca.Subjects{Datacenter: "dc1", Domain: "consul", Agents: true}
		go target.ca.Run(t.Context())
		before := target.stored()
		noError(t, target.ca.Try(t.Context(), &candidate))
		v.Deny("sign/leaf-cert", true)
		expectError(t, target.ca.Try(t.Context(), &candidate), "permission denied")
		if target.stored() != before || v.Issuers("int") != 1 || v.Keys("int") != 1 {
			t.Error("the trial changed the target or Vault")
		}
		candidate.Root = []byte("bad")
		expectError(t, target.ca.Try(t.Context(), &candidate), "malformed")
	})
}
