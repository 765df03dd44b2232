package verify

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/tinylib/msgp/msgp"

	"lictor/internal/foundation/retry"
	"lictor/internal/state"
)

// indexTable holds the indexes of blocking queries. It is not hashed: releases track different sets of indexes, so it can
// differ after an upgrade although the data is equal.
const indexTable = "index"

// workSlice is how long hashing runs before it sleeps for the same time, which limits it to half a core.
const workSlice = 10 * time.Millisecond

// HashTables returns the SHA-256 hash of each table that has rows. It reads the snapshot encoding, in which rows and map keys
// are sorted.
func HashTables(ctx context.Context, s *state.Snapshot) (map[string]string, error) {
	r, w := io.Pipe()
	encoded := make(chan struct{})
	go func() {
		defer close(encoded)
		_, err := s.WriteTo(w)
		w.CloseWithError(err)
	}()
	defer func() {
		r.Close()
		<-encoded
	}()
	hashes, err := hashRows(msgp.NewReaderSize(&throttledReader{ctx, r, time.Now()}, 256<<10))
	if err != nil {
		return nil, fmt.Errorf("hash the state: %w", err)
	}
	tables := map[string]string{}
	for name, h := range hashes {
		tables[name] = hex.EncodeToString(h.Sum(nil))
	}
	return tables, nil
}

// hashRows reads a snapshot in the format of state.Snapshot.WriteTo.
func hashRows(in *msgp.Reader) (map[string]hash.Hash, error) {
	if err := errors.Join(in.Skip(), in.Skip()); err != nil { // magic and version
		return nil, err
	}
	hashes := map[string]hash.Hash{}
	var raw bytes.Buffer
	var row []byte
	for {
		table, err := in.ReadString()
		if err != nil || table == "" {
			return hashes, err
		}
		raw.Reset()
		if _, err := in.CopyNext(&raw); err != nil {
			return nil, err
		}
		if table == indexTable {
			continue
		}
		if row, _, err = appendNormalized(row[:0], raw.Bytes()); err != nil {
			return nil, err
		}
		if hashes[table] == nil {
			hashes[table] = sha256.New()
		}
		hashes[table].Write(append(row, endMarker))
	}
}

// endMarker ends a row, an array element or a map. MessagePack starts no value with this byte.
const endMarker = 0xc1

// appendNormalized appends the first MessagePack value of b and returns the rest of b. It appends nothing for nil or an empty
// array, map or byte string, and skips map entries with such a value, because restoring a snapshot can turn one into another.
func appendNormalized(to, b []byte) (out, rest []byte, err error) {
	switch msgp.NextType(b) {
	case msgp.NilType:
		return to, b[1:], nil
	case msgp.ArrayType:
		return appendArray(to, b)
	case msgp.MapType:
		return appendMap(to, b)
	case msgp.BinType:
		if value, rest, err := msgp.ReadBytesZC(b); err != nil || len(value) == 0 {
			return to, rest, err
		}
	}
	rest, err = msgp.Skip(b)
	return append(to, b[:len(b)-len(rest)]...), rest, err
}

func appendArray(to, b []byte) (out, rest []byte, err error) {
	n, b, err := msgp.ReadArrayHeaderBytes(b)
	if err != nil || n == 0 {
		return to, b, err
	}
	to = msgp.AppendArrayHeader(to, n)
	for range n {
		if to, b, err = appendNormalized(to, b); err != nil {
			break
		}
		to = append(to, endMarker)
	}
	return to, b, err
}

func appendMap(to, b []byte) (out, rest []byte, err error) {
	n, b, err := msgp.ReadMapHeaderBytes(b)
	if err != nil {
		return to, b, err
	}
	start := len(to)
	to = msgp.AppendMapHeader(to, 0)
	empty := len(to)
	for range n {
		entry := len(to)
		if to, b, err = appendNormalized(to, b); err != nil {
			return to, b, err
		}
		value := len(to)
		if to, b, err = appendNormalized(to, b); err != nil {
			return to, b, err
		}
		if len(to) == value {
			to = to[:entry]
		}
	}
	if len(to) == empty {
		return to[:start], b, nil
	}
	return append(to, endMarker), b, nil
}

// A throttledReader sleeps after each workSlice, and fails once ctx ends.
type throttledReader struct {
	ctx     context.Context
	r       io.Reader
	resumed time.Time
}

// Read implements io.Reader.
func (t *throttledReader) Read(p []byte) (int, error) {
	if worked := time.Since(t.resumed); worked >= workSlice {
		if err := retry.Sleep(t.ctx, worked); err != nil {
			return 0, err
		}
		t.resumed = time.Now()
	}
	if err := t.ctx.Err(); err != nil {
		return 0, err
	}
	return t.r.Read(p)
}

// sum combines the hashes of all tables.
func (d *Digest) sum() string {
	h := sha256.New()
	for _, table := range slices.Sorted(maps.Keys(d.Tables)) {
		fmt.Fprintln(h, table, d.Tables[table])
	}
	return hex.EncodeToString(h.Sum(nil)[:8])
}
