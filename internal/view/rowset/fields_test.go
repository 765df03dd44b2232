package rowset

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/tinylib/msgp/msgp"
)

type object = map[string]any

func encode(t *testing.T, v any) []byte {
	t.Helper()
	b, err := msgp.AppendIntf(nil, v)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// patched applies the diff from old to value to base, which is the receiver's idea of old.
func patched(t *testing.T, old, value, base any) any {
	t.Helper()
	diff := diffFields(encode(t, old), encode(t, value), 0)
	if diff == nil {
		return base
	}
	b, err := applyFields(nil, encode(t, base), diff, 0)
	if err != nil {
		t.Fatal(err)
	}
	got, rest, err := msgp.ReadIntfBytes(b)
	if err != nil || len(rest) > 0 {
		t.Fatalf("%d trailing bytes, error %v", len(rest), err)
	}
	return got
}

// mutate returns a copy of v with a random part replaced, added or removed.
func mutate(random *rand.Rand, v any) any {
	switch v := v.(type) {
	case object:
		key, next := fmt.Sprint(random.IntN(4)), maps.Clone(v)
		if next[key] = mutate(random, v[key]); random.IntN(10) == 0 {
			delete(next, key)
		}
		return next
	case []any:
		if next, i := slices.Clone(v), random.IntN(len(v)+1); i < len(v) {
			next[i] = mutate(random, v[i])
			return next
		} else if random.IntN(4) > 0 {
			return append(next, "new")
		}
	}
	return []any{nil, "text", []byte("bytes"), -random.Int64N(500), object{}, object{}, []any{}, []any{object{}}}[random.IntN(8)]
}

func TestFieldDiffReproducesTheValue(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var old any = object{}
	for step := range 2000 {
		value := old
		for range random.IntN(3) {
			value = mutate(random, value)
		}
		if got := patched(t, old, value, old); !reflect.DeepEqual(got, value) {
			t.Fatalf("step %d:\n got %v\nwant %v", step, got, value)
		}
		if old = value; step%100 == 99 {
			old = object{}
		}
	}
}

func TestFieldDiffOfDeepValue(t *testing.T) {
	var old, value any = "old", "new"
	for range 3 * maxFieldDepth {
		old, value = object{"a": old}, object{"a": value}
	}
	if got := patched(t, old, value, old); !reflect.DeepEqual(got, value) {
		t.Errorf("got %v", got)
	}
}

func TestFieldDiffBetweenReleases(t *testing.T) {
	old, value := object{"Status": "passing", "New": object{"A": "1", "B": "1"}}, object{"Status": "critical", "New": object{"A": "2", "B": "1"}}
	got := patched(t, old, value, object{"Status": "passing", "Own": ""}).(object)
	if got["Status"] != "critical" || got["Own"] != "" {
		t.Errorf("got %v", got)
	}
}

func TestInvalidFieldDiff(t *testing.T) {
	array := encode(t, []any{"a"})
	for name, diff := range map[string][]byte{
		"index out of range": msgp.AppendBytes(msgp.AppendUint32(msgp.AppendMapHeader(nil, 1), 1), []byte{0}),
		"not a diff":         msgp.AppendString(nil, "a"),
		"truncated":          msgp.AppendMapHeader(nil, 1<<30),
		"too deep":           append(bytes.Repeat([]byte{0x81, 0}, 2*maxFieldDepth), 0x80),
	} {
		if _, err := applyFields(nil, array, diff, 0); err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}
