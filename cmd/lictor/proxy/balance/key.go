package balance

// A Key is the hash of a request, for ring_hash and maglev. It is not valid if no hash policy applied.
type Key struct {
	Hash  uint64
	Valid bool
}
