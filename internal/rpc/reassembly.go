package rpc

import (
	"bytes"
	"slices"
)

// A reassembly collects the fragments of a message. It allocates only for data that has arrived.
type reassembly struct {
	fragments [][]byte
	length    int
}

// add copies a fragment that is not the last.
func (r *reassembly) add(fragment []byte) {
	r.fragments = append(r.fragments, bytes.Clone(fragment))
	r.length += len(fragment)
}

// complete returns the whole message, given its last fragment, and resets the buffer. It uses space, which may be nil, if that has room.
func (r *reassembly) complete(space, fragment []byte) []byte {
	message := slices.Grow(space, r.length+len(fragment))
	for _, earlier := range r.fragments {
		message = append(message, earlier...)
	}
	*r = reassembly{}
	return append(message, fragment...)
}
