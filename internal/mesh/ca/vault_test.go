package ca_test

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/acl"
	"lictor/internal/mesh/ca"
	"lictor/internal/state"
	"lictor/internal/test/kit/fakevault"
	"lictor/internal/test/kit/tier"
)

type object = map[string]any

// withVault runs a scenario in fake time, and checks that it did not harm Vault.
func withVault(t *testing.T, scenario func(t *testing.T, v *fakevault.Vault)) {
	synctest.Test(t, func(t *testing.T) {
		v := fakevault.New(t)
		scenario(t, v)
		if harm := v.Destructive(); len(harm) > 0 {
			t.Errorf("destructive requests: %v", harm)
		}
	})
}

// vaultConfig returns a Config for the mounts root and int, with overrides.
func vaultConfig(v *fakevault.Vault, overrides object) object {
	config := object{"Address": fakevault.Address, "Token": v.Token(), "RootPKIPath": "root", "IntermediatePKIPath": "int",
		"LeafCertTTL": "1h", "IntermediateCertTTL": "4h"}
	maps.Copy(config, overrides)
	return config
}

// startDatacenter does what a server does that is configured with a provider, and gives it a minute. primary may be nil.
func startDatacenter(t *testing.T, v *fakevault.Vault, primary *datacenter, provider string, config object) *datacenter {
	d := newDatacenter(t, "")
	b, _ := ca.ParseConfigured(provider, config)
	d.ca.Bootstrap, d.ca.Vault.Dial = b, v.Dial
	if primary != nil {
		d.ca.Primary, d.ca.PrimaryCA = "dc1", primary
	} else {
		noError(t, b.Ensure(t.Context(), d.ca.Log, time.Now()))
	}
	go d.ca.Run(t.Context())
	go (&ca.Renewer{CA: d.ca, Bootstrap: b, Primary: primary, Logger: slog.New(slog.DiscardHandler)}).Run(t.Context())
	time.Sleep(time.Minute)
	synctest.Wait() // for the trials that are due now
	return d
}

func (d *datacenter) setProvider(provider string, config object) error {
	text, err := json.Marshal(config)
	noError(d.t, err)
	_, err = d.ca.SetSettings(d.t.Context(), acl.AllowAll(), &ca.Change{Provider: provider, Config: string(text)})
	return err
}

func (d *datacenter) shownConfig() object {
	settings, err := d.ca.Settings(d.t.Context(), acl.AllowAll(), nil)
	noError(d.t, err)
	var config object
	noError(d.t, json.Unmarshal([]byte(settings.Written), &config))
	return config
}

func (d *datacenter) activeRoot() *ca.Root {
	for _, r := range d.roots().Roots {
		if r.Active {
			return r
		}
	}
	d.t.Fatal("no active root")
	return nil
}

// stored returns all of the CA's rows as text.
func (d *datacenter) stored() (rows string) {
	tx := d.ca.Log.DB().Read()
	for r := range ca.RootTable.All(tx) {
		rows += fmt.Sprint(*r)
	}
	return rows + fmt.Sprint(ca.AuthorityTable.Get(tx, state.Key("authority")), ca.SettingsTable.Get(tx, state.Key("settings")))
}

func expectError(t *testing.T, err error, want string) {
	t.Helper()
	if !strings.Contains(errText(err), want) {
		t.Errorf("got the error %v, want one with %q", err, want)
	}
}

func TestVaultRoots(t *testing.T) {
	withVault(t, func(t *testing.T, v *fakevault.Vault) {
		config := vaultConfig(v, nil)
		d := startDatacenter(t, v, nil, "vault", config)
		root, leaf := d.activeRoot(), d.leaf()
		noError(t, verifyLeaf(leaf, d.roots()))
		if root.Name != "Vault CA Primary Cert" || len(root.IntermediateCerts) != 1 || !strings.HasSuffix(leaf.CertPEM, "\n"+root.IntermediateCerts[0]) {
			t.Fatalf("root %+v, leaf %s", root, leaf.CertPEM)
		}
		if id := parseChain(t, root.IntermediateCerts[0])[0].SubjectKeyId; strings.ReplaceAll(root.SigningKeyID, ":", "") != fmt.Sprintf("%x", id) {
			t.Errorf("SigningKeyID is %s, want %x", root.SigningKeyID, id)
		}
		if strings.Contains(d.stored(), "PRIVATE") || strings.Contains(fmt.Sprint(d.shownConfig()), config["Token"].(string)) {
			t.Error("a private key is stored, or the token is shown")
		}
	})
}

func TestSignForStopsWhenCanceled(t *testing.T) {
	withVault(t, func(t *testing.T, v *fakevault.Vault) {
		signer := ca.NewSigner(startDatacenter(t, v, nil, "vault", vaultConfig(v, nil)).ca, true, "dc1")
		csr, _, err := ca.NewRequest(ca.PlaceholderDomain, "dc1", "n1", nil, nil)
		noError(t, err)
		request := &ca.SignRequest{Node: "n1", CSR: string(csr)}
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		_, err = signer.SignFor(ctx, request)
		noError(t, err)
		cancel()
		_, err = signer.SignFor(ctx, request)
		expectError(t, err, "canceled")
	})
}

func TestVaultRenewsIntermediates(t *testing.T) {
	tier.Slow(t)
	withVault(t, func(t *testing.T, v *fakevault.Vault) {
		primary := startDatacenter(t, v, nil, "vault", vaultConfig(v, nil))
		secondary := startDatacenter(t, v, primary, "vault", vaultConfig(v, object{"IntermediatePKIPath": "int2"}))
		roots := primary.roots()
		check := func(keys int) {
			t.Helper()
			for mount, d := range map[string]*datacenter{"int": primary, "int2": secondary} {
				noError(t, verifyLeaf(d.leaf(), roots))
				if v.Keys(mount) != keys || len(d.activeRoot().IntermediateCerts) != 1 {
					t.Errorf("%s has %d keys, want %d; root: %+v", mount, v.Keys(mount), keys, d.activeRoot())
				}
			}
		}
		time.Sleep(110 * time.Minute)
		check(1)
		v.Deny("sign-intermediate", true) // all failed attempts share one key
		time.Sleep(time.Hour)
		check(2)
		v.Deny("sign-intermediate", false)
		time.Sleep(90 * time.Minute)
		check(2)
		v.RemoveIssuers("int")
		v.RemoveIssuers("int2")
		time.Sleep(2 * time.Minute)
		noError(t, verifyLeaf(primary.leaf(), roots))
		noError(t, verifyLeaf(secondary.leaf(), roots))
	})
}

// Each step must work for peers that hold the roots of the step before, in the primary and in secondaries of both providers.
func TestRotationBetweenProviders(t *testing.T) {
	withVault(t, func(t *testing.T, v *fakevault.Vault) {
		primary := startDatacenter(t, v, nil, "consul", nil)
		all := []*datacenter{primary, startDatacenter(t, v, primary, "consul", nil),
			startDatacenter(t, v, primary, "vault", vaultConfig(v, object{"IntermediatePKIPath": "int2", "RootPKIPath": ""}))}
		for _, step := range []struct {
			provider string
			config   object
		}{
			{"vault", vaultConfig(v, nil)},
			{"vault", vaultConfig(v, object{"RootPKIPath": "root2", "PrivateKeyBits": 384})},
			{"consul", nil},
			{"vault", vaultConfig(v, nil)},
		} {
			old, oldLeaf := &ca.Roots{Roots: []*ca.Root{primary.activeRoot()}}, primary.leaf()
			noError(t, primary.setProvider(step.provider, step.config))
			time.Sleep(time.Minute)
			for _, d := range all {
				leaf := d.leaf()
				if leaf.Root == old.Roots[0].ID || leaf.ServiceURI != oldLeaf.ServiceURI {
					t.Errorf("%v: leaf for %s below root %s", step, leaf.ServiceURI, leaf.Root)
				}
				noError(t, verifyLeaf(leaf, old))
				noError(t, verifyLeaf(leaf, &ca.Roots{Roots: []*ca.Root{primary.activeRoot()}}))
				noError(t, verifyLeaf(oldLeaf, d.roots()))
			}
		}
	})
}

func TestSecondaryChangesProvider(t *testing.T) {
	withVault(t, func(t *testing.T, v *fakevault.Vault) {
		primary := startDatacenter(t, v, nil, "vault", vaultConfig(v, nil))
		secondary := startDatacenter(t, v, primary, "consul", nil)
		noError(t, secondary.setProvider("vault", vaultConfig(v, object{"IntermediatePKIPath": "int2"})))
		noError(t, secondary.setProvider("vault", secondary.shownConfig()))
		noError(t, verifyLeaf(secondary.leaf(), primary.roots()))
		if strings.Contains(secondary.stored(), "PRIVATE") || v.Issuers("int2") != 1 {
			t.Errorf("a private key is stored, or there are %d issuers", v.Issuers("int2"))
		}
		noError(t, secondary.setProvider("consul", nil))
		v.Seal(true)
		noError(t, verifyLeaf(secondary.leaf(), primary.roots()))
	})
}

func TestVaultChangesWithoutRotation(t *testing.T) {
	withVault(t, func(t *testing.T, v *fakevault.Vault) {
		d := startDatacenter(t, v, nil, "vault", vaultConfig(v, nil))
		before := d.activeRoot()
		noError(t, d.setProvider("vault", d.shownConfig()))
		noError(t, d.setProvider("vault", vaultConfig(v, object{"Token": v.NewToken(time.Hour, 2*time.Hour)})))
		if expiry, ok := d.ca.VaultTokenExpiry(); !ok || time.Until(expiry) > time.Hour || d.activeRoot().SigningKeyID != before.SigningKeyID {
			t.Errorf("the token expires at %s (%t), or the intermediate has changed", expiry, ok)
		}
		noError(t, d.setProvider("vault", vaultConfig(v, object{"IntermediatePKIPath": "other"})))
		if len(d.roots().Roots) != 1 || d.activeRoot().SigningKeyID == before.SigningKeyID {
			t.Errorf("want the same root with a new intermediate: %+v", d.roots())
		}
		noError(t, verifyLeaf(d.leaf(), &ca.Roots{Roots: []*ca.Root{before}}))
	})
}

func TestFailedProviderChange(t *testing.T) {
	withVault(t, func(t *testing.T, v *fakevault.Vault) {
		d := startDatacenter(t, v, nil, "consul", nil)
		expectError(t, d.setProvider("vault", vaultConfig(v, object{"Token": "wrong"})), "Vault")
		noError(t, d.setProvider("vault", vaultConfig(v, nil)))

		before, moved := d.stored(), d.shownConfig()
		moved["Address"] = "http://elsewhere.test:8200"
		expectError(t, d.setProvider("vault", moved), "Token")
		expectError(t, d.setProvider("consul", d.shownConfig()), "Vault's settings")
		v.Deny("sign-self-issued", true)
		expectError(t, d.setProvider("consul", nil), "ForceWithoutCrossSigning")
		expectError(t, d.setProvider("vault", vaultConfig(v, object{"RootPKIPath": "root2"})), "ForceWithoutCrossSigning")
		for _, stale := range []state.Command{&ca.Reconfigure{}, &ca.SetIssuer{}, &ca.SetProvider{Issuer: ca.SetIssuer{Replaces: d.activeRoot().SigningKeyID}}} {
			_, err := d.ca.Log.Apply(t.Context(), stale)
			expectError(t, err, "concurrently")
		}
		if d.stored() != before {
			t.Error("a failed change was stored")
		}
		_, err := d.ca.SetSettings(t.Context(), acl.AllowAll(), &ca.Change{Provider: "consul", ForceWithoutCrossSigning: true})
		noError(t, err)
		noError(t, verifyLeaf(d.leaf(), d.roots()))
	})
}

func TestProviderThatCannotStart(t *testing.T) {
	for name, c := range map[string]struct {
		provider, want string
		config         object
	}{
		"wrong token":      {"vault", "Vault", object{"Token": "wrong"}},
		"no address":       {"vault", "Address", object{"Address": ""}},
		"unsupported":      {"aws-pca", "aws-pca", nil},
		"invalid built-in": {"consul", "RootCert", object{"root_cert": "bad"}},
	} {
		t.Run(name, func(t *testing.T) {
			withVault(t, func(t *testing.T, v *fakevault.Vault) {
				primary := startDatacenter(t, v, nil, c.provider, vaultConfig(v, c.config))
				secondary := startDatacenter(t, v, primary, c.provider, vaultConfig(v, c.config))
				_, _, err := primary.ca.Roots(primary.ca.Log.DB().Read(), nil, nil)
				expectError(t, err, c.want)
				for _, d := range []*datacenter{primary, secondary} {
					_, err = d.sign("x.consul")
					expectError(t, err, "has not started")
					if strings.Contains(d.stored(), "BEGIN") {
						t.Error("a root was stored")
					}
				}
				noError(t, primary.setProvider("consul", nil))
				noError(t, secondary.setProvider("vault", vaultConfig(v, nil)))
				noError(t, verifyLeaf(secondary.leaf(), primary.roots()))
			})
		})
	}
}

// Consul 1.7.3 stores no intermediate for a primary datacenter.
func TestVaultRootWithoutIntermediate(t *testing.T) {
	withVault(t, func(t *testing.T, v *fakevault.Vault) {
		d := startDatacenter(t, v, nil, "vault", vaultConfig(v, nil))
		root, tx := *d.activeRoot(), d.ca.Log.DB().Read()
		change := &ca.SetProvider{Issuer: ca.SetIssuer{Replaces: root.SigningKeyID}, SettingsIndex: ca.SettingsTable.Get(tx, state.Key("settings")).ModifyIndex,
			Credentials: ca.AuthorityTable.Get(tx, state.Key("authority")).Credentials}
		root.IntermediateCerts, root.SigningKeyID = nil, "of the root"
		change.Issuer.Root = root
		_, err := d.ca.Log.Apply(t.Context(), change)
		noError(t, err)
		time.Sleep(2 * time.Minute)
		noError(t, verifyLeaf(d.leaf(), &ca.Roots{Roots: []*ca.Root{&root}}))
	})
}

func TestVaultCredentialFiles(t *testing.T) {
	allowed, other := t.TempDir(), t.TempDir()
	for _, dir := range []string{allowed, other} {
		noError(t, os.WriteFile(filepath.Join(dir, "jwt"), []byte(fakevault.JWT), 0o600))
	}
	noError(t, os.Symlink(filepath.Join(other, "jwt"), filepath.Join(allowed, "link")))
	withVault(t, func(t *testing.T, v *fakevault.Vault) {
		login := func(path, address string) object {
			return vaultConfig(v, object{"Token": "", "Address": address, "AuthMethod": object{"Type": "jwt", "Params": object{"role": "r", "path": path}}})
		}
		d := newPrimary(t, nil)
		d.ca.Vault = ca.VaultOptions{Dial: v.Dial, TokenDirs: "/nonexistent, " + allowed}
		go d.ca.Run(t.Context())
		expectError(t, d.setProvider("vault", login(other+"/jwt", fakevault.Address)), "token_dirs")
		expectError(t, d.setProvider("vault", login(allowed+"/../"+filepath.Base(other)+"/jwt", fakevault.Address)), "token_dirs")
		expectError(t, d.setProvider("vault", login(allowed+"/link", fakevault.Address)), "escapes")
		if v.Logins() > 0 {
			t.Error("a file outside token_dirs was sent")
		}
		noError(t, d.setProvider("vault", login(allowed+"/jwt", fakevault.Address)))

		own := startDatacenter(t, v, nil, "vault", login(other+"/jwt", fakevault.Address))
		noError(t, verifyLeaf(own.leaf(), own.roots()))
		expectError(t, own.setProvider("vault", login(other+"/jwt", "http://elsewhere.test:8200")), "token_dirs")
	})
}

func TestVaultIgnoresNamesOfSecondaries(t *testing.T) {
	withVault(t, func(t *testing.T, v *fakevault.Vault) {
		d := startDatacenter(t, v, nil, "vault", vaultConfig(v, nil))
		for _, name := range []string{"", "bank.example.com"} { // a secondary of 0.3.0 sends no common name
			request := &x509.CertificateRequest{DNSNames: []string{"server.dc1.consul"}}
			request.Subject.CommonName = name
			signed, err := d.SignIntermediate(t.Context(), &ca.CSRRequest{CSR: csrFor(t, "spiffe://other.consul", request)})
			noError(t, err)
			cert := parseChain(t, signed.Cert)[0]
			if !strings.HasPrefix(cert.Subject.CommonName, "sec-") || len(cert.DNSNames) > 0 || cert.URIs[0].Host != d.roots().TrustDomain || !cert.MaxPathLenZero {
				t.Errorf("subject %s, DNS names %v, URIs %v, path length %d", cert.Subject, cert.DNSNames, cert.URIs, cert.MaxPathLen)
			}
		}
	})
}
