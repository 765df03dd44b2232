package kv_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"

	"lictor/internal/view/rowset"
	"lictor/kv"
)

// randomEntry sets fields by reflection, so that it covers a new one.
func randomEntry(t *testing.T, r *rand.Rand) *kv.Entry {
	e := new(kv.Entry)
	for field, value := range reflect.ValueOf(e).Elem().Fields() {
		if r.IntN(4) == 0 {
			continue
		}
		switch p := value.Addr().Interface().(type) {
		case *uint64:
			*p = r.Uint64() >> r.IntN(64)
		case *string:
			*p = []string{"", "app/a", "app/b", "é", "\u2028"}[r.IntN(5)] + string([]byte{byte(r.Uint32())})
		case *[]byte:
			*p = make([]byte, r.IntN(1<<r.IntN(10)))
			for i := range *p {
				(*p)[i] = byte(r.Uint32())
			}
		default:
			t.Fatalf("add Entry.%s to Entry.Transcode, and its type to this test", field.Name)
		}
	}
	return e
}

func packEntries(t testing.TB, entries []*kv.Entry) (empty *rowset.Set, patch rowset.Patch) {
	empty = rowset.Empty(&rowset.Format{New: func() rowset.Value { return new(kv.Entry) }})
	var all rowset.Edit
	for i, e := range entries {
		all.Rows = append(all.Rows, &rowset.Row{Key: fmt.Sprintf("%08d", i), Value: e})
	}
	patch, err := empty.Update(all).Snapshot(nil)
	if err != nil {
		t.Fatal(err)
	}
	return empty, patch
}

func TestTranscodeEqualsMarshalForEveryField(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	lists := [][]*kv.Entry{{{Value: []byte{}}, {}, {Value: []byte("a")}, {Value: []byte{}}, {Value: []byte("b")}, {}, {Value: []byte{}}}}
	for _, length := range append(r.Perm(30), 5000) { // the last has several blocks
		entries := make([]*kv.Entry, length)
		for i := range entries {
			entries[i] = randomEntry(t, r)
		}
		lists = append(lists, entries)
	}
	for _, entries := range lists {
		want, err := json.Marshal(entries)
		if err != nil {
			t.Fatal(err)
		}
		var got bytes.Buffer
		empty, patch := packEntries(t, entries)
		if ok, err := empty.Transcode(&got, patch); !ok || err != nil || !bytes.Equal(got.Bytes(), want) {
			t.Fatalf("%d entries: %t, %v\n got %.2000s\nwant %.2000s", len(entries), ok, err, &got, want)
		}
	}
}

// BenchmarkListJSON encodes 100 packed entries with values of 256 bytes.
func BenchmarkListJSON(b *testing.B) {
	entries, random := make([]*kv.Entry, 100), rand.NewChaCha8([32]byte{})
	for i := range entries {
		entries[i] = &kv.Entry{Key: fmt.Sprint("app/config/", i), Value: make([]byte, 256), CreateIndex: 12345, ModifyIndex: 12345}
		_, _ = random.Read(entries[i].Value) // never fails
	}
	empty, patch := packEntries(b, entries)
	var out bytes.Buffer
	b.Run("rows", func(b *testing.B) {
		for b.Loop() {
			out.Reset()
			if set, err := empty.Apply(patch); err != nil || set.EncodeJSON(&out) != nil {
				b.Fatal("failed to encode the rows", err)
			}
		}
	})
	b.Run("transcode", func(b *testing.B) {
		for b.Loop() {
			out.Reset()
			if _, err := empty.Transcode(&out, patch); err != nil {
				b.Fatal(err)
			}
		}
	})
}
