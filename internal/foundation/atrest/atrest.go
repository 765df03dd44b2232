// Package atrest implements encryption at rest: the keyring, its key file, and the encrypted record and stream formats.
package atrest

import (
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync/atomic"

	"golang.org/x/crypto/chacha20poly1305"

	"lictor/internal/foundation/textfile"
)

// KeySize is the length of a key in bytes.
const KeySize = chacha20poly1305.KeySize

const (
	maxFileSize = 64 << 10 // maximum size of a key file, in bytes
	maxKeys     = 64
)

// An ID identifies a key. It is derived from the key and does not reveal it.
type ID [8]byte

// String returns the ID in hex.
func (id ID) String() string { return hex.EncodeToString(id[:]) }

// A key holds the subkeys derived from one secret, one per purpose. The secret itself never encrypts.
type key struct {
	id      ID
	records cipher.AEAD
	streams cipher.AEAD
}

func newKey(secret []byte) (*key, error) {
	k := &key{}
	derive := func(purpose string, size int) ([]byte, error) {
		return hkdf.Key(sha256.New, secret, nil, "lictor at rest: "+purpose, size)
	}
	id, err := derive("id", len(k.id))
	if err != nil {
		return nil, err
	}
	copy(k.id[:], id)
	for _, p := range []struct {
		purpose string
		aead    *cipher.AEAD
	}{{"records", &k.records}, {"streams", &k.streams}} {
		derived, err := derive(p.purpose, KeySize)
		if err != nil {
			return nil, err
		}
		if *p.aead, err = chacha20poly1305.NewX(derived); err != nil {
			return nil, err
		}
	}
	return k, nil
}

// Keys is the immutable content of a key file. The first key encrypts, and all keys decrypt.
type Keys struct {
	path        string
	keys        []*key
	decryptOnly bool
}

// Load reads a key file: one base64 key per line, as lictor keygen prints them. Blank lines and # comments are ignored. If
// decryptOnly is set, new data is written as plaintext.
func Load(path string, decryptOnly bool) (*Keys, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	text, err := io.ReadAll(io.LimitReader(file, maxFileSize+1))
	if err != nil {
		return nil, err
	}
	list, err := parse(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return &Keys{path: path, keys: list, decryptOnly: decryptOnly}, nil
}

// parse parses a key file. Its errors never include key material.
func parse(text []byte) ([]*key, error) {
	if len(text) > maxFileSize {
		return nil, fmt.Errorf("has more than %d bytes", maxFileSize)
	}
	text, err := textfile.Decode(text)
	if err != nil {
		return nil, err
	}
	var list []*key
	n := 0
	for line := range strings.Lines(string(text)) {
		n++
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		secret, err := base64.StdEncoding.Strict().DecodeString(line)
		if err != nil || len(secret) != KeySize {
			return nil, fmt.Errorf("line %d is not a key of %d bytes in base64; generate one with lictor keygen", n, KeySize)
		}
		k, err := newKey(secret)
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", n, err)
		}
		if slices.ContainsFunc(list, func(other *key) bool { return other.id == k.id }) {
			return nil, fmt.Errorf("line %d duplicates key %s", n, k.id)
		}
		list = append(list, k)
	}
	switch {
	case len(list) == 0:
		return nil, errors.New("has no key")
	case len(list) > maxKeys:
		return nil, fmt.Errorf("has %d keys, but at most %d are allowed", len(list), maxKeys)
	}
	return list, nil
}

// IDs returns the key IDs in file order.
func (k *Keys) IDs() []ID {
	if k == nil {
		return nil
	}
	var ids []ID
	for _, entry := range k.keys {
		ids = append(ids, entry.id)
	}
	return ids
}

// PrimaryID returns the ID of the encryption key; ok is false if data is written as plaintext.
func (k *Keys) PrimaryID() (id ID, ok bool) {
	if primary := k.primary(); primary != nil {
		return primary.id, true
	}
	return ID{}, false
}

// Path returns the key file's path, or "" for nil Keys.
func (k *Keys) Path() string {
	if k == nil {
		return ""
	}
	return k.path
}

// Require returns a *MissingKey error unless the key is present.
func (k *Keys) Require(id ID) error {
	_, err := k.find(id)
	return err
}

func (k *Keys) primary() *key {
	if k == nil || k.decryptOnly {
		return nil
	}
	return k.keys[0]
}

func (k *Keys) find(id ID) (*key, error) {
	if k != nil {
		for _, entry := range k.keys {
			if entry.id == id {
				return entry, nil
			}
		}
	}
	return nil, &MissingKey{id, k.Path()}
}

// A MissingKey error means that data is encrypted with an unavailable key.
type MissingKey struct {
	ID   ID
	File string // key file, or "" if none is configured
}

// Error names the key and the file.
func (e *MissingKey) Error() string {
	if e.File == "" {
		return fmt.Sprintf("data is encrypted with the key %s, and encryption_at_rest.key_file is not set: set it to the file containing this key", e.ID)
	}
	return fmt.Sprintf("data is encrypted with the key %s, which is missing from %s (encryption_at_rest.key_file): restore the key to that file", e.ID, e.File)
}

// ErrCorrupt means that authentication failed: the data was modified or moved.
var ErrCorrupt = errors.New("decryption failed: data is damaged or was moved from another location")

// A Keyring holds the current Keys. It is safe for concurrent use. A nil or zero Keyring has no keys.
type Keyring struct{ keys atomic.Pointer[Keys] }

// SetKeys replaces the current keys; nil removes them.
func (r *Keyring) SetKeys(k *Keys) { r.keys.Store(k) }

// Keys returns the current keys, or nil.
func (r *Keyring) Keys() *Keys {
	if r == nil {
		return nil
	}
	return r.keys.Load()
}
