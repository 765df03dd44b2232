package kv

import (
	"encoding/binary"

	"lictor/internal/state"
)

// entryPacking is the form of an Entry in memory: five uvarints, then the session and the TTL. The value is the payload.
var entryPacking = state.Packing[Entry]{
	Pack: func(fields []byte, e *Entry) (_, payload []byte) {
		for _, n := range [...]uint64{e.CreateIndex, e.ModifyIndex, e.LockIndex, e.Flags, uint64(len(e.Session))} {
			fields = binary.AppendUvarint(fields, n)
		}
		return append(append(fields, e.Session...), e.TTL...), e.Value
	},
	Unpack: func(e *Entry, key string, fields, payload []byte) {
		next := func() uint64 {
			n, size := binary.Uvarint(fields)
			fields = fields[size:]
			return n
		}
		e.Key, e.Value = key, payload
		e.CreateIndex, e.ModifyIndex, e.LockIndex, e.Flags = next(), next(), next(), next()
		sessionLen := next()
		e.Session, e.TTL = string(fields[:sessionLen]), string(fields[sessionLen:])
	},
}

// tombstonePacking is the form of a Tombstone in memory: its index as a uvarint.
var tombstonePacking = state.Packing[Tombstone]{
	Pack: func(fields []byte, t *Tombstone) (_, payload []byte) {
		return binary.AppendUvarint(fields, t.Index), nil
	},
	Unpack: func(t *Tombstone, key string, fields, _ []byte) {
		t.Key = key
		t.Index, _ = binary.Uvarint(fields)
	},
}
