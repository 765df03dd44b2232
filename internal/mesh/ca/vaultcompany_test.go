package ca_test

import (
	"log/slog"
	"testing"
	"time"

	"lictor/internal/mesh/ca"
	"lictor/internal/mesh/ca/vault"
	"lictor/internal/test/kit/fakevault"
)

// mountBelowCompany puts a CA in a mount that the root in the mount "company" has signed.
func mountBelowCompany(t *testing.T, v *fakevault.Vault, mount string, pathLength int) {
	const ttl = 1000 * time.Hour
	config := vault.Config{Address: fakevault.Address, Token: v.Token(), RootPKIPath: "company", IntermediatePKIPath: mount}
	c, err := vault.New(t.Context(), config, vault.Options{Dial: v.Dial, Logger: slog.New(slog.DiscardHandler)})
	noError(t, err)
	defer c.Close()
	key := vault.Key{CommonName: "company", URI: "spiffe://example.com", Type: "ec", Bits: 256}
	root, err := c.PrepareRoot(t.Context(), key, 2*ttl)
	noError(t, err)
	noError(t, c.PrepareIntermediate(t.Context(), ttl, time.Hour))
	key.CommonName = mount
	csr, err := c.IntermediateCSR(t.Context(), key, mount)
	noError(t, err)
	cert, err := c.SignIntermediate(t.Context(), csr, key, ttl, pathLength)
	noError(t, err)
	_, err = c.InstallIntermediate(t.Context(), cert+root)
	noError(t, err)
}

func TestVaultRootBelowCompany(t *testing.T) {
	withVault(t, func(t *testing.T, v *fakevault.Vault) {
		mountBelowCompany(t, v, "first", -1)
		mountBelowCompany(t, v, "second", 1)
		d := startDatacenter(t, v, nil, "vault", vaultConfig(v, nil))
		for _, mount := range []string{"first", "second"} {
			old := &ca.Roots{Roots: []*ca.Root{d.activeRoot()}}
			noError(t, d.setProvider("vault", vaultConfig(v, object{"RootPKIPath": mount})))
			bundle := parseChain(t, d.activeRoot().RootCert)
			if len(bundle) != 2 || bundle[0].Subject.CommonName != mount || bundle[1].Subject.CommonName != "company" {
				t.Errorf("RootCert is not %s followed by the company's root: %s", mount, d.activeRoot().RootCert)
			}
			noError(t, verifyLeaf(d.leaf(), old))
			noError(t, verifyLeaf(d.leaf(), &ca.Roots{Roots: []*ca.Root{d.activeRoot()}}))
		}
		expectError(t, d.setProvider("vault", vaultConfig(v, nil)), "path length")
	})
}
