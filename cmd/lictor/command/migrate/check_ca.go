package migrate

import (
	"context"
	"fmt"

	"lictor/internal/foundation/reason"
	"lictor/internal/mesh/ca"
	"lictor/internal/mesh/ca/vault"
)

func (k *clusterCheck) checkCA(ctx context.Context) error {
	var current struct {
		Provider string
		Config   map[string]any
	}
	if err := k.client.Get(ctx, "/v1/connect/ca/configuration", nil, &current); err != nil && !reason.Is(err, reason.Disabled) {
		return err
	}
	switch current.Provider {
	case "", ca.BuiltinProvider:
	case ca.VaultProvider:
		k.checkVault(current.Config)
	default:
		k.block(fmt.Sprintf("The Connect CA uses the unsupported provider %q.", current.Provider),
			"Rotate to the built-in provider or Vault with consul connect ca set-config, and wait until leaf certificates are renewed.")
	}
	return nil
}

// checkVault checks that Lictor's servers may read the login's files. The trial import checks the rest of the configuration,
// because a Lictor agent does not show the credentials.
func (k *clusterCheck) checkVault(shown map[string]any) {
	config, err := vault.Parse(shown)
	if err != nil {
		return
	}
	if k.config == nil || !k.config.Server.Server {
		reportNames(k.warn, ca.ForbiddenVaultFiles(config, nil, ""), "The Vault CA provider reads credential files that were not checked",
			"Run again with a server's configuration.")
		return
	}
	k.vaultFiles = config.Files()
	mesh := k.config.Mesh
	own, _ := ca.ParseConfigured(mesh.Connect.CAProvider, mesh.Connect.CAConfig) // checkConfig has reported the error
	reportNames(k.block, ca.ForbiddenVaultFiles(config, own, mesh.TokenDirs), "The Vault CA provider would not be allowed to read these files",
		"Name them in connect.ca_config of the Lictor servers, or add their directories to token_dirs.")
}

// checkSigning signs trial certificates with the imported CA. For Vault that depends on the host, so it needs a server's configuration.
func (k *clusterCheck) checkSigning(ctx context.Context, imported *ca.Candidate) {
	if !imported.Exists() {
		return
	}
	if k.config == nil || !k.config.Server.Server {
		if imported.UsesVault() {
			k.warn("Signing with Vault was not checked.", "Run again on each server, with its configuration.")
		}
		return
	}
	c := k.config
	if !c.HasCA() {
		return
	}
	own, _ := ca.ParseConfigured(c.Mesh.Connect.CAProvider, c.Mesh.Connect.CAConfig) // checkConfig has reported the error
	subjects := ca.Subjects{Datacenter: c.Node.Datacenter, Domain: c.DNS.Domain, Agents: c.Auto.Encrypt.AllowTLS || c.Auto.Config.Authorization.Enabled}
	if err := ca.TryHere(ctx, imported, subjects, own, c.Mesh.TokenDirs); err != nil {
		k.block(fmt.Sprintf("The CA could not sign on this server after the migration: %v", err),
			"Correct the cause in Vault or with consul connect ca set-config. Run this command with the server's user and environment variables.")
	}
}
