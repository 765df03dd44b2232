package jwt

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"log/slog"
	"sync"
)

// Keys gives Checkers access to the keys that issuers publish. With the zero value, each Checker has a cache of its own. Keys is
// safe for concurrent use, and copies of a SharedKeys result share its cache.
type Keys struct {
	cache *keyCache
	log   *slog.Logger
}

// WithLog returns Keys that log failed background refreshes and the use of weak keys.
func (k Keys) WithLog(log *slog.Logger) Keys { return Keys{k.cache, log} }

func (k Keys) logger() *slog.Logger {
	if k.log == nil {
		return slog.New(slog.DiscardHandler)
	}
	return k.log
}

// SharedKeys returns Keys whose Checkers share one JWKS cache.
func SharedKeys() Keys { return Keys{cache: &keyCache{sources: map[keySource]*remote{}}} }

type keyCache struct {
	mu      sync.Mutex // guards sources
	sources map[keySource]*remote
}

// remoteFor returns the cache of a JWKS source, and creates it if needed. At maxSources, all entries are evicted first.
func (k Keys) remoteFor(source keySource) *remote {
	if k.cache == nil {
		return newRemote(source, k.logger())
	}
	k.cache.mu.Lock()
	defer k.cache.mu.Unlock()
	r := k.cache.sources[source]
	if r == nil {
		if len(k.cache.sources) >= maxSources {
			clear(k.cache.sources)
		}
		r = newRemote(source, k.logger())
		k.cache.sources[source] = r
	}
	return r
}

const (
	maxKeys    = 100 // per issuer
	maxSources = 256
)

// A keySource is the location of an issuer's JWKS.
type keySource struct {
	jwks, discovery string // URLs; exactly one is set
	ca              string // PEM CA bundle; "" means the system roots
}

func newKeySource(c *Config) (keySource, error) {
	source, address, name, caName := keySource{c.JWKSURL, "", c.JWKSCACert}, c.JWKSURL, "JWKSURL", "JWKSCACert"
	if c.OIDCDiscoveryURL != "" {
		source, address, name, caName = keySource{"", c.OIDCDiscoveryURL, c.OIDCDiscoveryCACert}, c.OIDCDiscoveryURL, "OIDCDiscoveryURL", "OIDCDiscoveryCACert"
	}
	if !IsHTTPURL(address) {
		return source, configErrorf(name, "%s must be a URL that begins with https:// or http://", name)
	}
	if _, err := NewClient(source.ca); err != nil {
		return source, configErrorf(caName, "%s: %s", caName, err)
	}
	return source, nil
}

func supportsAlgorithm(algorithm string, key crypto.PublicKey) bool {
	switch key.(type) {
	case *rsa.PublicKey:
		return algorithm[:2] == "RS" || algorithm[:2] == "PS"
	case *ecdsa.PublicKey:
		return algorithm[:2] == "ES"
	}
	return algorithm == "EdDSA"
}

// weak reports whether a key is shorter than RFC 7518 requires.
func weak(key crypto.PublicKey) bool {
	k, ok := key.(*rsa.PublicKey)
	return ok && k.N.BitLen() < 2048
}

// usable reports whether a key may sign tokens. RSA keys below 1024 bits can be factored.
func usable(key crypto.PublicKey) bool {
	switch k := key.(type) {
	case *rsa.PublicKey:
		return k.N.BitLen() >= 1024 && k.N.BitLen() <= 16384 && k.E >= 3
	case *ecdsa.PublicKey, ed25519.PublicKey:
		return true
	}
	return false
}

var (
	errNoKeys = errors.New("data does not contain any valid RSA, ECDSA, or ED25519 public keys")
	errWeak   = errors.New("an RSA key must have 1024 to 16384 bits")
)

// parseKey parses a PEM public key, or the public key of a PEM certificate.
func parseKey(text string) (crypto.PublicKey, error) {
	block, _ := pem.Decode([]byte(text))
	if block == nil {
		return nil, errNoKeys
	}
	var key any
	var err error
	switch block.Type {
	case "CERTIFICATE":
		var cert *x509.Certificate
		if cert, err = x509.ParseCertificate(block.Bytes); err == nil {
			key = cert.PublicKey
		}
	case "RSA PUBLIC KEY":
		key, err = x509.ParsePKCS1PublicKey(block.Bytes)
	default:
		key, err = x509.ParsePKIXPublicKey(block.Bytes)
	}
	if err != nil {
		return nil, errNoKeys
	}
	if usable(key) {
		return key, nil
	}
	if _, ok := key.(*rsa.PublicKey); ok {
		return nil, errWeak
	}
	return nil, errNoKeys
}
