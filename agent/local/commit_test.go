package local

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"lictor/catalog"
)

func withChecks(name string, port, checks int) *catalog.ServiceDefinition {
	def := &catalog.ServiceDefinition{Name: name, Port: port}
	for i := range checks {
		def.Checks = append(def.Checks, &catalog.CheckDefinition{ID: fmt.Sprint(name, i), TTL: catalog.Duration(time.Hour)})
	}
	return def
}

// fsyncsInTurn returns for how many fsyncs a change waits, one after the other.
func (d *diskFixture) fsyncsInTurn(change func() error) int {
	const fsyncTime = time.Minute // dwarfs the other waits
	d.beforeSync(func(string) error { time.Sleep(fsyncTime); return nil })
	defer d.beforeSync(nil)
	start := time.Now()
	d.must(change())
	return int(time.Since(start) / fsyncTime)
}

// failAfter lets some fsyncs succeed, and fails the later ones.
func (d *diskFixture) failAfter(good int) {
	var calls atomic.Int64
	d.beforeSync(func(string) error {
		if calls.Add(1) > int64(good) {
			return errDisk
		}
		return nil
	})
}

// atEachPowerLoss makes a change, and checks what a power loss would leave before each of its fsyncs.
func (d *diskFixture) atEachPowerLoss(change func() error, ok func(loaded []string) bool) {
	d.beforeSync(func(path string) error {
		for _, retained := range [][]string{nil, {"services"}, {"checks"}, {"services", "checks"}} {
			if got := d.afterPowerLoss(retained...); !ok(got) {
				d.t.Errorf("a power loss before the fsync of %s that retains %v leaves %v", path, retained, got)
			}
		}
		return nil
	})
	defer d.beforeSync(nil)
	d.must(change())
}

// restartAfterCrash replaces the agent with one that finds the given files, without a power loss.
func (d *diskFixture) restartAfterCrash(files map[string]map[string]string) {
	d.Stop()
	for dir, contents := range files {
		dir = filepath.Join(d.DataDir, dir)
		d.must(errors.Join(os.RemoveAll(dir), os.Mkdir(dir, 0o700)))
		for name, content := range contents {
			d.must(os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600))
		}
	}
	former := &d.persister.disk
	d.fixture = open(d.t, func(c *Config) { c.DataDir = former.dir })
	d.persister.disk.syncFile, d.persister.disk.syncDir = former.syncFile, former.syncDir
	d.Start()
}

func TestFsyncsInTurn(t *testing.T) {
	onDisk(t, func(t *testing.T, d *diskFixture) {
		for _, c := range []struct {
			name   string
			change func() error
			want   int
		}{
			{"no check", d.put(withChecks("a", 1, 0)), 2},
			{"one check", d.put(withChecks("b", 1, 1)), 3},
			{"three checks", d.put(withChecks("c", 1, 3)), 3},
			{"unchanged", d.put(withChecks("c", 1, 3)), 0},
			{"another port", d.put(withChecks("c", 2, 3)), 2},
			{"another token", func() error { return d.RegisterService(t.Context(), withChecks("c", 2, 3), "other", true) }, 3},
			{"deregistration", func() error { return d.DeregisterService(t.Context(), "c") }, 2},
		} {
			if got := d.fsyncsInTurn(c.change); got != c.want {
				t.Errorf("%s: waited for %d fsyncs, want %d", c.name, got, c.want)
			}
			d.wantConsistent()
		}
	})
}

func TestRegistrationRepeatedAfterACrashIsDurable(t *testing.T) {
	for crashAt := range int64(4) {
		onDisk(t, func(t *testing.T, d *diskFixture) {
			var calls atomic.Int64
			files := map[string]map[string]string{}
			d.beforeSync(func(string) error {
				n := calls.Add(1) - 1
				if n == crashAt {
					files["services"], files["checks"] = readFiles(filepath.Join(d.DataDir, "services")), readFiles(filepath.Join(d.DataDir, "checks"))
				}
				if n >= crashAt {
					return errDisk // nothing becomes durable after the crash
				}
				return nil
			})
			if err := d.put(withCheck("web", 1, "c"))(); err == nil {
				t.Fatal("the registration made fewer fsyncs than expected")
			}
			d.restartAfterCrash(files)
			defer d.Stop()

			d.beforeSync(nil)
			d.must(d.put(withCheck("web", 1, "c"))())
			d.wantConsistent()
			if n := d.fsyncsInTurn(d.put(withCheck("web", 1, "c"))); n != 0 {
				t.Errorf("an unchanged registration still waits for %d fsyncs", n)
			}
		})
	}
}

func TestRepeatedTakeoverAfterAFailedRollbackLosesNoCheck(t *testing.T) {
	for good := range 4 {
		onDisk(t, func(t *testing.T, d *diskFixture) {
			takeover := d.relatedChanges()["move check"]
			d.failAfter(good)
			if err := takeover(); !errors.Is(err, errDisk) {
				t.Fatalf("got %v, want the disk error", err)
			}
			d.atEachPowerLoss(takeover, func(loaded []string) bool { return slices.Contains(loaded, "c@web") || slices.Contains(loaded, "c@db") })
			d.wantConsistent()
		})
	}
}

func TestRemovedFileIsWrittenAgain(t *testing.T) {
	onDisk(t, func(t *testing.T, d *diskFixture) {
		d.register(withCheck("web", 1, "c"))
		for _, path := range []string{d.persister.disk.servicePath("web"), d.persister.disk.path("checks", "c")} {
			d.must(os.Remove(path))
			d.register(withCheck("web", 1, "c"))
			d.wantConsistent()
		}
	})
}

// Nothing has synced the files of a data directory that was just copied or restored from a backup.
func TestInheritedFilesAreWrittenAgain(t *testing.T) {
	onDisk(t, func(t *testing.T, d *diskFixture) {
		d.register(withCheck("web", 1, "c"))
		d.restartAfterCrash(nil)
		defer d.Stop()
		if n := d.fsyncsInTurn(d.put(withCheck("web", 1, "c"))); n != 3 {
			t.Errorf("waited for %d fsyncs, want 3", n)
		}
	})
}

// A cleaner of temporary files removes those that have not been written for a long time.
func TestRepeatedRegistrationRenewsOldFiles(t *testing.T) {
	onDisk(t, func(t *testing.T, d *diskFixture) {
		d.register(withChecks("web", 1, 0))
		for i, want := range []int{0, 2, 0} {
			time.Sleep(40 * time.Minute)
			if n := d.fsyncsInTurn(d.put(withChecks("web", 1, 0))); n != want {
				t.Errorf("repetition %d waited for %d fsyncs, want %d", i, n, want)
			}
		}
	})
}

func TestHungDiskBlocksLimitedThreads(t *testing.T) {
	onDisk(t, func(t *testing.T, d *diskFixture) {
		hung, release := d.hang()
		begin(d.put(withChecks("large", 1, 50)))
		if len(hung) != 1+maxBorrowedSlots {
			t.Errorf("one registration has %d fsyncs in flight", len(hung))
		}
		for i := range maxConcurrentChanges {
			begin(d.put(withChecks(fmt.Sprint("web", i, "-"), 1, 3)))
		}
		if len(hung) != maxConcurrentChanges {
			t.Errorf("%d fsyncs are in flight, want %d", len(hung), maxConcurrentChanges)
		}
		release()
		d.wantConsistent()
	})
}

func TestRepeatedRegistrationKeepsTheLastCheckOfAnID(t *testing.T) {
	onDisk(t, func(t *testing.T, d *diskFixture) {
		def := withChecks("web", 1, 2)
		def.Checks[0].ID, def.Checks[0].Notes = "c", "first"
		def.Checks[1].ID, def.Checks[1].Notes = "c", "last"
		for i := range 3 {
			d.register(def)
			saved, err := os.ReadFile(d.persister.disk.path("checks", "c"))
			d.must(err)
			if !bytes.Contains(saved, []byte("last")) {
				t.Errorf("registration %d saved %s", i+1, saved)
			}
			d.wantConsistent()
		}
		d.register(def)
		d.restartAfterCrash(nil)
		defer d.Stop()
		if got := d.CheckRow("c").Notes; got != "last" {
			t.Errorf("after a restart, the agent runs the %s check", got)
		}
	})
}
