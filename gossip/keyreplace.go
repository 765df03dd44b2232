package gossip

import (
	"encoding/base64"
	"errors"
	"slices"
)

// Keys returns this member's base64 keys, primary key first. It is empty without gossip encryption.
func (p *Pool) Keys() (keys []string) {
	if !p.Encrypted() {
		return nil
	}
	for _, key := range p.keys.ring.GetKeys() {
		keys = append(keys, base64.StdEncoding.EncodeToString(key))
	}
	return keys
}

// ReplaceKeys replaces the keyring of this member alone. The first key becomes the primary key, and an invalid key changes nothing.
// The caller persists the keys, so the pool must have Encryption.DisableFile.
func (p *Pool) ReplaceKeys(texts []string) (err error) {
	if !p.Encrypted() || p.keys.path != "" || len(texts) == 0 {
		return errors.New("replacing the gossip keyring needs at least one key, and an encrypted pool without a keyring file")
	}
	keys := make([][]byte, len(texts))
	for i, text := range texts {
		if keys[i], err = ParseKey(text); err != nil {
			return err
		}
	}
	ring := p.keys.ring
	for _, key := range keys {
		err = errors.Join(err, ring.AddKey(key))
	}
	err = errors.Join(err, ring.UseKey(keys[0]))
	for _, key := range slices.Backward(slices.Clone(ring.GetKeys())) { // RemoveKey edits the slice in place
		if !containsKey(keys, key) {
			err = errors.Join(err, ring.RemoveKey(key))
		}
	}
	return err
}
