package storage

import (
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"lictor/internal/foundation/atrest"
)

// newKeyring returns a keyring with one key.
func newKeyring(t testing.TB) *atrest.Keyring {
	t.Helper()
	key, path := make([]byte, atrest.KeySize), filepath.Join(t.TempDir(), "keys")
	rand.Read(key)
	if err := os.WriteFile(path, []byte(base64.StdEncoding.EncodeToString(key)), 0o600); err != nil {
		t.Fatal(err)
	}
	keys, err := atrest.Load(path, false)
	if err != nil {
		t.Fatal(err)
	}
	ring := new(atrest.Keyring)
	ring.SetKeys(keys)
	return ring
}

// An entry decrypts only at its own index, term and type.
func TestCiphertextIsBoundToItsEntry(t *testing.T) {
	c := testConfig(t.TempDir())
	c.AtRest, c.DisableLogCache = newKeyring(t), true
	s, err := Open(c)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	all := entries(1, 3, 100)
	all[1].Extensions = []byte("extension")
	all[2].Type, all[2].Data = raft.LogNoop, nil
	if err := s.Logs.StoreLogs(all); err != nil {
		t.Fatal(err)
	}
	for i, want := range entries(1, 2, 100) {
		var got raft.Log
		if err := s.Logs.GetLog(want.Index, &got); err != nil || !bytes.Equal(got.Data, want.Data) || string(got.Extensions) != strings.Repeat("extension", i) {
			t.Errorf("entry %d: %q, %v", want.Index, got.Data, err)
		}
	}
	var noop, first raft.Log
	if err := s.Logs.GetLog(3, &noop); err != nil || noop.Data != nil || noop.Type != raft.LogNoop {
		t.Errorf("%+v, %v", noop, err)
	}
	if err := s.encrypted.LogStore.GetLog(1, &first); err != nil {
		t.Fatal(err)
	}
	for i, moved := range []raft.Log{
		{Index: 4, Term: 1, Type: raft.LogCommand, Data: first.Data},
		{Index: 5, Term: 2, Type: raft.LogCommand, Data: first.Data},
		{Index: 6, Term: 1, Type: raft.LogConfiguration, Data: first.Data},
		{Index: 7, Term: 1, Type: raft.LogCommand, Data: first.Data[:60]},
	} {
		if err := s.encrypted.LogStore.StoreLogs([]*raft.Log{&moved}); err != nil {
			t.Fatal(err)
		}
		if err := s.Logs.GetLog(moved.Index, new(raft.Log)); !errors.Is(err, atrest.ErrCorrupt) {
			t.Errorf("case %d: %v", i, err)
		}
	}
}

// A truncated or substituted snapshot is rejected even with a valid checksum.
func TestTamperedSnapshotIsRejected(t *testing.T) {
	dir := t.TempDir()
	c := testConfig(dir)
	c.AtRest = newKeyring(t)
	s, err := Open(c)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	_, trans := raft.NewInmemTransport("here")
	text := bytes.Repeat([]byte("state "), 50000)
	sink, err := s.Snapshots.Create(1, 7, 2, raft.Configuration{}, 1, trans)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := sink.Write(text); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if err := sink.Close(); err != nil {
			t.Fatal(err)
		}
	}
	meta, r, err := s.Snapshots.Open(sink.ID())
	if err != nil || meta.Size != int64(len(text)) {
		t.Fatalf("%+v, %v", meta, err)
	}
	if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, text) {
		t.Errorf("%d bytes, %v", len(got), err)
	}
	r.Close()
	encrypted, err := os.ReadFile(filepath.Join(dir, "snapshots", sink.ID(), stateFile))
	if err != nil {
		t.Fatal(err)
	}
	files, err := raft.NewFileSnapshotStoreWithLogger(dir, 9, c.RaftLog)
	if err != nil {
		t.Fatal(err)
	}
	for i, forged := range []struct {
		index   uint64
		content []byte
	}{{7, encrypted[:len(encrypted)/2]}, {7, encrypted[:32+65536+16]}, {8, encrypted}, {7, encrypted[:20]}} {
		sink, err := files.Create(1, forged.index, 2, raft.Configuration{}, 1, trans)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := sink.Write(forged.content); err != nil {
			t.Fatal(err)
		}
		if err := sink.Close(); err != nil {
			t.Fatal(err)
		}
		_, r, err := s.Snapshots.Open(sink.ID())
		if err == nil {
			_, err = io.ReadAll(r)
			r.Close()
		}
		if !errors.Is(err, atrest.ErrCorrupt) {
			t.Errorf("case %d: %v", i, err)
		}
	}
}

// A crash during segment rotation does not change the log.
func TestCrashDuringForcedRotation(t *testing.T) {
	c := testConfig(t.TempDir())
	c.DisableLogCache = true
	s, err := Open(c)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Logs.StoreLogs(entries(1, 20, 100)); err != nil {
		t.Fatal(err)
	}
	if upTo, err := s.encrypted.rotate(); err != nil || upTo != 20 {
		t.Fatal(upTo, err)
	}
	if err := s.Logs.StoreLogs(entries(21, 1, 100)); err != nil {
		t.Fatal(err)
	}
	if err := s.encrypted.LogStore.StoreLogs([]*raft.Log{{Index: 22, Type: separator}}); err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	if s, err = Open(c); err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if err := checkRange(s.Logs, 1, 21); err != nil {
		t.Fatal(err)
	}
	if err := s.Logs.StoreLogs(entries(22, 3, 100)); err != nil {
		t.Fatal(err)
	}
	if err := checkRange(s.Logs, 1, 24); err != nil {
		t.Fatal(err)
	}
}

func BenchmarkStoreLogs(b *testing.B) {
	for _, keyed := range []bool{false, true} {
		b.Run(fmt.Sprint("encrypted=", keyed), func(b *testing.B) {
			c := testConfig(b.TempDir())
			c.SegmentSize = 64 << 20
			if keyed {
				c.AtRest = newKeyring(b)
			}
			s, err := Open(c)
			if err != nil {
				b.Fatal(err)
			}
			defer s.Close()
			for i := 0; b.Loop(); i++ {
				if err := s.Logs.StoreLogs(entries(1+64*i, 64, 256)); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
