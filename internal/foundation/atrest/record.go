package atrest

import (
	"crypto/rand"

	"golang.org/x/crypto/chacha20poly1305"
)

// A record is encrypted in one piece with XChaCha20-Poly1305. Sizes are in bytes:
//
//	| 0xc1 "LR" | version (1) | key ID (8) | nonce (24) | ciphertext | tag (16) |
//
// No Raft command, MessagePack value or JSON text begins with 0xc1, so plaintext and encrypted records can be mixed. The
// header and the caller's location are authenticated, so a moved record fails to decrypt. Nonces are random: at 192 bits,
// collisions are negligible.
const (
	recordMagic      = "\xc1LR"
	version          = 1
	nonceOffset      = len(recordMagic) + 1 + 8
	recordHeaderSize = nonceOffset + chacha20poly1305.NonceSizeX
	// Overhead is the number of bytes that encryption adds to a record.
	Overhead = recordHeaderSize + chacha20poly1305.Overhead
)

// IsEncrypted reports whether b is an encrypted record.
func IsEncrypted(b []byte) bool {
	return len(b) >= len(recordMagic) && string(b[:len(recordMagic)]) == recordMagic
}

// KeyOf returns the ID of a record's encryption key; ok is false for plaintext.
func KeyOf(b []byte) (id ID, ok bool) {
	if len(b) < recordHeaderSize || !IsEncrypted(b) {
		return id, false
	}
	return ID(b[len(recordMagic)+1:]), true
}

// Encrypt appends an encrypted record to dst, or plaintext itself if encryption is off. Decrypt requires the same location.
func (k *Keys) Encrypt(dst, plaintext, location []byte) []byte {
	primary := k.primary()
	if primary == nil {
		return append(dst, plaintext...)
	}
	start := len(dst)
	dst = append(append(dst, recordMagic...), version)
	dst = append(dst, primary.id[:]...)
	var nonce [chacha20poly1305.NonceSizeX]byte
	rand.Read(nonce[:])
	dst = append(dst, nonce[:]...)
	return primary.records.Seal(dst, nonce[:], plaintext, additionalData(dst[start:start+nonceOffset], location))
}

// Decrypt decrypts a record, and returns plaintext input unchanged. Its error is ErrCorrupt or a *MissingKey.
func (k *Keys) Decrypt(b, location []byte) ([]byte, error) {
	if !IsEncrypted(b) {
		return b, nil
	}
	if len(b) < Overhead || b[len(recordMagic)] != version {
		return nil, ErrCorrupt
	}
	key, err := k.find(ID(b[len(recordMagic)+1:]))
	if err != nil {
		return nil, err
	}
	plaintext, err := key.records.Open(nil, b[nonceOffset:recordHeaderSize], b[recordHeaderSize:], additionalData(b[:nonceOffset], location))
	if err != nil {
		return nil, ErrCorrupt
	}
	return plaintext, nil
}

// additionalData returns the AEAD's additional authenticated data.
func additionalData(header, location []byte) []byte {
	return append(append(make([]byte, 0, len(header)+len(location)), header...), location...)
}
