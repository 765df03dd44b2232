package ca

import (
	"context"
	"crypto/x509"
	"fmt"

	"lictor/internal/state"
)

// The names of the CA providers.
const (
	BuiltinProvider = "consul"
	VaultProvider   = "vault"
)

// A provider holds the CA's private keys. It stores nothing in Raft: its caller does, once every step has succeeded.
type provider interface {
	// root returns the root that the configuration selects. Vault generates a missing one only for a new configuration.
	root(ctx context.Context, current *caState, next *transition) (*Initialize, error)
	// request returns the CSR for an intermediate, and its key unless the provider holds it. Both are in PEM.
	request(ctx context.Context, r *keyRequest) (csr, key string, err error)
	// install lets the provider sign with an intermediate that was issued for its CSR.
	install(ctx context.Context, intermediate string) error
	// sign returns a certificate in PEM with the key of the CSR and the names of the template: a leaf that the issuer signs, or
	// an intermediate that the root signs.
	sign(ctx context.Context, issuer *Issuer, template *x509.Certificate, csr *x509.CertificateRequest) (string, error)
	// crossSign returns the certificates that link the next root to the issuer's, or none if the provider lacks the root's key.
	crossSign(ctx context.Context, issuer *Issuer, next *Root) ([]string, error)
}

// A keyRequest describes the key of a new intermediate.
type keyRequest struct {
	role      string // "pri" or "sec"
	clusterID string
	attempt   string // the same for all attempts to replace one intermediate, so that they can share a key
}

func (s *Service) provider(f *providerConfig) provider {
	if f.vault != nil {
		return &vaultCA{s, f}
	}
	return builtinCA{f}
}

// A caState is the stored CA at one Raft index.
type caState struct {
	root   *Root   // the active root; nil if the CA is not initialized
	issuer *Issuer // nil if the datacenter cannot sign
	config *providerConfig
	roots  int // how many, including the inactive ones
}

func loadState(tx *state.Tx) (*caState, error) {
	current, err := newState(activeRoot(tx), AuthorityTable.Get(tx, state.Key("authority")), settings(tx))
	if err != nil {
		return nil, err
	}
	for range RootTable.All(tx) {
		current.roots++
	}
	return current, nil
}

// newState assembles a state from its rows. root and authority may be nil.
func newState(root *Root, authority *Authority, stored *Settings) (*caState, error) {
	current := &caState{root: root, config: &providerConfig{Settings: *stored, spec: stored.keySpec()}}
	if root != nil && authority != nil {
		current.issuer, _ = root.Issuer(authority.PrivateKey)
	}
	if authority == nil || authority.Provider != VaultProvider {
		return current, nil
	}
	config, err := storedVaultConfig(stored, authority)
	if err != nil {
		return nil, err
	}
	current.config.vault, current.config.credentials = &config, authority.Credentials
	return current, nil
}

func (s *Service) state() (*caState, error) { return loadState(s.Log.DB().ReadUnwatched()) }

// signingKeyID returns the SigningKeyID of the active root, or "".
func (c *caState) signingKeyID() string {
	if c.root == nil {
		return ""
	}
	return c.root.SigningKeyID
}

// keyRequest describes the key that replaces the current signing key below the root with this ID.
func (c *caState) keyRequest(role, clusterID, rootID string) *keyRequest {
	return &keyRequest{role: role, clusterID: clusterID, attempt: fmt.Sprint(role, " ", clusterID, " ", rootID, " ", c.signingKeyID())}
}
