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
	Unpack: func(key string, fields, payload []byte) *Entry {
		next := func() uint64 {
			n, size := binary.Uvarint(fields)
			fields = fields[size:]
			return n
		}
		e := &Entry{Key: key, Value: payload, CreateIndex: next(), ModifyIndex: next(), LockIndex: next(), Flags: next()}
		sessionLen := next()
		e.Session, e.TTL = string(fields[:sessionLen]), string(fields[sessionLen:])
		return e
	},
}

// tombstonePacking is the form of a Tombstone in memory: its index as a uvarint.
var tombstonePacking = state.Packing[Tombstone]{
	Pack: func(fields []byte, t *Tombstone) (_, payload []byte) {
		return binary.AppendUvarint(fields, t.Index), nil
	},
	Unpack: func(key string, fields, _ []byte) *Tombstone {
		index, _ := binary.Uvarint(fields)
		return &Tombstone{Key: key, Index: index}
	},
}
