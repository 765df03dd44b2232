package gossip

import (
	"crypto/sha256"
	"encoding/hex"
)

// KeyFingerprint identifies a gossip key without revealing it.
func KeyFingerprint(key []byte) string {
	sum := sha256.Sum256(key)
	return hex.EncodeToString(sum[:8])
}

// KeyFingerprints lists the fingerprints of this member's keys, primary key first. It is empty without gossip encryption.
func (p *Pool) KeyFingerprints() (fingerprints []string) {
	if !p.Encrypted() {
		return nil
	}
	for _, key := range p.keys.ring.GetKeys() {
		fingerprints = append(fingerprints, KeyFingerprint(key))
	}
	return fingerprints
}
