package storage

import (
	"bytes"
	"crypto/rand"
	"crypto/subtle"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/segment"
)

// A user's value can look like committed WAL batches, which would make a torn write look like corruption (see tail). A
// plaintext entry that could contain a commit frame is therefore XORed with a random pad stored in front of it. This is not
// encryption.

const (
	maskPrefix = "\xc1V" // no command or encrypted record starts with it
	padSize    = 32      // bytes
)

var batchEnd = []byte{segment.FrameCommit, 0, 0, 0}

// mask returns the entries, with masked copies where necessary.
func mask(entries []*raft.Log) []*raft.Log {
	var out []*raft.Log
	for i, e := range entries {
		if !bytes.Contains(e.Data, batchEnd) && !bytes.HasSuffix(e.Data, batchEnd[:3]) { // the WAL appends a zero
			continue
		}
		if out == nil {
			out = append(out, entries...)
		}
		pad := make([]byte, padSize)
		_, _ = rand.Read(pad) // never fails
		masked := *e
		masked.Data = append(append(make([]byte, 0, len(maskPrefix)+padSize+len(e.Data)), maskPrefix...), pad...)
		masked.Data = append(masked.Data, e.Data...)
		xorPad(masked.Data[len(maskPrefix)+padSize:], pad)
		out[i] = &masked
	}
	if out == nil {
		return entries
	}
	return out
}

// unmask reverses mask in place.
func unmask(e *raft.Log) {
	if len(e.Data) < len(maskPrefix)+padSize || string(e.Data[:len(maskPrefix)]) != maskPrefix {
		return
	}
	pad := e.Data[len(maskPrefix) : len(maskPrefix)+padSize]
	e.Data = bytes.Clone(e.Data[len(maskPrefix)+padSize:])
	xorPad(e.Data, pad)
}

// xorPad XORs text with a repeating pad.
func xorPad(text, pad []byte) {
	for len(text) > 0 {
		n := subtle.XORBytes(text, text, pad)
		text = text[n:]
	}
}
