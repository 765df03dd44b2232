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

// complete returns the whole message, given its last fragment, and resets the buffer.
func (r *reassembly) complete(fragment []byte) []byte {
	if len(r.fragments) == 0 {
		return bytes.Clone(fragment)
	}
	message := slices.Concat(append(r.fragments, fragment)...)
	*r = reassembly{}
	return message
}
