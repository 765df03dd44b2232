package ca

import (
	"context"

	"lictor/internal/state"
)

//go:generate go tool msgp -o setprovider_gen.go -tests=false -io=false

// SetProvider is SetIssuer for a CA whose provider is Vault before or after the command.
type SetProvider struct {
	Issuer        SetIssuer
	Credentials   string // for Vault
	SettingsIndex uint64 // ModifyIndex of the settings on which the change is based
}

// Apply fails without a change if the settings or the signing key have changed since c was prepared.
func (c *SetProvider) Apply(tx *state.Tx) (any, error) {
	if settings(tx).ModifyIndex != c.SettingsIndex {
		return nil, errConcurrent
	}
	if _, err := c.Issuer.Apply(tx); err != nil {
		return nil, err
	}
	authority := *AuthorityTable.Get(tx, state.Key("authority"))
	authority.Provider, authority.Credentials = settings(tx).ProviderName(), c.Credentials
	AuthorityTable.Insert(tx, &authority)
	return true, nil
}

// commit stores the root and signing key in change, with the configuration of the transition, if they pass a trial.
func (s *Service) commit(ctx context.Context, current *caState, next *transition, change *SetIssuer) error {
	if err := s.checkChange(ctx, current, next, &change.Root, change.Key); err != nil {
		return err
	}
	change.Replaces = current.signingKeyID()
	if next.configures {
		change.Settings = &next.config.Settings
	}
	if current.config.vault == nil && next.config.vault == nil {
		return s.setIssuer(ctx, change)
	}
	_, err := s.Log.Apply(ctx, &SetProvider{Issuer: *change, Credentials: next.config.credentials, SettingsIndex: current.config.ModifyIndex})
	return err
}
