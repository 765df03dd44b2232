package raftstore

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"testing"

	"lictor/internal/acl"
	"lictor/internal/state"
	"lictor/kv"
)

// A countingWriter counts the bytes written to it.
type countingWriter struct{ n int64 }

func (c *countingWriter) Write(p []byte) (int, error) {
	c.n += int64(len(p))
	return len(p), nil
}

// openWithManyKeys starts a server with 100,000 keys.
func openWithManyKeys(b *testing.B) *Node {
	a := open(b, nil)
	b.Cleanup(func() { a.Stop() })
	value := strings.Repeat("v", 100)
	done := make(chan error)
	const keys, writers = 100_000, 100
	for w := range writers {
		go func() {
			var err error
			for i := w; i < keys && err == nil; i += writers {
				_, err = a.Apply(context.Background(), &kv.Put{Key: fmt.Sprintf("key/%06d", i), Value: []byte(value)})
			}
			done <- err
		}()
	}
	for range writers {
		if err := <-done; err != nil {
			b.Fatal(err)
		}
	}
	return a
}

// BenchmarkSave saves a snapshot of 100,000 keys. A write before each save forces a new snapshot.
func BenchmarkSave(b *testing.B) {
	a := openWithManyKeys(b)
	s := &Service{Node: a}
	var size countingWriter
	for b.Loop() {
		put(b, a, "turn", "x")
		if err := s.Save(context.Background(), acl.AllowAll(), state.ReadOptions{}, &size, func(uint64, state.ReadMeta) {}); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(size.n)/float64(b.N), "B/archive")
}

// BenchmarkRestore restores a snapshot of 100,000 keys, from the first byte until the state is readable.
func BenchmarkRestore(b *testing.B) {
	a := openWithManyKeys(b)
	s := &Service{Node: a}
	var archive bytes.Buffer
	if err := s.Save(context.Background(), acl.AllowAll(), state.ReadOptions{}, &archive, func(uint64, state.ReadMeta) {}); err != nil {
		b.Fatal(err)
	}
	for b.Loop() {
		if _, err := s.Restore(context.Background(), acl.AllowAll(), bytes.NewReader(archive.Bytes())); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(archive.Len()), "B/archive")
}
