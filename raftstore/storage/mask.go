package storage

import (
	"bytes"
	"crypto/rand"
	"crypto/subtle"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/segment"
)

// What somebody stores may look like whole batches of the write-ahead log. If the power failed while that is half on disk, the next start would take it for
// what was acknowledged behind a damage (see tail), and refuse. So an entry in plaintext that could hold the end of a batch is veiled: it is stored as
// the exclusive or of itself and of random bytes, which are stored before it.

const (
	maskPrefix = "\xc1V" // begins no command, nor a record that is sealed
	padSize    = 32      // of the random bytes
)

var batchEnd = []byte{segment.FrameCommit, 0, 0, 0}

// veiled veils the entries that need it, and returns all. It does not change what it is given.
func mask(entries []*raft.Log) []*raft.Log {
	var out []*raft.Log
	for i, e := range entries {
		if !bytes.Contains(e.Data, batchEnd) && !bytes.HasSuffix(e.Data, batchEnd[:3]) { // the log writes a zero behind it
			continue
		}
		if out == nil {
			out = append(out, entries...)
		}
		pad := make([]byte, padSize)
		_, _ = rand.Read(pad) // never fails
		hidden := *e
		hidden.Data = append(append(make([]byte, 0, len(maskPrefix)+padSize+len(e.Data)), maskPrefix...), pad...)
		hidden.Data = append(hidden.Data, e.Data...)
		xorPad(hidden.Data[len(maskPrefix)+padSize:], pad)
		out[i] = &hidden
	}
	if out == nil {
		return entries
	}
	return out
}

// unveil makes an entry what it was.
func unmask(e *raft.Log) {
	if len(e.Data) < len(maskPrefix)+padSize || string(e.Data[:len(maskPrefix)]) != maskPrefix {
		return
	}
	pad := e.Data[len(maskPrefix) : len(maskPrefix)+padSize]
	e.Data = bytes.Clone(e.Data[len(maskPrefix)+padSize:])
	xorPad(e.Data, pad)
}

// lift puts a veil on a text, or takes it off.
func xorPad(text, pad []byte) {
	for len(text) > 0 {
		n := subtle.XORBytes(text, text, pad)
		text = text[n:]
	}
}
