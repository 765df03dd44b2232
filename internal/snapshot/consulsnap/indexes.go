package consulsnap

import "strings"

// localPrefix starts the keys with which Consul 1.13 and later separate the local catalog from those of peers.
const localPrefix = "peer.~:"

// Indexes holds the Index rows of a snapshot: the log index at which a table, or a part of one such as "service.web", last changed.
type Indexes map[string]uint64

// Add records an Index row.
func (x Indexes) Add(f Fields) {
	key := strings.ToLower(f.String("Key"))
	x[key] = max(x[key], f.Uint("Value"))
}

// Get returns the highest index among the keys, or 0 if the snapshot has none of them. It ignores case and the data of peers.
func (x Indexes) Get(keys ...string) (highest uint64) {
	for _, key := range keys {
		key = strings.ToLower(key)
		index, ok := x[localPrefix+key]
		if !ok {
			index = x[key]
		}
		highest = max(highest, index)
	}
	return highest
}
