package ca

import (
	"encoding/json"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"sync"

	"lictor/internal/foundation/sys/atomicfile"
	"lictor/internal/mesh/ca/vault"
)

const (
	grantsFile = "vault-files.json" // in the data directory
	maxGrants  = 16
)

// A grant records that this server's ca_config named an address, and secret files for it.
type grant struct {
	Address string
	Files   []string
}

// grantHistory holds the grants of this run and of earlier ones, the latest last.
type grantHistory struct {
	load   sync.Once
	grants []grant
}

// vaultConfig returns the Vault settings of ca_config, or nil. b may be nil.
func (b *Bootstrap) vaultConfig() *vault.Config {
	if b == nil || b.config == nil {
		return nil
	}
	return b.config.vault
}

// grantsFor returns the grants for a configuration's address. Those of an earlier ca_config cover only what the stored
// configuration uses, so that it survives an edit of ca_config, while the API cannot return to an address or file that was given up.
func (s *Service) grantsFor(config *vault.Config) []grant {
	var grants []grant
	if own := s.Bootstrap.vaultConfig(); own != nil && own.Address == config.Address {
		grants = append(grants, grant{own.Address, secretFiles(*own)})
	}
	stored := s.vaultConfig()
	if stored == nil || stored.vault.Address != config.Address {
		return grants
	}
	used := secretFiles(*stored.vault)
	for _, g := range s.pastGrants() {
		if g.Address == config.Address {
			g.Files = slices.DeleteFunc(slices.Clone(g.Files), func(path string) bool { return !slices.Contains(used, path) })
			grants = append(grants, g)
		}
	}
	return grants
}

// pastGrants returns the recorded grants. Its first call reads them, and records the current one.
func (s *Service) pastGrants() []grant {
	s.grants.load.Do(func() {
		if s.Vault.DataDir == "" {
			return
		}
		var err error
		s.grants.grants, err = updateGrants(filepath.Join(s.Vault.DataDir, grantsFile), s.Bootstrap.vaultConfig())
		if err != nil && s.Vault.Logger != nil {
			s.Vault.Logger.Warn("failed to read or record the Vault files that connect.ca_config allows", "file", grantsFile, "error", err)
		}
	})
	return s.grants.grants
}

// updateGrants adds the grant of own, which may be nil, to a file. It replaces a malformed file.
func updateGrants(path string, own *vault.Config) ([]grant, error) {
	var grants []grant
	content, err := vault.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	var malformed error
	if err == nil {
		malformed = json.Unmarshal(content, &grants)
	}
	if own == nil {
		return grants, malformed
	}
	current := grant{own.Address, secretFiles(*own)}
	same := func(g grant) bool { return g.Address == current.Address && slices.Equal(g.Files, current.Files) }
	if len(grants) > 0 && same(grants[len(grants)-1]) {
		return grants, malformed
	}
	grants = append(slices.DeleteFunc(grants, same), current)
	grants = grants[max(0, len(grants)-maxGrants):]
	content, _ = json.Marshal(grants) // only strings
	return grants, errors.Join(malformed, atomicfile.Replace(path, content, 0o600))
}
