package ca

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"lictor/internal/mesh/ca/vault"
)

// secretFiles lists the credential and key files of a configuration.
func secretFiles(config vault.Config) []string {
	config.CAFile, config.CAPath, config.CertFile = "", "", ""
	return config.Files()
}

// fileReader returns the function with which Vault's client reads files. Whoever can set the CA configuration also chooses the
// address that receives the credentials. So a secret file must be inside token_dirs, or this server's own ca_config must name it
// for the same address. For the stored configuration, an earlier ca_config also counts.
func (s *Service) fileReader(config *vault.Config) func(path string) ([]byte, error) {
	secret := secretFiles(*config)
	return func(path string) ([]byte, error) {
		granted := func(g grant) bool { return slices.Contains(g.Files, path) }
		if slices.Contains(secret, path) && !slices.ContainsFunc(s.grantsFor(config), granted) {
			return readInside(s.Vault.TokenDirs, path)
		}
		return vault.ReadFile(path)
	}
}

// restrictedFiles returns the secret files that must be inside token_dirs on a server with the ca_config own, which may be nil.
func restrictedFiles(config vault.Config, own *Bootstrap) []string {
	files := secretFiles(config)
	if own.vaultConfig() == nil || own.config.vault.Address != config.Address {
		return files
	}
	allowed := secretFiles(*own.config.vault)
	return slices.DeleteFunc(files, func(path string) bool { return slices.Contains(allowed, path) })
}

// ForbiddenVaultFiles returns the files of a configuration that a server with the ca_config own and these token_dirs would refuse
// to read. It compares only their paths.
func ForbiddenVaultFiles(config vault.Config, own *Bootstrap, tokenDirs string) []string {
	return slices.DeleteFunc(restrictedFiles(config, own), func(path string) bool {
		dir, _ := locate(tokenDirs, path)
		return dir != ""
	})
}

// locate returns the first of the comma-separated directories that contains path, and the path relative to it. dir is "" if none does.
func locate(dirs, path string) (dir, name string) {
	for dir := range strings.SplitSeq(dirs, ",") {
		dir = strings.TrimSpace(dir)
		if name, err := filepath.Rel(dir, path); dir != "" && err == nil && filepath.IsLocal(name) {
			return dir, name
		}
	}
	return "", ""
}

// readInside reads a file in one of the comma-separated directories. It follows no symbolic link that leaves the directory.
func readInside(dirs, path string) ([]byte, error) {
	dir, name := locate(dirs, path)
	if dir == "" {
		return nil, fmt.Errorf("%s is not inside token_dirs, and this server's connect.ca_config does not name it for this Vault address", path)
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	return vault.ReadFileIn(root, name)
}
