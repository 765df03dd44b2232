package clusterreg

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"

	"lictor/catalog"
	"lictor/internal/state"
)

//go:generate go tool msgp -o tags_gen.go -tests=false -io=false

// A Digest identifies the last registration of an instance with EnableTagOverride. As on an agent, repeating that registration
// leaves the catalog's tags alone, and a changed registration writes its own.
type Digest struct{ ServiceID, Digest string }

var digests = state.NewTable("cluster-digests", func(d *Digest) string { return key(d.ServiceID) })

// prepareTags sets the digest of a registration with EnableTagOverride, and resolves TagsFrom.
func (s *Service) prepareTags(ctx context.Context, tx *state.Tx, r *Register) error {
	i, node := &r.Instance, r.TagsFrom
	r.TagsFrom = ""
	if r.ChecksOnly || !i.EnableTagOverride {
		return nil
	}
	encoded, err := json.Marshal(i) // unlike MessagePack, JSON has sorted map keys
	if err != nil {
		return fmt.Errorf("encode service %q: %w", i.ID, err)
	}
	sum := sha256.Sum256(encoded)
	r.Digest = hex.EncodeToString(sum[:16])
	if moving := catalog.FindInstance(tx, node, i.ID); node != "" && moving != nil && moving.Service == i.Service {
		i.Tags = moving.Tags
	}
	return nil
}

// withOverriddenTags returns the instance to store in place of old, which may be nil.
func (r *Register) withOverriddenTags(tx *state.Tx, old *catalog.Instance) *catalog.Instance {
	last := digests.Get(tx, key(r.Instance.ID))
	if old == nil || last == nil || last.Digest != r.Digest {
		return &r.Instance
	}
	i := r.Instance
	i.Tags = old.Tags
	return &i
}

// putDigest records the registration's digest, or that it has none.
func (r *Register) putDigest(tx *state.Tx) {
	if r.Digest == "" {
		deleteDigest(tx, r.Instance.ID)
	} else if last := digests.Get(tx, key(r.Instance.ID)); last == nil || last.Digest != r.Digest {
		digests.Insert(tx, &Digest{ServiceID: r.Instance.ID, Digest: r.Digest})
	}
}

func deleteDigest(tx *state.Tx, serviceID string) {
	if d := digests.Get(tx, key(serviceID)); d != nil {
		digests.Delete(tx, d)
	}
}
