package ca_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"lictor/internal/mesh/ca"
	"lictor/internal/test/kit/fakevault"
)

// restartWith replaces the service with one that has the same state, and another ca_config.
func (d *datacenter) restartWith(dataDir, provider string, config object) {
	b, err := ca.ParseConfigured(provider, config)
	noError(d.t, err)
	old := d.ca
	d.ca = &ca.Service{Log: old.Log, Enabled: true, RequireFeature: old.RequireFeature, Bootstrap: b, Vault: old.Vault}
	d.ca.Vault.DataDir = dataDir
	go d.ca.Run(d.t.Context())
	time.Sleep(time.Second)
}

func TestStoredVaultFilesOutliveCAConfig(t *testing.T) {
	withVault(t, func(t *testing.T, v *fakevault.Vault) {
		const next = "http://next.test:8200"
		dataDir, file := t.TempDir(), filepath.Join(t.TempDir(), "jwt")
		noError(t, os.WriteFile(file, []byte(fakevault.JWT), 0o600))
		at := func(address string) object {
			return vaultConfig(v, object{"Address": address, "Token": "", "AuthMethod": object{"Type": "jwt", "Params": object{"path": file}}})
		}
		d := startDatacenter(t, v, nil, "vault", at(fakevault.Address))
		d.restartWith(dataDir, "vault", at(fakevault.Address))

		d.restartWith(dataDir, "consul", nil)
		noError(t, d.setProvider("vault", at(fakevault.Address)))
		expectError(t, d.setProvider("vault", at(next)), "token_dirs")

		d.restartWith(dataDir, "vault", at(next))
		noError(t, d.setProvider("vault", at(fakevault.Address)))
		noError(t, d.setProvider("vault", at(next)))

		d.restartWith(dataDir, "vault", at(next))
		expectError(t, d.setProvider("vault", at(fakevault.Address)), "token_dirs")
	})
}

func TestRefusedTokenNamesOtherCredentialsInCAConfig(t *testing.T) {
	withVault(t, func(t *testing.T, v *fakevault.Vault) {
		old := vaultConfig(v, object{"Token": v.NewToken(time.Hour, 0)})
		d := startDatacenter(t, v, nil, "vault", old)
		v.ExpireTokens()
		d.restartWith("", "vault", vaultConfig(v, nil))
		expectError(t, d.setProvider("vault", old), "ca_config has other credentials")
		noError(t, d.setProvider("vault", vaultConfig(v, nil)))
	})
}
