package ca

import (
	"context"
	"errors"
	"fmt"

	"lictor/internal/foundation/pki"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// A Candidate is the CA in a snapshot that is yet to be restored. Its fields are encoded rows, and hold keys and credentials.
type Candidate struct {
	Root, Authority, Settings []byte
}

// Add collects a row of a snapshot if it belongs to the active CA.
func (c *Candidate) Add(table string, row []byte) error {
	switch table {
	case RootTable.Name():
		var root Root
		if err := rpc.Decode(row, &root); err != nil || !root.Active {
			return err
		}
		c.Root = append([]byte(nil), row...)
	case AuthorityTable.Name():
		c.Authority = append([]byte(nil), row...)
	case SettingsTable.Name():
		c.Settings = append([]byte(nil), row...)
	}
	return nil
}

// Exists reports whether the snapshot has a CA.
func (c *Candidate) Exists() bool { return c.Root != nil && c.Authority != nil }

// UsesVault reports whether Vault is the provider.
func (c *Candidate) UsesVault() bool {
	next, err := c.state()
	return err == nil && next.config.vault != nil
}

func (c *Candidate) state() (*caState, error) {
	root, authority, stored := new(Root), new(Authority), &defaultConfig().Settings
	rootErr := rpc.Decode(c.Root, root)
	err := rpc.Decode(c.Authority, authority)
	if err == nil && c.Settings != nil {
		err = rpc.Decode(c.Settings, stored)
	}
	if err := errors.Join(rootErr, err); err != nil {
		return nil, rpc.Errorf(rpc.Invalid, "malformed CA state: %v", err)
	}
	return newState(root, authority, stored)
}

// Try runs a trial of a candidate with this server's files, environment and network. It changes nothing in Raft or Vault.
func (s *Service) Try(ctx context.Context, c *Candidate) error {
	if !s.Enabled || !c.Exists() {
		return nil
	}
	next, err := c.state()
	if err != nil {
		return err
	}
	err = s.trial(ctx, next, s.Subjects.Agents)
	if next.config.vault == nil || (next.issuer != nil && !errors.As(err, new(lostIssuerError))) {
		return err
	}
	// The leader will create an intermediate, as it must for Consul 1.7, which stores none. The mount's default issuer stands in.
	var text string
	err = (&vaultCA{s, next.config}).call(ctx, func(c *vaultClient) (err error) {
		text, err = c.DefaultIntermediate(ctx)
		return err
	})
	if err != nil {
		return err
	}
	cert, err := pki.ParseCertificate(text)
	if err != nil {
		return fmt.Errorf("parse the intermediate certificate in Vault: %w", err)
	}
	next.issuer = &Issuer{Cert: cert, Intermediate: text, root: next.root}
	return s.trial(ctx, next, s.Subjects.Agents)
}

// TryHere is Service.Try in a process that is no server. own and tokenDirs are a server's ca_config and token_dirs. If own is nil,
// every file that the candidate names may be read.
func TryHere(ctx context.Context, c *Candidate, subjects Subjects, own *Bootstrap, tokenDirs string) error {
	next, err := c.state()
	if err != nil {
		return err
	}
	if own == nil {
		own = &Bootstrap{config: next.config}
	}
	empty, err := state.NewLocal(1, Tables()...)
	if err != nil {
		return err
	}
	s := &Service{Log: empty, Enabled: true, Subjects: subjects, Bootstrap: own, Vault: VaultOptions{TokenDirs: tokenDirs}}
	defer s.clients.sweep(true)
	return s.Try(ctx, c)
}
