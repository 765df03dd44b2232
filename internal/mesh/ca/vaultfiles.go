package ca

import (
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"lictor/internal/mesh/ca/vault"
)

const maxVaultFile = 1 << 20

// secretFiles lists the credential and key files of a configuration.
func secretFiles(config vault.Config) []string {
	config.CAFile, config.CAPath, config.CertFile = "", "", ""
	return config.Files()
}

// fileReader returns the function with which Vault's client reads files. Whoever can set the CA configuration also chooses the
// address that receives the credentials. So a secret file must be inside token_dirs, or this server's own ca_config must name it
// for the same address.
func (s *Service) fileReader(config *vault.Config) func(path string) ([]byte, error) {
	secret := secretFiles(*config)
	var own []string
	if b := s.Bootstrap; b != nil && b.config.vault != nil && b.config.vault.Address == config.Address {
		own = secretFiles(*b.config.vault)
	}
	return func(path string) ([]byte, error) {
		if slices.Contains(secret, path) && !slices.Contains(own, path) {
			return readInside(s.Vault.TokenDirs, path)
		}
		return vault.ReadFile(path)
	}
}

// readInside reads a file in one of the comma-separated directories. It follows no symbolic link that leaves the directory.
func readInside(dirs, path string) ([]byte, error) {
	for dir := range strings.SplitSeq(dirs, ",") {
		dir = strings.TrimSpace(dir)
		name, err := filepath.Rel(dir, path)
		if dir == "" || err != nil || !filepath.IsLocal(name) {
			continue
		}
		root, err := os.OpenRoot(dir)
		if err != nil {
			return nil, err
		}
		defer root.Close()
		return readRegular(root.FS(), filepath.ToSlash(name))
	}
	return nil, fmt.Errorf("%s is not inside token_dirs, and this server's connect.ca_config does not name it for this Vault address", path)
}

func readRegular(dir fs.FS, name string) ([]byte, error) {
	info, err := fs.Stat(dir, name)
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() || info.Size() > maxVaultFile {
		return nil, fmt.Errorf("%s must be a regular file of at most %d bytes", name, maxVaultFile)
	}
	f, err := dir.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, maxVaultFile))
}
