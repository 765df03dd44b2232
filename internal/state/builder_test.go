package state_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"testing"

	"lictor/internal/state"
)

func TestBuiltSnapshotRestoresTheSameState(t *testing.T) {
	want := newFixture(t)
	tables := []state.AnyTable{want.pets}
	fill := func(tx *state.Tx) {
		for i := range 100 { // unsorted, and with repeated keys
			want.pets.Insert(tx, &pet{Name: fmt.Sprint("pet", i*7%60), Kind: "dog", Age: i})
		}
	}
	want.write(fill)
	for _, streamed := range [][]state.AnyTable{nil, tables} {
		var out bytes.Buffer
		size, err := state.Builder{Tables: tables, Streamed: streamed, Index: want.index}.Build(&out, func(tx *state.Tx) error {
			fill(tx)
			if retained := want.pets.Last(tx, "id") != nil; retained != (streamed == nil) {
				t.Errorf("%d streamed tables: rows retained = %t", len(streamed), retained)
			}
			return nil
		})
		if err != nil || size != int64(out.Len()) {
			t.Fatalf("Build = %d, %v; wrote %d bytes", size, err, out.Len())
		}
		got := newFixture(t)
		if err := got.db.Restore(&out); err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(got.snapshot(), want.snapshot()) {
			t.Errorf("%d streamed tables: the restored state differs", len(streamed))
		}
	}
}

func TestBuildReportsFailedWriteOfStreamedRow(t *testing.T) {
	pets := newPets()
	tables := []state.AnyTable{pets}
	r, w := io.Pipe()
	r.Close()
	_, err := state.Builder{Tables: tables, Streamed: tables, Index: 1}.Build(w, func(tx *state.Tx) error {
		pets.Insert(tx, &pet{Name: "larger than the buffer", Kind: string(make([]byte, 1<<20))})
		return nil
	})
	if !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("got %v, want the write error", err)
	}
}
