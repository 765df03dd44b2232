package rowset_test

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/s2"

	"lictor/internal/view/rowset"
	"lictor/kv"
)

var empty = rowset.Empty(&rowset.Format{New: func() rowset.Value { return new(kv.Entry) }})

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func put(e *kv.Entry) rowset.Edit {
	return rowset.Edit{Range: rowset.Exact(e.Key), Rows: []*rowset.Row{{Key: e.Key, Value: e}}}
}

func filled(n int) *rowset.Set {
	edits := make([]rowset.Edit, n)
	for i := range edits {
		edits[i] = put(&kv.Entry{Key: fmt.Sprintf("%06d", i), Value: make([]byte, 200)})
	}
	return empty.Update(edits...)
}

// body returns the JSON of a set. It reads only the first gzip member, as some clients do.
func body(t testing.TB, s *rowset.Set, acceptGzip bool) string {
	t.Helper()
	var out bytes.Buffer
	var last rowset.Part
	if err := s.WriteJSON(acceptGzip, func(p rowset.Part) error { last = p; out.Write(p.Data); return nil }); err != nil || !last.Last {
		t.Fatalf("last part: %v, error: %v", last.Last, err)
	}
	if !last.Gzip {
		return out.String()
	}
	z := must(gzip.NewReader(&out))
	z.Multistream(false)
	return string(must(io.ReadAll(z)))
}

func TestSetMatchesModel(t *testing.T) {
	for seed := range uint64(3) {
		random := rand.New(rand.NewPCG(seed, 1))
		model := map[string]*kv.Entry{}
		set, follower, resyncing := empty, empty, empty
		visible := rowset.Selection{Rows: empty}
		allow := func(v rowset.Value) bool { return seed == 0 || v.(*kv.Entry).Flags%(40/seed/seed) != 0 }
		for step := range 40 {
			for range random.IntN(25) {
				e := &kv.Entry{Key: fmt.Sprint(random.IntN(500), "<"), Flags: random.Uint64(), Value: make([]byte, 1+random.IntN(3000))}
				edit := put(e)
				model[e.Key] = e
				switch random.IntN(12) {
				case 0:
					prefix := e.Key[:1+random.IntN(len(e.Key))]
					edit = rowset.Edit{Range: rowset.Prefix(prefix)}
					maps.DeleteFunc(model, func(k string, _ *kv.Entry) bool { return strings.HasPrefix(k, prefix) })
				case 1:
					edit.Rows[0].Excluded = rowset.ErrNoMatch
					delete(model, e.Key)
				}
				set = set.Update(edit)
			}
			rows := []*kv.Entry{}
			for _, k := range slices.Sorted(maps.Keys(model)) {
				if allow(model[k]) {
					rows = append(rows, model[k])
				}
			}
			before := visible.Rows
			visible = must(visible.Next(nil, set, allow))
			follower = must(follower.Apply(must(visible.Rows.PatchFrom(before))))
			sets := map[string]*rowset.Set{"selection": visible.Rows, "delta": follower}
			if step%3 == 0 {
				resyncing = must(resyncing.Apply(must(visible.Rows.PatchFor(must(resyncing.Summary())))))
				sets["resync"], sets["snapshot"] = resyncing, must(empty.Apply(must(visible.Rows.Snapshot(nil))))
			}
			want := string(must(json.Marshal(rows)))
			for name, s := range sets {
				if body(t, s, random.IntN(2) == 0) != want || s.Len() != len(rows) || !s.Equal(visible.Rows) {
					t.Fatalf("seed %d, step %d: %s differs from the model", seed, step, name)
				}
			}
		}
	}
}

func TestChangeCostsOneChunk(t *testing.T) {
	old, checked := filled(10000), 0
	allow := func(rowset.Value) bool { checked++; return true }
	visible := must(rowset.Selection{}.Next(nil, old, allow))
	change := put(&kv.Entry{Key: "005000"})
	set := old.Update(change)
	if checked = 0; must(visible.Next(nil, set, allow)).Rows != set || checked != 1 {
		t.Errorf("checked %d rows, or did not share the set", checked)
	}
	if set.Update(put(&kv.Entry{Key: "005000"})) != set {
		t.Error("an equal row made a new version")
	}
	full := rowset.PatchSize(must(set.Snapshot(nil)))
	delta, resync := rowset.PatchSize(must(set.PatchFrom(old))), rowset.PatchSize(must(set.PatchFor(must(old.Summary()))))
	if delta > 200 || resync > full/20 {
		t.Errorf("delta: %d bytes, resync: %d, full: %d", delta, resync, full)
	}
}

func TestLargeBodyIsStreamed(t *testing.T) {
	parts := 0
	err := filled(10000).WriteJSON(false, func(p rowset.Part) error {
		if parts++; len(p.Data) > 512<<10 {
			t.Errorf("part of %d bytes", len(p.Data))
		}
		return nil
	})
	if err != nil || parts < 5 {
		t.Errorf("%d parts, error %v", parts, err)
	}
}

func TestInvalidSummary(t *testing.T) {
	for _, m := range []rowset.Summary{{}, {Bounds: []string{"b", "a"}, Digests: make([]uint64, 3)}, {Bounds: []string{""}, Digests: make([]uint64, 2)}} {
		if _, err := filled(1).PatchFor(&m); err == nil {
			t.Errorf("accepted %v", m)
		}
	}
}

func FuzzPatch(f *testing.F) {
	f.Add(must(s2.Decode(nil, must(filled(2).Snapshot(nil))[0])))
	f.Add(must(s2.Decode(nil, must(filled(1).PatchFrom(filled(3)))[0])))
	f.Add([]byte("\xa1b\xa1c\xa1a\xc4\x01\x80"))
	f.Fuzz(func(t *testing.T, records []byte) {
		set, err := filled(3).Apply(rowset.Patch{s2.EncodeSnappy(nil, records)})
		if err != nil {
			return
		}
		rows := slices.Collect(set.All())
		for i := 1; i < len(rows); i++ {
			if rows[i-1].Key >= rows[i].Key {
				t.Fatalf("%q precedes %q", rows[i-1].Key, rows[i].Key)
			}
		}
	})
}

func BenchmarkChangeAndCompress(b *testing.B) {
	set := filled(10000)
	for i := 0; b.Loop(); i++ {
		set = set.Update(put(&kv.Entry{Key: fmt.Sprintf("%06d", i*37%10000), Flags: uint64(i), Value: make([]byte, 200)}))
		if err := set.WriteJSON(true, func(rowset.Part) error { return nil }); err != nil {
			b.Fatal(err)
		}
	}
}

func TestSupersededSetDropsItsSnapshot(t *testing.T) {
	old := filled(5000)
	bare := old.Footprint()
	must(old.Snapshot(nil))
	old.Update(put(&kv.Entry{Key: "new"}))
	if got := old.Footprint(); got != bare {
		t.Errorf("the old version takes %d bytes, want %d", got, bare)
	}
}

func TestRepeatedBodiesAreEqual(t *testing.T) {
	for _, rows := range []int{0, 300, 2000} {
		set := filled(rows)
		want := body(t, set, true)
		for _, acceptGzip := range []bool{false, false, true} {
			if body(t, set, acceptGzip) != want {
				t.Errorf("%d rows, gzip %v: the body changed", rows, acceptGzip)
			}
		}
	}
}

func TestFieldDiffSendsOnlyChangedFields(t *testing.T) {
	value := make([]byte, 1000)
	_, _ = rand.NewChaCha8([32]byte{}).Read(value)
	old := empty.Update(put(&kv.Entry{Key: "a", Value: value}))
	set := old.Update(put(&kv.Entry{Key: "a", Value: value, Flags: 1}))
	patch := must(set.PatchFrom(old))
	if size := rowset.PatchSize(patch); size >= 30 || !must(old.Apply(patch)).Equal(set) {
		t.Errorf("%d bytes, or a wrong result", size)
	}
	if _, err := empty.Apply(must(set.PatchFrom(old))); err == nil {
		t.Error("applied a field diff to a missing row")
	}
}

func TestPatchesAndRowsDoNotShareBuffers(t *testing.T) {
	var sent, received []*rowset.Set
	for _, text := range []string{"aaaa", "bbbb", "cccc"} {
		set := empty.Update(put(&kv.Entry{Key: text, Value: []byte(text)}))
		sent, received = append(sent, set), append(received, must(empty.Apply(must(set.Snapshot(nil)))))
	}
	for i, set := range sent {
		if !set.Equal(received[i]) || !set.Equal(must(empty.Apply(must(set.Snapshot(nil))))) {
			t.Errorf("a later patch changed the rows or the snapshot of set %d", i)
		}
	}
}

// BenchmarkTransfer measures sending and receiving a new result of 20 KB.
func BenchmarkTransfer(b *testing.B) {
	var edits []rowset.Edit
	b.ReportAllocs()
	value := make([]byte, 2000)
	for b.Loop() {
		edits = edits[:0]
		for i := range 10 {
			edits = append(edits, put(&kv.Entry{Key: fmt.Sprint(i), Value: value}))
		}
		must(empty.Apply(must(empty.Update(edits...).Snapshot(nil))))
	}
}
