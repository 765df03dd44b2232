package state_test

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"iter"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"lictor/internal/state"
)

// petTable is what Table and PackedTable have in common.
type petTable interface {
	state.AnyTable
	Get(tx *state.Tx, key string) *pet
	Prefix(tx *state.Tx, index, prefix string) iter.Seq[*pet]
	From(tx *state.Tx, key string) iter.Seq[*pet]
	Insert(tx *state.Tx, row *pet)
	Delete(tx *state.Tx, row *pet)
}

func newPetsByName() *state.Table[pet] {
	return state.NewTable("pets", func(p *pet) string { return p.Name },
		state.Index[pet]{Name: "kind", Keys: func(p *pet) []string { return []string{state.Key(p.Kind)} }})
}

// newPackedPets gives pets of kind "0" no payload, so that some buckets have none.
func newPackedPets() *state.PackedTable[pet] {
	return state.Packed(newPetsByName(), state.Packing[pet]{
		Pack: func(fields []byte, p *pet) (_, payload []byte) {
			if p.Kind != "0" {
				payload = []byte(p.Kind)
			}
			return binary.AppendUvarint(fields, uint64(p.Age)), payload
		},
		Unpack: func(p *pet, key string, fields, payload []byte) {
			age, _ := binary.Uvarint(fields)
			*p = pet{Name: key, Age: int(age), Kind: cmp.Or(string(payload), "0")}
		},
	})
}

func open(t *testing.T, table petTable) *state.DB {
	t.Helper()
	db, err := state.Open(table)
	if err != nil {
		t.Fatal(err)
	}
	return db
}

// randomName returns names that are often prefixes of each other. Some are long enough to burst a bucket by its size.
func randomName(random *rand.Rand) string {
	var name strings.Builder
	for range 1 + random.IntN(6) {
		name.WriteString([]string{"a", "b", "\x00", "\xff", "abb", strings.Repeat("c", 1500)}[random.IntN(51)/10])
	}
	return name.String()
}

type petQuery func(petTable, *state.Tx) []*pet

func randomQuery(random *rand.Rand) (q petQuery, watched bool) {
	name, kind := randomName(random), fmt.Sprint(random.IntN(20))
	prefix := name[:random.IntN(len(name)+1)]
	switch random.IntN(7) {
	case 0:
		return func(t petTable, tx *state.Tx) []*pet { return slices.Collect(t.From(tx, prefix)) }, false
	case 1:
		return func(t petTable, tx *state.Tx) []*pet { return slices.Collect(t.Prefix(tx, "kind", state.Key(kind))) }, true
	case 2, 3:
		return func(t petTable, tx *state.Tx) []*pet { return slices.Collect(t.Prefix(tx, "id", prefix)) }, true
	}
	return func(t petTable, tx *state.Tx) []*pet { return []*pet{t.Get(tx, name)} }, true
}

func TestPackedTableCount(t *testing.T) {
	random, pets := rand.New(rand.NewPCG(1, 2)), newPackedPets()
	tx := open(t, pets).Write(1)
	defer tx.Abort()
	for range 500 {
		name := randomName(random)
		prefix := name[:random.IntN(len(name)+1)]
		want := len(slices.Collect(pets.Prefix(tx, "id", prefix)))
		if got := pets.Count(tx, prefix); got != want {
			t.Fatalf("%d rows with prefix %.40q, want %d", got, prefix, want)
		}
		pets.Insert(tx, &pet{Name: randomName(random), Kind: "0"})
	}
	if allocs := testing.AllocsPerRun(10, func() { pets.Count(tx, "") }); allocs > 2 {
		t.Errorf("counting all rows takes %v allocations, want at most 2", allocs)
	}
}

func TestPackedTableScan(t *testing.T) {
	random, pets := rand.New(rand.NewPCG(1, 3)), newPackedPets()
	db := open(t, pets)
	for step := range uint64(200) {
		name := randomName(random)
		prefix := name[:random.IntN(len(name)+1)]
		tx := db.Read()
		var got []*pet
		for p := range pets.Scan(tx, prefix) {
			got = append(got, new(*p))
		}
		if want := slices.Collect(pets.Prefix(tx.Unwatched(), "id", prefix)); !reflect.DeepEqual(got, want) {
			t.Fatalf("the %d rows with prefix %.40q differ from the %d of Prefix", len(got), prefix, len(want))
		}
		write := db.Write(step + 1)
		pets.Insert(write, &pet{Name: name, Kind: fmt.Sprint(step % 3), Age: int(step)})
		write.Commit()
		if !tx.Watch().Fired() {
			t.Fatalf("a write under %.40q did not fire the watch", prefix)
		}
	}
}

// The reference is a plain Table. Earlier reads must keep their results, and must be told when those are outdated.
func TestPackedTableMatchesTable(t *testing.T) {
	type read struct {
		query  petQuery
		tx     *state.Tx
		result []*pet
	}
	for seed := range uint64(4) {
		random := rand.New(rand.NewPCG(seed, 2))
		plain, packed := newPetsByName(), newPackedPets()
		plainDB, packedDB := open(t, plain), open(t, packed)
		var reads []read
		for step := range uint64(200) {
			a, b := plainDB.Write(step+1), packedDB.Write(step+1)
			for range random.IntN(12) {
				p := &pet{Name: randomName(random), Kind: fmt.Sprint(max(0, random.IntN(20)-6*int(seed))), Age: random.IntN(1000)}
				if random.IntN(4) > 0 {
					plain.Insert(a, p)
					packed.Insert(b, p)
					continue
				}
				plain.Delete(a, p)
				packed.Delete(b, p)
			}
			if step%40 == 39 {
				prefix := randomName(random)[:1]
				for p := range packed.Prefix(b, "id", prefix) {
					plain.Delete(a, p)
					packed.Delete(b, p)
				}
			}
			if step%10 == 4 {
				prefix, odd := randomName(random), func(p *pet) bool { return p.Age%2 == 1 }
				prefix = prefix[:random.IntN(min(len(prefix), 3)+1)]
				for p := range plain.Prefix(a, "id", prefix) {
					if odd(p) {
						plain.Delete(a, p)
					}
				}
				packed.DeleteFunc(b, prefix, odd)
			}
			a.Commit()
			b.Commit()
			for range 6 {
				query, watched := randomQuery(random)
				tx := packedDB.Read()
				got := query(packed, tx)
				if !reflect.DeepEqual(got, query(plain, plainDB.Read())) {
					t.Fatalf("seed %d, step %d: the tables differ", seed, step)
				}
				if watched {
					reads = append(reads, read{query, tx, got})
				}
			}
			reads = slices.DeleteFunc(reads, func(r read) bool {
				if !r.tx.Watch().Fired() && !reflect.DeepEqual(r.result, r.query(plain, plainDB.Read())) {
					t.Fatalf("seed %d, step %d: a result changed, but its watch did not fire", seed, step)
				}
				if r.tx.Watch().Fired() && !reflect.DeepEqual(r.result, r.query(packed, r.tx.Unwatched())) {
					t.Fatalf("seed %d, step %d: a write changed an earlier state", seed, step)
				}
				return r.tx.Watch().Fired()
			})
		}
		want, restored := snapshotOf(t, plainDB), open(t, packed)
		if err := restored.Restore(bytes.NewReader(want)); err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(snapshotOf(t, packedDB), want) || !bytes.Equal(snapshotOf(t, restored), want) {
			t.Errorf("seed %d: the snapshots differ", seed)
		}
	}
}

func snapshotOf(t *testing.T, db *state.DB) []byte {
	t.Helper()
	var b bytes.Buffer
	if _, err := db.Snapshot().WriteTo(&b); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// A busy key must not make a server scan a large prefix next to it again and again.
func TestWatchOnLargePrefixIgnoresNeighbours(t *testing.T) {
	pets := newPackedPets()
	db := open(t, pets)
	insert := func(names ...string) {
		tx := db.Write(1)
		for _, name := range names {
			pets.Insert(tx, &pet{Name: name})
		}
		tx.Commit()
	}
	insert("config", "counter")
	for i := range 40 {
		insert(fmt.Sprint("config/", i))
	}
	tx := db.Read()
	pets.Prefix(tx, "id", "config/")
	if insert("config", "counter", "config0", "config."); tx.Watch().Fired() {
		t.Error("a key outside the prefix fired its watch")
	}
}
