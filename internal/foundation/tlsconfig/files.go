package tlsconfig

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"lictor/internal/foundation/pki"
	"lictor/internal/foundation/textfile"
)

// loadedSettings is one protocol's Settings with its files loaded and its values parsed.
type loadedSettings struct {
	Settings
	pair    *tls.Certificate    // nil if not configured
	roots   []*x509.Certificate // nil if not configured
	version uint16
	suites  []uint16 // nil selects Go's defaults
}

// loadSettings loads one protocol's files. Errors begin with the configuration key.
func loadSettings(s *Settings) (*loadedSettings, error) {
	m := &loadedSettings{Settings: *s}
	var err error
	if m.roots, err = readRoots(s); err != nil {
		return nil, err
	}
	if s.CertFile != "" || s.KeyFile != "" {
		pair, err := LoadKeyPair(s.CertFile, s.KeyFile)
		if err != nil {
			return nil, fmt.Errorf("cert_file: %s with key_file %s: %w", s.CertFile, s.KeyFile, err)
		}
		if pair.Leaf == nil {
			if pair.Leaf, err = x509.ParseCertificate(pair.Certificate[0]); err != nil {
				return nil, fmt.Errorf("cert_file: %s: %w", s.CertFile, err)
			}
		}
		m.pair = &pair
	}
	if m.version, err = parseVersion(s.MinVersion); err != nil {
		return nil, fmt.Errorf("tls_min_version: %w", err)
	}
	if m.suites, err = ParseCipherSuites(s.CipherSuites); err != nil {
		return nil, fmt.Errorf("tls_cipher_suites: %w", err)
	}
	return m, nil
}

// checkReplaces refuses to replace a certificate that has not expired with one that has.
func (m *loadedSettings) checkReplaces(inUse *tls.Certificate) error {
	now := time.Now()
	if m.pair == nil || inUse == nil || now.Before(m.pair.Leaf.NotAfter) || !now.Before(inUse.Leaf.NotAfter) {
		return nil
	}
	return fmt.Errorf("cert_file: %s expired at %s: replace it before the agent restarts", m.CertFile, m.pair.Leaf.NotAfter.UTC().Format(time.RFC3339))
}

// LoadKeyPair is tls.LoadX509KeyPair for PEM files in any encoding that package textfile reads.
func LoadKeyPair(certFile, keyFile string) (tls.Certificate, error) {
	cert, err := textfile.Read(certFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := textfile.Read(keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(cert, key)
}

// readRoots reads the CA certificates from ca_file or, if it is unset, from all files in ca_path.
func readRoots(s *Settings) ([]*x509.Certificate, error) {
	switch {
	case s.CAFile != "":
		roots, err := readCertificates(s.CAFile)
		if err != nil {
			return nil, fmt.Errorf("ca_file: %w", err)
		}
		return roots, nil
	case s.CAPath != "":
		var all []*x509.Certificate
		files, err := ListFiles(s.CAPath)
		for i := 0; err == nil && i < len(files); i++ {
			var roots []*x509.Certificate
			roots, err = readCertificates(files[i])
			all = append(all, roots...)
		}
		if err == nil && len(all) == 0 {
			err = fmt.Errorf("%s contains no certificate", s.CAPath)
		}
		if err != nil {
			return nil, fmt.Errorf("ca_path: %w", err)
		}
		return all, nil
	}
	return nil, nil
}

// ListFiles lists the files under dir recursively, following symbolic links. It visits each directory once.
func ListFiles(dir string) ([]string, error) { return listFiles(dir, map[string]bool{}) }

func listFiles(dir string, seen map[string]bool) ([]string, error) {
	resolved, err := filepath.EvalSymlinks(dir)
	if err != nil || seen[resolved] {
		return nil, err
	}
	seen[resolved] = true
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var files []string
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		info, err := os.Stat(path)
		if err != nil {
			return nil, err
		}
		if !info.IsDir() {
			files = append(files, path)
			continue
		}
		nested, err := listFiles(path, seen)
		if err != nil {
			return nil, err
		}
		files = append(files, nested...)
	}
	return files, nil
}

func readCertificates(path string) ([]*x509.Certificate, error) {
	text, err := textfile.Read(path)
	if err != nil {
		return nil, err
	}
	roots, err := Parse(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return roots, nil
}

// Parse returns the certificates in PEM text. It fails if there are none.
func Parse(text []byte) ([]*x509.Certificate, error) {
	all, err := pki.ParseChain(string(text))
	if err == nil && len(all) == 0 {
		return nil, errors.New("contains no certificate in PEM format")
	}
	return all, err
}

// pool returns a pool of the given certificates. With none, the pool is empty and trusts nothing. It is never nil, because nil
// would select the system roots.
func pool(sets ...[]*x509.Certificate) *x509.CertPool {
	p := x509.NewCertPool()
	for _, set := range sets {
		for _, c := range set {
			p.AddCert(c)
		}
	}
	return p
}

func parseVersion(name string) (uint16, error) {
	switch name {
	case "TLSv1_0":
		return tls.VersionTLS10, nil
	case "TLSv1_1":
		return tls.VersionTLS11, nil
	case "", "TLS_AUTO", "TLSv1_2":
		return tls.VersionTLS12, nil
	case "TLSv1_3":
		return tls.VersionTLS13, nil
	}
	return 0, fmt.Errorf("is %q, but must be one of: TLSv1_0, TLSv1_1, TLSv1_2, TLSv1_3", name)
}

// ParseCipherSuites parses comma-separated names. It rejects insecure suites, and those of TLS 1.3, which are not configurable.
func ParseCipherSuites(names string) ([]uint16, error) {
	if strings.TrimSpace(names) == "" {
		return nil, nil
	}
	var ids []uint16
	var supported []string
	byName := map[string]uint16{}
	for _, c := range tls.CipherSuites() {
		if slices.Contains(c.SupportedVersions, tls.VersionTLS12) {
			byName[c.Name] = c.ID
			supported = append(supported, c.Name)
		}
	}
	for _, name := range strings.Split(names, ",") {
		id, ok := byName[strings.TrimSpace(name)]
		if !ok {
			return nil, fmt.Errorf("contains %q, but must be one of: %s", strings.TrimSpace(name), strings.Join(supported, ", "))
		}
		ids = append(ids, id)
	}
	return ids, nil
}

// Paths returns the distinct files and directories that c names.
func (c *Config) Paths() []string {
	var all []string
	for i := range c.Protocols {
		s := &c.Protocols[i]
		all = append(all, s.CAFile, s.CAPath, s.CertFile, s.KeyFile)
	}
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(path string) bool { return path == "" })
}

// files returns all configured paths, including the files under each ca_path.
func (c *Config) files() []string {
	var all []string
	for i := range c.Protocols {
		s := &c.Protocols[i]
		all = append(all, s.CAFile, s.CertFile, s.KeyFile)
		if s.CAPath == "" {
			continue
		}
		files, _ := ListFiles(s.CAPath) // readRoots reports the error
		all = append(append(all, s.CAPath), files...)
	}
	return all
}

// fileStats holds file metadata by path, with symbolic links followed, to detect changes.
type fileStats map[string]fs.FileInfo

func statFiles(files []string) fileStats {
	out := fileStats{}
	for _, f := range files {
		if info, err := os.Stat(f); f != "" && err == nil {
			out[f] = info
		}
	}
	return out
}

func (s fileStats) equal(other fileStats) bool {
	if len(s) != len(other) {
		return false
	}
	for path, a := range s {
		b := other[path]
		if b == nil || !os.SameFile(a, b) || a.Size() != b.Size() || !a.ModTime().Equal(b.ModTime()) {
			return false
		}
	}
	return true
}
