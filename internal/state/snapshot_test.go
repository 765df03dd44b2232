package state_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"strings"
	"testing"

	"github.com/tinylib/msgp/msgp"

	"lictor/internal/state"
)

func populated(t *testing.T) *fixture {
	z := newFixture(t)
	for i := range 50 {
		z.insert(&pet{Name: fmt.Sprint("pet", i), Chip: fmt.Sprint(i % 40), Kind: "dog", Age: i, Friends: []string{fmt.Sprint("pet", i/2)}})
	}
	z.write(func(tx *state.Tx) { tx.Touch("dogs"); z.pets.Delete(tx, &pet{Name: "pet7"}) })
	return z
}

func TestSnapshotRoundTrip(t *testing.T) {
	z := populated(t)
	before := z.snapshot()
	taken := z.db.Snapshot()
	z.insert(&pet{Name: "late"})
	var later bytes.Buffer
	if _, err := taken.WriteTo(&later); err != nil || !bytes.Equal(later.Bytes(), before) {
		t.Errorf("the snapshot changed after it was taken: %v", err)
	}
	other := newFixture(t)
	if !other.db.IsEmpty() {
		t.Error("a new DB is not empty")
	}
	other.insert(&pet{Name: "gone"})
	if other.db.IsEmpty() {
		t.Error("the DB is empty after a write")
	}
	if err := other.db.Restore(bytes.NewReader(before)); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(other.snapshot(), before) {
		t.Error("the restored state differs")
	}
	tx := other.db.Read()
	if other.pets.Get(tx, state.Key("gone")) != nil || tx.Changed("dogs") != 51 || other.pets.First(tx, "chip", "9") == nil ||
		names(other.pets.Each(tx, "friend", state.Key("pet9"))) != "pet18 pet19" {
		t.Error("rows or indexes are not those of the snapshot")
	}
	if err := state.Verify(bytes.NewReader(before), newPets()); err != nil {
		t.Error(err)
	}
	empty := newFixture(t)
	if err := other.db.Restore(bytes.NewReader(empty.snapshot())); err != nil || names(other.pets.All(other.db.Read())) != "" {
		t.Errorf("an empty snapshot: %v", err)
	}
}

// A stamped snapshot keeps the destination's row of a preserved table, even if the destination has none.
func TestStampPreservesClusterRows(t *testing.T) {
	own := state.NewTable("own", func(*pet) string { return state.Key("own") })
	open := func(name string) *state.DB {
		db, err := state.Open(newPets(), own)
		if err != nil {
			t.Fatal(err)
		}
		if name != "" {
			tx := db.Write(1)
			own.Insert(tx, &pet{Name: name})
			tx.Commit()
		}
		return db
	}
	for _, c := range []struct{ from, to string }{{"a", "b"}, {"", "b"}, {"a", ""}} {
		file, err := os.Create(filepath.Join(t.TempDir(), "state"))
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close()
		to := open(c.to)
		if _, err := open(c.from).Snapshot().WriteTo(file); err != nil {
			t.Fatal(err)
		}
		if size, err := state.Stamp(file, 9, to.Read(), own); err != nil || size == 0 {
			t.Fatal(size, err)
		}
		if _, err := file.Seek(0, io.SeekStart); err != nil {
			t.Fatal(err)
		}
		if err := to.Restore(file); err != nil {
			t.Fatal(err)
		}
		if got := own.Get(to.Read(), state.Key("own")); got.Name != c.to || to.Read().Floor() != 9 {
			t.Errorf("%+v: %+v at %d", c, got, to.Read().Floor())
		}
	}
}

// A corrupt snapshot is rejected and leaves the state unchanged.
func TestCorruptSnapshots(t *testing.T) {
	valid := populated(t).snapshot()
	z := newFixture(t)
	z.insert(&pet{Name: "rex"})
	before, watched := z.snapshot(), z.db.Read()
	z.pets.All(watched)
	expectRejected := func(name string, corrupt []byte) {
		t.Helper()
		err := z.db.Restore(bytes.NewReader(corrupt))
		if !errors.Is(err, state.ErrCorrupt) {
			t.Errorf("%s: %v", name, err)
		}
		if err := state.Verify(bytes.NewReader(corrupt), newPets()); !errors.Is(err, state.ErrCorrupt) {
			t.Errorf("%s: Verify = %v", name, err)
		}
		if watched.Watch().Fired() || !bytes.Equal(z.snapshot(), before) {
			t.Fatalf("%s: the failed restore changed the state", name)
		}
	}
	for cut := 0; cut < len(valid); cut += 1 + cut/20 {
		expectRejected(fmt.Sprintf("%d of %d bytes", cut, len(valid)), valid[:cut])
	}
	head := msgp.AppendUint(msgp.AppendString(nil, "lictor-state"), 1)
	expectRejected("another program's file", msgp.AppendUint(msgp.AppendString(nil, "other-state"), 1))
	expectRejected("a later version", msgp.AppendString(msgp.AppendUint(msgp.AppendString(nil, "lictor-state"), 2), ""))
	expectRejected("an unknown table", msgp.AppendString(msgp.AppendMapHeader(msgp.AppendString(bytes.Clone(head), "cars"), 0), ""))
	expectRejected("a row of another shape", msgp.AppendString(msgp.AppendInt(msgp.AppendString(bytes.Clone(head), "pets"), 1), ""))
	var start, after runtime.MemStats
	runtime.ReadMemStats(&start)
	for _, kind := range []byte{0xdb, 0xc6, 0xdd, 0xdf} { // a string, bytes, a list, a map
		expectRejected("a row of four gigabytes", append(msgp.AppendString(bytes.Clone(head), "pets"), kind, 0xff, 0xff, 0xff, 0xff))
	}
	expectRejected("a name of four gigabytes", append(bytes.Clone(head), 0xdb, 0xff, 0xff, 0xff, 0xff))
	if runtime.ReadMemStats(&after); after.TotalAlloc-start.TotalAlloc > 64<<20 {
		t.Errorf("corrupt lengths allocated %d MiB", (after.TotalAlloc-start.TotalAlloc)>>20)
	}
}

func TestSnapshotReturnsWriteError(t *testing.T) {
	z := populated(t)
	r, w := io.Pipe()
	r.CloseWithError(errors.New("the disk is full"))
	if _, err := z.db.Snapshot().WriteTo(w); err == nil || !strings.Contains(err.Error(), "the disk is full") {
		t.Errorf("got %v", err)
	}
}

func FuzzRestore(f *testing.F) {
	db, err := state.Open(newPets())
	if err != nil {
		f.Fatal(err)
	}
	tx := db.Write(1)
	newPets().Insert(tx, &pet{Name: "rex", Chip: "7", Friends: []string{"tom"}})
	tx.Commit()
	var whole bytes.Buffer
	if _, err := db.Snapshot().WriteTo(&whole); err != nil {
		f.Fatal(err)
	}
	f.Add(whole.Bytes())
	f.Add(whole.Bytes()[:whole.Len()-1])
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, snapshot []byte) {
		z := newFixture(t)
		restored := z.db.Restore(bytes.NewReader(snapshot))
		if verified := state.Verify(bytes.NewReader(snapshot), newPets()); restored == nil && verified != nil {
			t.Errorf("restored, but not verified: %v", verified)
		}
		if restored == nil {
			z.snapshot()
		}
	})
}

func TestVerifyRowsPassesEachRowAsItWasStored(t *testing.T) {
	z := populated(t)
	tx, visited := z.db.Read(), 0
	err := state.VerifyRows(bytes.NewReader(z.snapshot()), func(row state.Row) {
		got, isPet := row.(*pet)
		if !isPet {
			return
		}
		visited++
		if want := z.pets.Get(tx, state.Key(got.Name)); !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}, z.pets)
	if err != nil || visited != 49 {
		t.Errorf("visited %d of 49 rows: %v", visited, err)
	}
}
