package local

import (
	"encoding/base64"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"lictor/catalog"
	"lictor/internal/foundation/atrest"
)

func (d *diskFixture) registerTTL(ttl time.Duration) {
	def := withCheck("web", 1, "c")
	def.Check.TTL = catalog.Duration(ttl)
	d.register(def)
}

// wantSave sends a heartbeat a second later, and checks what it saves and whether it keeps the file.
func (d *diskFixture) wantSave(status, output string, inPlace bool) {
	d.t.Helper()
	time.Sleep(time.Second)
	path := d.persister.disk.statePath("c")
	before, _ := os.Stat(path)
	d.must(d.UpdateCheck(d.t.Context(), "c", status, output))
	after, _ := os.Stat(path)
	if os.SameFile(before, after) != inPlace {
		d.t.Errorf("%s %.10q: in place is %t, want %t", status, output, !inPlace, inPlace)
	}
	saved, err := load[stateFile](d.AtRest, path)
	d.must(err)
	expires := time.Now().Add(time.Duration(d.definition("c").TTL)).Round(time.Second).Unix()
	if want := (stateFile{CheckID: "c", Status: status, Output: output, Expires: expires}); *saved != want {
		d.t.Errorf("saved %+v, want %+v", *saved, want)
	}
}

func TestOnlyARepeatedPassIsSavedInPlace(t *testing.T) {
	onDisk(t, func(_ *testing.T, d *diskFixture) {
		for _, c := range []struct {
			ttl            time.Duration
			status, output string
			inPlace        bool
		}{
			{maxRefreshTTL, catalog.Passing, "a", true},
			{maxRefreshTTL, catalog.Passing, "b", true},
			{maxRefreshTTL, catalog.Warning, "b", false}, // of the same size
			{maxRefreshTTL, catalog.Passing, "b", true},
			{maxRefreshTTL + time.Second, catalog.Passing, "b", false},
			{maxRefreshTTL, catalog.Critical, "b", false},
			{maxRefreshTTL, catalog.Passing, strings.Repeat("b", maxRefreshSize), false},
		} {
			d.registerTTL(c.ttl)
			d.wantSave(c.status, c.output, false)
			d.wantSave(c.status, c.output, c.inPlace)
			d.wantAfterCrash("c", c.status)
		}
	})
}

func TestHeartbeatReplacesAFileThatMayDiffer(t *testing.T) {
	onDisk(t, func(t *testing.T, d *diskFixture) {
		path := d.persister.disk.statePath("c")
		rotate := func(letter string) {
			file := filepath.Join(t.TempDir(), "keys")
			d.must(os.WriteFile(file, []byte(base64.StdEncoding.EncodeToString([]byte(strings.Repeat(letter, 32)))), 0o600))
			keys, err := atrest.Load(file, false)
			d.must(err)
			d.AtRest.SetKeys(keys)
		}
		for _, event := range []func(){
			func() { d.registerTTL(maxRefreshTTL) },
			func() { d.must(os.Remove(path)) },
			func() { d.must(os.WriteFile(path, make([]byte, 200), 0o600)) },
			func() { rotate("a") },
			func() { rotate("b") },
			func() { // a failed save
				d.must(os.Rename(filepath.Dir(path), filepath.Dir(path)+"-moved"))
				d.must(os.WriteFile(filepath.Dir(path), nil, 0o600))
				d.must(d.UpdateCheck(t.Context(), "c", catalog.Passing, ""))
				d.must(os.Remove(filepath.Dir(path)))
				d.must(os.Rename(filepath.Dir(path)+"-moved", filepath.Dir(path)))
			},
		} {
			event()
			d.wantSave(catalog.Passing, "", false)
			d.wantSave(catalog.Passing, "", true)
		}
		d.must(d.DeregisterCheck(t.Context(), "c"))
		if n := len(d.persister.passingTTLs); n != 0 {
			t.Errorf("%d saves are remembered after the deregistration", n)
		}
	})
}
