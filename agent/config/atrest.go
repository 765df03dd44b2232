package config

import (
	"path/filepath"
	"strings"
)

// AtRest configures encryption at rest in data_dir: the Raft log and snapshots on servers, and persisted registrations
// and agent tokens on all agents (Lictor only).
type AtRest struct {
	KeyFile string `config:"key_file"` // file with one key per line, from lictor keygen; the first key encrypts and all keys decrypt
	Enabled bool   `config:"enabled"`  // if false, write plaintext but still decrypt existing data
}

func (c *AtRest) check(r *report, dataDir string) {
	if r.isSet("encryption_at_rest.enabled") && c.Enabled && c.KeyFile == "" {
		r.reject("encryption_at_rest.enabled", "needs encryption_at_rest.key_file")
	}
	if c.KeyFile == "" || dataDir == "" {
		return
	}
	file, err := filepath.Abs(c.KeyFile)
	if err != nil {
		return
	}
	dir, err := filepath.Abs(dataDir)
	if err == nil && strings.HasPrefix(file, strings.TrimSuffix(dir, "/")+"/") {
		r.reject("encryption_at_rest.key_file", "is %q, which is in data_dir: store the key file outside the data directory", c.KeyFile)
	}
}
