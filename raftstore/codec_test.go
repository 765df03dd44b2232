package raftstore

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"lictor/kv"
)

func TestValueSharesOnlyALogEntryThatItFills(t *testing.T) {
	codec := NewCodec(NewSchema(nil).Commands)
	for name, c := range map[string]struct {
		key, value, spare int
		shared            bool
	}{
		"large value":  {key: 10, value: 2000, shared: true},
		"small value":  {key: 10, value: 100},
		"long key":     {key: 500, value: 2000},
		"large buffer": {key: 10, value: 2000, spare: 500},
	} {
		want := bytes.Repeat([]byte("v"), c.value)
		entry, err := codec.Encode(&kv.Put{Key: strings.Repeat("k", c.key), Value: want})
		if err != nil {
			t.Fatal(err)
		}
		entry = slices.Grow(entry, c.spare)
		_, cmd, err := codec.Decode(entry)
		if err != nil {
			t.Fatal(err)
		}
		got := cmd.(*kv.Put).Value
		if !bytes.Equal(got, want) || cap(got) != len(got) {
			t.Fatalf("%s: decoded %q with capacity %d", name, got, cap(got))
		}
		clear(entry)
		if shared := got[0] == 0; shared != c.shared {
			t.Errorf("%s: shared = %t, want %t", name, shared, c.shared)
		}
	}
}
