package ca

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"lictor/internal/foundation/pki"
	"lictor/internal/mesh/ca/vault"
)

// storedTrialInterval is the time between trial certificates from a role that stores them, while nothing changes.
const storedTrialInterval = 24 * time.Hour

// Faults that Vault has confirmed, and that the leader can repair. No other failure of a trial changes anything in Vault.
type (
	lostIssuerError struct{ error }
	lostRoleError   struct{ error }
)

// A trialResult is the outcome of a trial for which Vault stored certificates.
type trialResult struct {
	inputs string
	time   time.Time
	err    error
}

// trialResults holds a client's last trialResult with and without an agent certificate.
type trialResults struct {
	mu   sync.Mutex // guards last
	last map[bool]trialResult
}

func (r *trialResults) load(agents bool) trialResult {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.last[agents]
}

func (r *trialResults) store(agents bool, result trialResult) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.last == nil {
		r.last = map[bool]trialResult{}
	}
	r.last[agents] = result
}

// trial inspects the issuer and the role, and calls run to sign. A role without no_store retains every certificate, so its last
// result stands for a day, as long as the issuer, the role and the permission to sign are unchanged.
func (v *vaultCA) trial(ctx context.Context, issuer *Issuer, agents bool, run func() error) error {
	var client *vaultClient
	var role vault.Role
	var cause error
	err := v.call(ctx, func(c *vaultClient) error {
		client = c
		role, cause = c.Inspect(ctx, issuer.Intermediate)
		return cause
	})
	switch {
	case errors.Is(cause, vault.ErrGone):
		return lostIssuerError{err}
	case errors.Is(cause, vault.ErrNoRole):
		return lostRoleError{err}
	case err != nil:
		return err
	case role.NoStore:
		return run()
	}
	inputs := fmt.Sprint(issuer.root.RootCert, issuer.Intermediate, role.Definition, v.config.LeafTTL)
	last := client.trials.load(agents)
	if last.inputs == inputs && time.Since(last.time) < storedTrialInterval && time.Now().Before(issuer.Cert.NotAfter) {
		return last.err
	}
	err = run()
	if err == nil || errors.As(err, new(unusableError)) {
		client.trials.store(agents, trialResult{inputs, time.Now(), err})
	}
	return err
}

// canKeep reports whether the issuer passes a trial, after recreating a deleted role. It returns false without an error only if
// Vault confirms that the issuer is deleted or revoked.
func (v *vaultCA) canKeep(ctx context.Context, root *Root, issuer *Issuer) (bool, error) {
	next := &caState{root: root, issuer: issuer, config: v.config}
	err := v.service.trial(ctx, next, false)
	if errors.As(err, new(lostRoleError)) {
		if err := v.service.prepareVault(ctx, &transition{config: v.config}); err != nil {
			return false, fmt.Errorf("recreate the deleted role: %w", err)
		}
		err = v.service.trial(ctx, next, false)
	}
	if errors.As(err, new(lostIssuerError)) {
		return false, nil
	}
	return err == nil, err
}

// A pendingIntermediate is installed in Vault, but its trial or commit may have failed. Retries reuse it, so that a lasting failure
// does not fill the mount with issuers.
type pendingIntermediate struct {
	publicKey string
	ttl       time.Duration
	signed    *Intermediate
}

// obtainIntermediate returns an intermediate for a public key below the root with this ID, which the provider has installed.
// sign requests a new one.
func (s *Service) obtainIntermediate(ctx context.Context, f *providerConfig, publicKey []byte, rootID string,
	sign func() (*Intermediate, error)) (*Intermediate, error) {
	if p := s.pending.Load(); p != nil && f.vault != nil && p.publicKey == string(publicKey) && p.ttl == f.IntermediateTTL && p.signed.Root.ID == rootID {
		cert, err := pki.ParseCertificate(p.signed.Cert)
		if err != nil {
			return nil, err
		}
		issuer := &Issuer{Cert: cert, Intermediate: p.signed.Cert, root: &p.signed.Root}
		found, err := (&vaultCA{s, f}).hasKey(ctx, issuer)
		if err != nil {
			return nil, err
		}
		if found && !issuer.needsRenewal(time.Now()) {
			return p.signed, nil
		}
	}
	signed, err := sign()
	if err != nil {
		return nil, err
	}
	if err := (&Root{RootCert: signed.Root.RootCert}).appendIntermediate(signed.Cert, publicKey); err != nil {
		return nil, fmt.Errorf("install the intermediate certificate: %w", err)
	}
	s.pending.Store(&pendingIntermediate{string(publicKey), f.IntermediateTTL, signed})
	if err := s.provider(f).install(ctx, signed.Cert); err != nil {
		return nil, fmt.Errorf("install the intermediate certificate: %w", err)
	}
	return signed, nil
}

// withWorkingLogin returns the current state, with the next configuration's login if that is for the same Vault and the stored one
// fails. The old root can then cross-sign although its credentials have expired.
func (s *Service) withWorkingLogin(ctx context.Context, current *caState, next *providerConfig) *caState {
	old := current.config.vault
	if old == nil || next.vault == nil || old.Address != next.vault.Address {
		return current
	}
	if (&vaultCA{s, current.config}).call(ctx, func(c *vaultClient) error { return c.CheckToken(ctx) }) == nil {
		return current
	}
	login, config, changed := *next.vault, *current.config, *current
	login.RootPKIPath, login.RootPKINamespace = old.RootPKIPath, cmp.Or(old.RootPKINamespace, old.Namespace)
	config.vault, changed.config = &login, &config
	return &changed
}
