// Package tlsconfig loads an agent's certificates, builds the TLS configuration for each protocol and reloads both at
// runtime. It also generates CAs and certificates for the CLI. The service mesh CA is separate.
package tlsconfig

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// A Protocol identifies a group of TLS settings.
type Protocol int

// The protocols.
const (
	RPC   Protocol = iota // between agents
	HTTPS                 // the HTTP API
	GRPC
	numProtocols int = iota
)

// String returns the protocol's key in the tls configuration block.
func (p Protocol) String() string { return [numProtocols]string{"internal_rpc", "https", "grpc"}[p] }

// Settings is one protocol's TLS configuration. Files are PEM-encoded, and an empty path means none.
type Settings struct {
	CAFile, CAPath    string // a CA file, or a directory of them
	CertFile, KeyFile string
	MinVersion        string // TLSv1_0 to TLSv1_3, or TLS_AUTO
	CipherSuites      string // comma-separated names; TLS 1.2 and earlier only
	VerifyIncoming    bool
	VerifyOutgoing    bool
	VerifyName        bool // require servers to have the name server.<datacenter>.<domain>
	UseAutoCert       bool // prefer the certificate passed to SetAutoCert
}

// A Config configures a Store.
type Config struct {
	Protocols  [numProtocols]Settings // by Protocol
	Datacenter string
	Domain     string
	// Auto means that the servers issue this agent's certificate. See SetAutoCert.
	Auto bool
}

// A Store holds the current certificates and TLS settings. It is safe for concurrent use.
type Store struct {
	mu      sync.Mutex // serializes updates; never held while files are read
	current atomic.Pointer[state]
	watched *Files // of the last attempt; guarded by mu
	lastCAs atomic.Pointer[caSearch]
}

// A state is an immutable snapshot of a Store.
type state struct {
	Config
	fromFiles  [numProtocols]loadedSettings
	enrolled   Enrolled
	byProtocol [numProtocols]loadedSettings // see merge
	autoCert   *AutoCert
	meshCA     MeshCA // set on servers that issue client agent certificates
	refused    func() // see OnRefused
}

// A MeshCA is the service mesh CA, which signs certificates for client agents as well as for services.
type MeshCA struct {
	Roots []*x509.Certificate
	// IsAgent reports whether a certificate signed by this CA identifies an agent. All others are rejected.
	IsAgent func(*x509.Certificate) bool
}

// AutoCert is a certificate that the servers issued to a client agent.
type AutoCert struct {
	Pair   *tls.Certificate
	MeshCA // its agent certificates are trusted in addition to ca_file and ca_path
}

// Open loads the configured files. Errors name the configuration key.
func Open(c Config) (*Store, error) {
	s := &Store{}
	return s, s.Load(c)
}

// Load replaces the configuration and reloads all files. On error the previous certificates and settings stay in use.
func (s *Store) Load(c Config) error { return s.Install(Read(c)) }

// Files is a configuration with the content of its files.
type Files struct {
	config   Config
	stats    fileStats
	settings [numProtocols]*loadedSettings
	errs     [numProtocols]error
}

// Read reads the files of c, which can take any time on a hung mount. Install reports the errors.
func Read(c Config) *Files {
	f := &Files{config: c, stats: statFiles(c.files())} // before reading, so that Refresh detects a concurrent change
	for p := range numProtocols {
		f.settings[p], f.errs[p] = loadSettings(&c.Protocols[p])
	}
	return f
}

// Install is Load for files that have been read. It does not use the file system.
func (s *Store) Install(f *Files) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.install(f)
}

// install implements Install. The caller must hold mu.
func (s *Store) install(f *Files) error {
	next, prev := &state{Config: f.config}, s.current.Load()
	s.watched = f
	if prev != nil {
		next.autoCert, next.meshCA, next.enrolled, next.refused = prev.autoCert, prev.meshCA, prev.enrolled, prev.refused
	}
	var errs []error
	for p, m := range f.settings {
		err := f.errs[p]
		if err == nil && prev != nil {
			err = m.checkReplaces(prev.byProtocol[p].pair)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("tls.%s.%w", Protocol(p), err))
			continue
		}
		next.fromFiles[p] = *m
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	next.merge()
	s.current.Store(next)
	return nil
}

// Refresh reloads the files if any changed since the last attempt, and reports whether one did. It delays no other method, and
// discards what it has read if other files were installed meanwhile.
func (s *Store) Refresh() (changed bool, err error) {
	s.mu.Lock()
	c, watched := s.current.Load().Config, s.watched
	s.mu.Unlock()
	if statFiles(c.files()).equal(watched.stats) {
		return false, nil
	}
	f := Read(c)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.watched != watched {
		return false, nil
	}
	return true, s.install(f)
}

// Paths returns the distinct files and directories that the current configuration names.
func (s *Store) Paths() []string { return s.current.Load().Paths() }

// SetAutoCert installs a certificate issued by the servers.
func (s *Store) SetAutoCert(g *AutoCert) { s.update(func(next *state) { next.autoCert = g }) }

// OnRefused sets a function to call during a handshake with a server that does not trust the CA of the certificate from SetAutoCert
// or SetEnrolled. It must not block.
func (s *Store) OnRefused(f func()) { s.update(func(next *state) { next.refused = f }) }

// TrustMeshCA accepts the mesh CA's agent certificates on incoming connections. They never identify a server.
func (s *Store) TrustMeshCA(a MeshCA) { s.update(func(next *state) { next.meshCA = a }) }

func (s *Store) update(modify func(next *state)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	next := *s.current.Load()
	modify(&next)
	s.current.Store(&next)
}

// AutoCert returns the last value passed to SetAutoCert, or nil.
func (s *Store) AutoCert() *AutoCert { return s.current.Load().autoCert }

// A Leaf is a certificate that the agent presents.
type Leaf struct {
	Key         string // configuration key
	Certificate *x509.Certificate
}

// Leaves returns the distinct certificates in use.
func (s *Store) Leaves() []Leaf {
	st := s.current.Load()
	var all []Leaf
	seen := map[string]bool{}
	add := func(key string, pair *tls.Certificate) {
		if pair != nil && !seen[string(pair.Certificate[0])] {
			seen[string(pair.Certificate[0])] = true
			all = append(all, Leaf{key, pair.Leaf})
		}
	}
	for p := range numProtocols {
		add("tls."+Protocol(p).String()+".cert_file", st.fromFiles[p].pair)
	}
	add("enrollment", st.enrolled.Pair)
	if st.autoCert != nil {
		add("auto_encrypt", st.autoCert.Pair)
	}
	return all
}

// Expires returns the earliest expiry time of the certificates in use, or false if there are none.
func (s *Store) Expires() (time.Time, bool) {
	var earliest time.Time
	for _, l := range s.Leaves() {
		if earliest.IsZero() || l.Certificate.NotAfter.Before(earliest) {
			earliest = l.Certificate.NotAfter
		}
	}
	return earliest, !earliest.IsZero()
}

// HasCertificate reports whether there is a certificate to present for the protocol.
func (s *Store) HasCertificate(p Protocol) bool { return s.current.Load().pair(p) != nil }

// VerifiesIncoming reports whether incoming connections must use TLS with a client certificate.
func (s *Store) VerifiesIncoming(p Protocol) bool {
	return s.current.Load().byProtocol[p].VerifyIncoming
}

// NeedsAutoCert reports whether this agent must obtain a certificate before it can connect to servers.
func (s *Store) NeedsAutoCert() bool {
	st := s.current.Load()
	return st.Auto && st.pair(RPC) == nil
}

// pair returns the certificate to present, or nil.
func (st *state) pair(p Protocol) *tls.Certificate {
	m := &st.byProtocol[p]
	if st.autoCert != nil && (m.pair == nil || m.UseAutoCert) {
		return st.autoCert.Pair
	}
	return m.pair
}

// ServerName returns the name in the certificates of a datacenter's servers. An empty datacenter means the local one.
func (s *Store) ServerName(datacenter string) string {
	st := s.current.Load()
	if datacenter == "" {
		datacenter = st.Datacenter
	}
	return ServerName(datacenter, st.Domain)
}

// ServerName returns server.<datacenter>.<domain>, the name in server certificates.
func ServerName(datacenter, domain string) string {
	return "server." + datacenter + "." + Domain(domain)
}

// Domain returns domain without a trailing dot, as it appears in certificates.
func Domain(domain string) string { return strings.TrimSuffix(domain, ".") }
