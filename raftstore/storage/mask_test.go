package storage

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/segment"
)

// lookalike returns a value that contains a valid WAL batch at every alignment.
func lookalike() []byte {
	batch := []byte{segment.FrameEntry, 0, 0, 0, 8, 0, 0, 0, 1, 2, 3, 4, 5, 6, 7, 8}
	end := binary.LittleEndian.AppendUint32([]byte{segment.FrameCommit, 0, 0, 0}, crc32.Checksum(batch, castagnoli))
	var value []byte
	for range frameHeader {
		value = append(append(append(value, end...), batch...), end...)
		value = append(value, 0) // shift the alignment
	}
	return value
}

// A torn write is never mistaken for corruption, whatever its payload.
func TestTornLookalike(t *testing.T) {
	dir := t.TempDir()
	s, err := openStore(dir, BackendWAL, nil)
	if err != nil {
		t.Fatal(err)
	}
	first, torn := entries(1, 3, 100), &raft.Log{Index: 4, Term: 1, Type: raft.LogCommand, Data: append(lookalike(), make([]byte, 4096)...)}
	if err := s.Logs.StoreLogs(first); err != nil {
		t.Fatal(err)
	}
	if err := s.Logs.StoreLog(torn); err != nil {
		t.Fatal(err)
	}
	var got raft.Log
	if err := s.Logs.GetLog(4, &got); err != nil || !bytes.Equal(got.Data, torn.Data) {
		t.Errorf("the entry did not round-trip: %v", err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	name := lastSegment(t, filepath.Join(dir, "wal"))
	content, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	found := scan(bytes.TrimRight(content, "\x00"))
	clear(content[found.last+2048:]) // tear the write
	if err := os.WriteFile(name, content, 0o600); err != nil {
		t.Fatal(err)
	}
	if s, err = openStore(dir, BackendWAL, nil); err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if last, err := s.Logs.LastIndex(); last != 3 || err != nil {
		t.Errorf("last index is %d: %v", last, err)
	}
}

// Masking round-trips and does not modify the caller's entry.
func TestMask(t *testing.T) {
	for _, data := range [][]byte{nil, {}, []byte("plain"), batchEnd, batchEnd[:3], lookalike(), bytes.Repeat(batchEnd, 1000)} {
		e := &raft.Log{Index: 1, Data: bytes.Clone(data)}
		stored := mask([]*raft.Log{e})
		if plain := len(data) < len(batchEnd[:3]) || string(data) == "plain"; bytes.Contains(stored[0].Data, data) != plain {
			t.Errorf("%.20q is stored as %.20q", data, stored[0].Data)
		}
		read := *stored[0]
		if unmask(&read); !bytes.Equal(read.Data, data) || !bytes.Equal(e.Data, data) {
			t.Errorf("%.20q is read as %.20q, and is now %.20q", data, read.Data, e.Data)
		}
	}
}
