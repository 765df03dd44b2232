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

// Keys are the keys that issuers publish, kept for all Checkers that are made with them. The zero value keeps none for
// another Checker. It may be used by several goroutines, and a copy of a Keys that Remembering made shares what that keeps.
type Keys struct {
	kept *keyCache
	log  *slog.Logger
}

// WithLog returns Keys that log failed background refreshes and the use of weak keys.
func (k Keys) WithLog(log *slog.Logger) Keys { return Keys{k.kept, log} }

func (k Keys) logger() *slog.Logger {
	if k.log == nil {
		return slog.New(slog.DiscardHandler)
	}
	return k.log
}

// Remembering makes Keys that remember.
func Remembering() Keys { return Keys{kept: &keyCache{all: map[place]*remote{}}} }

type keyCache struct {
	mu  sync.Mutex // guards all
	all map[place]*remote
}

// at gives what is known of the keys at a place.
func (k Keys) at(p place) *remote {
	if k.kept == nil {
		return newRemote(p, k.logger())
	}
	k.kept.mu.Lock()
	defer k.kept.mu.Unlock()
	known := k.kept.all[p]
	if known == nil {
		if len(k.kept.all) >= maxPlaces {
			clear(k.kept.all)
		}
		known = newRemote(p, k.logger())
		k.kept.all[p] = known
	}
	return known
}

const (
	maxKeys   = 100 // of one issuer
	maxPlaces = 256
)

// A place is where an issuer publishes its keys.
type place struct {
	jwks, discovery string // one of them
	ca              string // certificates to trust, in PEM; "" are those of the system
}

func newPlace(c *Config) (place, error) {
	p, address, name, caName := place{c.JWKSURL, "", c.JWKSCACert}, c.JWKSURL, "JWKSURL", "JWKSCACert"
	if c.OIDCDiscoveryURL != "" {
		p, address, name, caName = place{"", c.OIDCDiscoveryURL, c.OIDCDiscoveryCACert}, c.OIDCDiscoveryURL, "OIDCDiscoveryURL", "OIDCDiscoveryCACert"
	}
	if !IsAddress(address) {
		return p, wrong(name, "%s must be a URL that begins with https:// or http://", name)
	}
	if _, err := NewClient(p.ca); err != nil {
		return p, wrong(caName, "%s: %s", caName, err)
	}
	return p, nil
}

// fits tells whether a key is one for an algorithm.
func fits(algorithm string, key crypto.PublicKey) bool {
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

// parseKey reads a key, or that of a certificate, in PEM.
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
