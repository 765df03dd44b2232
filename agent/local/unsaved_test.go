package local

import (
	"cmp"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"lictor/catalog"
	"lictor/internal/foundation/sys/atomicfile"
)

// wantAfterCrash checks the status that a restart would give a check. "" means that it is not registered.
func (b *fixture) wantAfterCrash(id, want string) {
	b.t.Helper()
	synctest.Wait()
	after := crash(b.t, b, nil)
	defer after.Stop()
	if got := cmp.Or(after.CheckRow(id), &catalog.Check{}).Status; got != want {
		b.t.Errorf("after a crash, %s has the status %q, want %q", id, got, want)
	}
}

func TestMaintenanceOnFullDisk(t *testing.T) {
	for _, service := range []string{"", "web"} {
		onDisk(t, func(t *testing.T, d *diskFixture) {
			id := catalog.MaintenanceCheck(service, "").CheckID
			set := func(on bool, token string) {
				d.must(d.changeMaintenance(t.Context(), &catalog.SetMaintenance{ServiceID: service, Enable: on}, token))
			}
			d.register(withCheck("web", 1, "c"))
			d.beforeSync(func(string) error { return errDisk })
			set(true, "a")
			d.wantInCatalog(catalog.Critical, id)
			d.wantAfterCrash(id, catalog.Critical)
			set(false, "b")
			d.wantAfterCrash(id, "")
			set(true, "c")
			d.beforeSync(nil)
			time.Sleep(repairInterval)
			synctest.Wait()
			d.wantConsistent()
		})
	}
}

func TestHeartbeatOnFullDisk(t *testing.T) {
	onDisk(t, func(t *testing.T, d *diskFixture) {
		blocked := d.persister.disk.statePath("c") + atomicfile.Temporary
		fill := func() { d.must(os.MkdirAll(filepath.Join(blocked, "file"), 0o700)) }
		free := func() { d.must(os.RemoveAll(blocked)); time.Sleep(repairInterval); synctest.Wait() }
		beat := func(status string) { d.must(d.UpdateCheck(t.Context(), "c", status, "")); d.wantInCatalog(status, "c") }

		d.register(withCheck("web", 1, "c"))
		fill()
		beat(catalog.Passing)
		d.must(d.DeregisterCheck(t.Context(), "c"))
		d.register(withCheck("web", 1, "c"))
		free()
		d.wantAfterCrash("c", catalog.Critical) // the retry ended with the old check

		fill()
		beat(catalog.Passing)
		free()
		d.wantAfterCrash("c", catalog.Passing)

		fill()
		for _, status := range []string{catalog.Critical, catalog.Warning} { // a longer file, then a shorter one
			beat(status)
			d.wantAfterCrash("c", status)
		}
	})
}
