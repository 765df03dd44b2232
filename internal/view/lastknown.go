package view

import (
	"hash/maphash"
	"sync"

	"lictor/internal/acl"
	"lictor/internal/state"
)

// maxKnownTokens limits knownTokens.
const maxKnownTokens = 16384

// mayServeLastKnown reports whether a read may use local state of any age if there is no leader. The server cannot tell whether the
// others have deleted the token meanwhile, so it applies the down policy as a client agent that is cut off does: only a token that
// it has cached remains valid. A stale read has its own limit, and needs no leader within it.
func (v *Views) mayServeLastKnown(opts *Options) bool {
	if !opts.LastKnown || opts.Consistency != state.Default || v.DownPolicy == acl.DownDeny {
		return false
	}
	return v.DownPolicy == "" || v.knownTokens.has(opts.Token)
}

// knownTokens is the set of tokens that a server has accepted for a read with Options.LastKnown while it had a leader. It grants
// nothing by itself, because each read resolves its token again. A full set loses an arbitrary token.
type knownTokens struct {
	seed   maphash.Seed
	mu     sync.RWMutex // guards hashes
	hashes map[uint64]bool
}

func (k *knownTokens) has(token string) bool {
	k.mu.RLock()
	defer k.mu.RUnlock()
	return k.hashes[maphash.String(k.seed, token)]
}

func (k *knownTokens) add(token string) {
	if k.has(token) {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	for hash := range k.hashes {
		if len(k.hashes) < maxKnownTokens {
			break
		}
		delete(k.hashes, hash)
	}
	k.hashes[maphash.String(k.seed, token)] = true
}
