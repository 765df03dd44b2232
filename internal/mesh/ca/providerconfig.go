package ca

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"

	"lictor/internal/foundation/decoding"
	"lictor/internal/mesh/ca/vault"
)

// ProviderName returns BuiltinProvider or VaultProvider.
func (s *Settings) ProviderName() string { return cmp.Or(s.Provider, BuiltinProvider) }

func checkProvider(name string) error {
	switch name {
	case BuiltinProvider, VaultProvider:
		return nil
	case "aws-pca":
		return fmt.Errorf("CA provider %q is not supported: use %q or %q", name, BuiltinProvider, VaultProvider)
	}
	return fmt.Errorf("unknown CA provider %q", name)
}

// parseProviderConfig parses a provider's Config in JSON. It reads no file, and does not require Vault's credentials.
func parseProviderConfig(provider, text string) (*providerConfig, error) {
	if err := checkProvider(provider); err != nil {
		return nil, err
	}
	f, err := parseConfig(text)
	if err != nil || provider == BuiltinProvider {
		return f, err
	}
	_, config, err := parseVaultKeys(text)
	if err != nil {
		return nil, err
	}
	f.Provider, f.key, f.cert = VaultProvider, "", ""
	return f, f.setVault(config)
}

// setVault sets Vault's configuration, keeping the credentials apart from the Config that clients see.
func (f *providerConfig) setVault(config vault.Config) error {
	common, _, err := parseVaultKeys(f.Written)
	if err != nil {
		return err
	}
	shown := config.Public()
	maps.Copy(shown, common)
	written, err := json.Marshal(shown)
	if err != nil {
		return fmt.Errorf("Config: %w", err)
	}
	f.Written, f.vault, f.credentials = string(written), &config, config.Credentials()
	return nil
}

// PublicConfig returns a provider's Config in JSON without private keys and credentials.
func PublicConfig(provider, text string) (string, error) {
	f, err := parseProviderConfig(provider, text)
	if err != nil {
		return "", err
	}
	return f.Written, nil
}

// FullConfig returns the stored Config in JSON, including Vault's credentials. It is only for snapshot exports.
func FullConfig(s *Settings, a *Authority) (string, error) {
	if a.Provider != VaultProvider {
		return s.Written, nil
	}
	config, err := storedVaultConfig(s, a)
	if err != nil {
		return "", err
	}
	fields := map[string]any{}
	if err := json.Unmarshal([]byte(s.Written), &fields); err != nil {
		return "", fmt.Errorf("read the stored Vault configuration: %w", err)
	}
	if config.Token != "" {
		fields["Token"] = config.Token
	}
	if m := config.AuthMethod; m != nil {
		fields["AuthMethod"] = map[string]any{"Type": m.Type, "MountPath": m.MountPath, "Params": m.Params}
	}
	text, err := json.Marshal(fields)
	return string(text), err
}

func storedVaultConfig(s *Settings, a *Authority) (vault.Config, error) {
	_, config, err := parseVaultKeys(s.Written)
	if err == nil {
		config, err = config.WithCredentials(a.Credentials)
	}
	if err != nil {
		return config, fmt.Errorf("read the stored Vault configuration: %w", err)
	}
	return config, nil
}

// parseVaultKeys splits a Config in JSON into the keys of all providers and those of Vault.
func parseVaultKeys(text string) (common map[string]any, config vault.Config, err error) {
	if text != "" {
		if err := decoding.Unmarshal([]byte(text), &common); err != nil {
			return nil, config, fmt.Errorf("Config: %w", err)
		}
	}
	if config, err = vault.Parse(common); err != nil {
		return nil, config, err
	}
	for key := range common {
		if vault.IsKey(key) {
			delete(common, key)
		}
	}
	return common, config, nil
}
