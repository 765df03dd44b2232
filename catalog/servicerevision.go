package catalog

import (
	"hash/maphash"
	"slices"

	"lictor/internal/view/rowset"
)

// Revision implements rowset.Revised. It changes when one of the row's instances is registered, redefined or removed.
func (t *TaggedService) Revision() uint64 { return t.revision }

// SameContent implements rowset.Revised.
func (t *TaggedService) SameContent(other rowset.Value) bool {
	o := other.(*TaggedService)
	return t.Name == o.Name && t.hidden == o.hidden && slices.Equal(t.Tags, o.Tags)
}

// definitionHash identifies one definition of a stored instance.
func (i *Instance) definitionHash(seed maphash.Seed) uint64 {
	type definition struct {
		node, id string
		version  uint64
	}
	version := i.ModifyIndex
	if i.PeerName != "" { // check results also move the ModifyIndex of an imported instance
		version = i.importedHash(seed)
	}
	return maphash.Comparable(seed, definition{i.Node, i.ID, version})
}

// importedHash hashes an instance of a peer without its ModifyIndex. Maps are hashed apart, because their encoding has a random order.
func (i *Instance) importedHash(seed maphash.Seed) uint64 {
	rest := *i
	rest.ModifyIndex = 0
	rest.Meta = nil
	rest.TaggedAddresses = nil
	encoded, _ := rest.MarshalMsg(nil) // only a proxy's configuration can fail to encode, and peers export no proxies
	return maphash.Bytes(seed, encoded) + hashMap(seed, i.Meta) + hashMap(seed, i.TaggedAddresses)
}

func hashMap[V comparable](seed maphash.Seed, m map[string]V) (sum uint64) {
	type pair struct {
		key   string
		value V
	}
	for key, value := range m {
		sum += maphash.Comparable(seed, pair{key, value})
	}
	return sum
}
