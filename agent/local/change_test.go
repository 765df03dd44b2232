package local

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"lictor/catalog"
	"lictor/internal/foundation/atrest"
)

var errDisk = errors.New("disk error")

// A diskFixture replaces fsync with a model that records what a power loss would leave.
type diskFixture struct {
	*fixture
	modelMu sync.Mutex                   // guards the fields below
	before  func(path string) error      // runs before each fsync
	synced  map[string]bool              // file contents
	durable map[string]map[string]string // by directory and file name
}

func onDisk(t *testing.T, test func(*testing.T, *diskFixture)) {
	dir := t.TempDir()
	running(t, func(c *Config) { c.DataDir, c.AtRest = dir, &atrest.Keyring{} }, func(b *fixture) {
		d := &diskFixture{fixture: b, synced: map[string]bool{}, durable: map[string]map[string]string{}}
		b.persister.disk.syncFile = func(f *os.File) error {
			content, err := os.ReadFile(f.Name())
			return errors.Join(err, d.fsync(f.Name(), func() { d.synced[string(content)] = true }))
		}
		b.persister.disk.syncDir = func(dir string) error {
			names := readFiles(dir) // an fsync need not cover what changes while it runs
			return d.fsync(dir, func() { d.durable[filepath.Base(dir)] = names })
		}
		test(b.t, d)
	})
}

func readFiles(dir string) map[string]string {
	all := map[string]string{}
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if content, err := os.ReadFile(filepath.Join(dir, e.Name())); err == nil {
			all[e.Name()] = string(content)
		}
	}
	return all
}

func (d *diskFixture) fsync(path string, record func()) error {
	d.modelMu.Lock()
	before := d.before
	d.modelMu.Unlock()
	if before != nil {
		if err := before(path); err != nil {
			return err
		}
	}
	d.modelMu.Lock()
	defer d.modelMu.Unlock()
	record()
	return nil
}

func (d *diskFixture) beforeSync(fn func(path string) error) {
	d.modelMu.Lock()
	defer d.modelMu.Unlock()
	d.before = fn
}

// hang blocks each fsync that starts before the next call of beforeSync. hung receives their paths.
func (d *diskFixture) hang() (hung chan string, release func()) {
	hung, released := make(chan string, 1000), make(chan struct{})
	d.beforeSync(func(path string) error { hung <- path; <-released; return nil })
	return hung, func() { close(released); synctest.Wait() }
}

// begin runs fn until it returns or blocks.
func begin(fn func() error) chan error {
	result := make(chan error, 1)
	go func() { result <- fn() }()
	synctest.Wait()
	return result
}

// beginHung runs fn until its first fsyncs, which block. Other fsyncs proceed.
func (d *diskFixture) beginHung(fn func() error) (finish func()) {
	hung, release := d.hang()
	result := begin(fn)
	if len(hung) == 0 {
		d.t.Fatal("no fsync is in flight")
	}
	d.beforeSync(nil)
	return func() { release(); d.must(<-result) }
}

func registrations(s *State) (all []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for k, e := range s.table.entries() {
		switch {
		case e.deleted || e.source != API:
		case k.kind == serviceKind:
			all = append(all, fmt.Sprint(k.id, ":", s.table.services[k.id].row.Port))
		default:
			all = append(all, k.id+"@"+s.table.checks[k.id].row.ServiceID)
		}
	}
	slices.Sort(all)
	return all
}

// afterPowerLoss returns the registrations that a start would load. The named directories retain their unsynced changes.
func (d *diskFixture) afterPowerLoss(retained ...string) []string {
	d.modelMu.Lock()
	defer d.modelMu.Unlock()
	image := d.t.TempDir()
	for _, dir := range []string{"services", "checks"} {
		d.must(os.Mkdir(filepath.Join(image, dir), 0o700))
		names := d.durable[dir]
		if slices.Contains(retained, dir) {
			names = readFiles(filepath.Join(d.DataDir, dir))
		}
		for name, content := range names {
			if !d.synced[content] {
				content = ""
			}
			d.must(os.WriteFile(filepath.Join(image, dir, name), []byte(content), 0o600))
		}
	}
	restarted := open(d.t, func(c *Config) {
		c.DataDir = image
		if d.DefinedInFile("web") {
			c.Definitions = services(&catalog.ServiceDefinition{Name: "web"})
		}
	})
	defer restarted.Stop()
	return registrations(restarted.State)
}

// wantConsistent compares the table with the files and the runner.
func (d *diskFixture) wantConsistent() {
	d.t.Helper()
	want := registrations(d.State)
	if got := d.afterPowerLoss(); !slices.Equal(got, want) {
		d.t.Errorf("a power loss leaves %v, want %v", got, want)
	}
	if n := len(readFiles(filepath.Join(d.DataDir, "services"))) + len(readFiles(filepath.Join(d.DataDir, "checks"))); n != len(want) {
		d.t.Errorf("%d files for %v", n, want)
	}
	checks := slices.DeleteFunc(sortedKeys(d.Checks()), func(id string) bool { return d.CheckRow(id).Type == maintenanceType })
	if got := sortedKeys(d.runner.checks); !slices.Equal(got, checks) {
		d.t.Errorf("running checks are %v, want %v", got, checks)
	}
	if n := len(d.persister.locks.ids.locks) + len(d.persister.locks.ttlFiles.locks) + len(d.sidecars.reserved) + len(d.persister.stale); n != 0 {
		d.t.Errorf("%d locks, port reservations or stale files remain", n)
	}
}

func withCheck(name string, port int, checkID string) *catalog.ServiceDefinition {
	return &catalog.ServiceDefinition{Name: name, Port: port, Check: &catalog.CheckDefinition{ID: checkID, TTL: catalog.Duration(time.Hour)}}
}

func (d *diskFixture) put(def *catalog.ServiceDefinition) func() error {
	return func() error { return d.RegisterService(d.t.Context(), def, "", true) }
}

// relatedChanges registers the service web with the check c and a sidecar, and returns changes to them.
func (d *diskFixture) relatedChanges() map[string]func() error {
	ctx := d.t.Context()
	d.register(withSidecar("web", nil))
	d.must(d.put(withCheck("web", 1, "c"))())
	return map[string]func() error{
		"replace":        d.put(withCheck("web", 2, "new")),
		"move check":     d.put(withCheck("db", 3, "c")),
		"deregister":     func() error { return d.DeregisterService(ctx, "web") },
		"remove sidecar": func() error { return d.DeregisterService(ctx, sidecarID("web")) },
		"remove check":   func() error { return d.DeregisterCheck(ctx, "c") },
		"maintenance":    func() error { return d.SetServiceMaintenance(ctx, "web", true, "", "") },
		"reload":         func() error { return d.Reload(services(withCheck("web", 4, "c")), Settings{}) },
	}
}

func TestRelatedChangesRunInOrder(t *testing.T) {
	for _, pair := range [][2]string{
		{"replace", "deregister"}, {"deregister", "replace"}, {"move check", "deregister"}, {"deregister", "move check"},
		{"move check", "replace"}, {"move check", "remove check"}, {"remove check", "replace"}, {"maintenance", "deregister"},
		{"remove sidecar", "replace"}, {"replace", "reload"}, {"reload", "move check"},
	} {
		t.Run(pair[0]+" then "+pair[1], func(t *testing.T) {
			onDisk(t, func(t *testing.T, d *diskFixture) {
				changes := d.relatedChanges()
				finish := d.beginHung(changes[pair[0]])
				syncs, release := d.hang()
				before := registrations(d.State)
				second := begin(changes[pair[1]])
				if len(second)+len(syncs) != 0 || !slices.Equal(before, registrations(d.State)) {
					t.Error("the second change did not wait")
				}
				release()
				finish()
				d.must(<-second)
				d.wantConsistent()
			})
		})
	}
}

func TestScopeGrowsWhileWaiting(t *testing.T) {
	onDisk(t, func(t *testing.T, d *diskFixture) {
		changes := d.relatedChanges()
		finish := d.beginHung(changes["replace"])
		moved := begin(d.put(withCheck("db", 3, "new"))) // will displace the check that web is about to get
		released := make(chan struct{})
		d.beforeSync(func(path string) error {
			if strings.HasPrefix(path, d.persister.disk.servicePath("db")) {
				<-released
			}
			return nil
		})
		finish()
		drained := begin(changes["maintenance"])
		if len(drained) != 0 {
			t.Error("the registration did not lock the service whose check it displaces")
		}
		close(released)
		d.must(errors.Join(<-moved, <-drained))
		d.wantConsistent()
	})
}

func TestHungFsyncBlocksOnlyItsOwnRegistration(t *testing.T) {
	onDisk(t, func(t *testing.T, d *diskFixture) {
		d.register(withCheck("web", 1, "c"))
		finish := d.beginHung(d.put(withCheck("web", 2, "c")))
		for range maxConcurrentChanges {
			begin(d.put(withCheck("web", 2, "c")))
		}
		d.register(&catalog.ServiceDefinition{Name: "db", Check: httpCheck()})
		reloaded := begin(func() error { return d.Reload(Definitions{}, Settings{}) })
		d.runner.report("service:db", catalog.Passing, "")
		d.must(d.UpdateCheck(t.Context(), "c", catalog.Passing, ""))
		synctest.Wait()
		d.wantInCatalog(catalog.Passing, "c", "service:db")
		if port := d.Services()["web"].Port; port != 1 {
			t.Errorf("port %d is visible before it is durable", port)
		}
		finish()
		d.must(<-reloaded)
		d.wantConsistent()
	})
}

func TestConcurrentRegistrationsAreLimitedAndGetDistinctPorts(t *testing.T) {
	onDisk(t, func(t *testing.T, d *diskFixture) {
		const n = maxConcurrentChanges + 2
		hung, release := d.hang()
		for i := range n {
			begin(d.put(withSidecar(fmt.Sprint("web", i), nil)))
		}
		if len(hung) != maxConcurrentChanges {
			t.Errorf("%d fsyncs are in flight, want %d", len(hung), maxConcurrentChanges)
		}
		release()
		ports := portSet{}
		for i := range n {
			ports[d.Services()[sidecarID(fmt.Sprint("web", i))].Port] = true
		}
		if len(ports) != n {
			t.Errorf("%d sidecars have %d ports", n, len(ports))
		}
		d.wantConsistent()
	})
}

func TestConcurrentChangesShareDirectorySyncs(t *testing.T) {
	onDisk(t, func(t *testing.T, d *diskFixture) {
		for i := range 10 {
			d.register(&catalog.ServiceDefinition{Name: fmt.Sprint("web", i)})
		}
		syncs, release := d.hang()
		for id := range d.Services() {
			begin(func() error { return d.DeregisterService(t.Context(), id) })
		}
		release()
		if len(syncs) != 2 {
			t.Errorf("made %d fsyncs, want 2", len(syncs))
		}
		d.wantConsistent()
	})
}

func TestPowerLossDuringChangeLosesNoCheck(t *testing.T) {
	for _, name := range []string{"replace", "move check", "deregister"} {
		onDisk(t, func(t *testing.T, d *diskFixture) {
			d.atEachPowerLoss(d.relatedChanges()[name], func(got []string) bool {
				hasCheck := slices.Contains(got, "c@web") || slices.Contains(got, "c@db") || slices.Contains(got, "new@web")
				return hasCheck || (name == "deregister" && len(got) == 0)
			})
			d.wantConsistent()
		})
	}
}

func TestFailedFsyncIsRepaired(t *testing.T) {
	for name, fsyncs := range map[string]int{"replace": 5, "move check": 4, "deregister": 2, "reload": 2} {
		for good := range fsyncs {
			t.Run(fmt.Sprint(name, " after ", good), func(t *testing.T) {
				onDisk(t, func(t *testing.T, d *diskFixture) {
					change := d.relatedChanges()[name]
					d.failAfter(good)
					if err := change(); !errors.Is(err, errDisk) {
						t.Errorf("got %v, want the disk error", err)
					}
					time.Sleep(repairInterval * 3 / 2) // the first repair fails too
					d.beforeSync(nil)
					time.Sleep(repairInterval)
					synctest.Wait()
					d.wantConsistent()
				})
			})
		}
	}
}

func TestFailedRemovalIsRepairedByLaterChangesAndStop(t *testing.T) {
	onDisk(t, func(t *testing.T, d *diskFixture) {
		changes := d.relatedChanges()
		failDeregistration := func() {
			d.beforeSync(func(string) error { return errDisk })
			if err := changes["deregister"](); !errors.Is(err, errDisk) || d.catalogHasService("web") {
				t.Errorf("got %v, want the disk error and the service out of the catalog", err)
			}
			d.beforeSync(nil)
		}
		failDeregistration()
		d.must(changes["replace"]())
		d.wantConsistent()
		time.Sleep(2 * repairInterval) // the scheduled repair must not delete the new registration
		synctest.Wait()
		d.wantConsistent()
		failDeregistration()
		d.Stop()
		d.wantConsistent()
	})
}

func TestReencryptCoversRegistrationInFlight(t *testing.T) {
	onDisk(t, func(t *testing.T, d *diskFixture) {
		d.register(withCheck("db", 1, "beat"))
		finish := d.beginHung(d.put(withCheck("web", 1, "c")))
		keyFile := filepath.Join(t.TempDir(), "keys")
		d.must(os.WriteFile(keyFile, base64.StdEncoding.AppendEncode(nil, bytes.Repeat([]byte{1}, atrest.KeySize)), 0o600))
		keys, err := atrest.Load(keyFile, false)
		d.must(err)
		d.AtRest.SetKeys(keys)
		rotated := begin(d.Reencrypt)
		d.must(d.UpdateCheck(t.Context(), "beat", catalog.Passing, ""))
		finish()
		d.must(<-rotated)
		paths, err := d.Files()
		if err != nil || len(paths) != 6 {
			t.Errorf("got files %v and error %v, want 6 files", paths, err)
		}
		for _, path := range paths {
			if _, encrypted, err := atrest.KeyOfFile(path); !encrypted {
				t.Errorf("%s is not encrypted: %v", path, err)
			}
		}
	})
}

func TestStopWaitsForChangesButNotForHungDisk(t *testing.T) {
	onDisk(t, func(t *testing.T, d *diskFixture) {
		d.register(withCheck("db", 1, "expired"))
		finishReap := d.beginHung(func() error { d.running.Go(func() { d.Reap("db", "expired") }); return nil })
		finish := d.beginHung(d.put(withCheck("web", 1, "c")))
		stopped := begin(func() error { d.Stop(); return nil })
		if len(stopped) != 0 {
			t.Error("Stop did not wait for the changes in flight")
		}
		<-stopped
		finishReap()
		finish()
		d.wantConsistent()
	})
}
