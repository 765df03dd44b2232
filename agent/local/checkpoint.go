package local

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"io/fs"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"lictor/catalog"
	"lictor/internal/foundation/abandon"
)

const (
	checkpointName     = "check-status.json" // outside checks/, where older releases and Consul would parse it
	checkpointInterval = 10 * time.Second    // between writes without a change, which tell the next start when a crashed agent last ran
	checkpointMinGap   = time.Second         // between writes
	checkpointStopWait = 2 * time.Second     // for the last write, so that a hung disk does not block the shutdown
	maxStatusAge       = time.Minute         // of a status that a restart retains
)

// A checkpoint is the state that a restart cannot derive from the registrations. It has no check output, which the catalog supplies.
type checkpoint struct {
	Time         HostTime
	Checks       map[string]savedCheck
	SidecarPorts map[string]int `json:",omitempty"` // by service ID, for sidecars from configuration files
	// SyncedTags has the tagsHash of definitions by service ID, or nil for one whose tags have yet to reach the catalog. It does not expire.
	SyncedTags map[string][]byte `json:",omitempty"`
	// Stored has the service ID of each check that has a file, by check ID. It identifies a check whose file is damaged, and does not expire.
	Stored map[string]string `json:",omitempty"`
}

// A savedCheck is the state of one check in a checkpoint.
type savedCheck struct {
	Definition []byte // see definitionHash
	Status     string // "" if a leave has discarded it
	// AsOf is the uptime at which Status was last current, if the check has had no result since a restart. It keeps a crash loop
	// from renewing the status.
	AsOf        time.Duration `json:",omitempty"`
	WasHealthy  bool          `json:",omitempty"` // before a restart since which the check has had no result
	ExposedPort int           `json:",omitempty"`
}

// definitionHash identifies a check's definition, without its token. Persisting and restoring the check does not change it.
func definitionHash(c *check) []byte {
	d := checkFile{Check: c.row, ChkType: &storedCheck{*c.def}}.definition()
	encoded, _ := json.Marshal([]any{d.ServiceID, &storedCheck{*d}}) // every field can be encoded
	sum := sha256.Sum256(encoded)
	return sum[:12]
}

// A checkpointer writes the checkpoint in the background, so that checks and anti-entropy never wait for the disk.
type checkpointer struct {
	state *inventory
	disk  *store
	stop  func()      // writes a last checkpoint, if start was called
	left  atomic.Bool // the agent has left the cluster

	mu     sync.Mutex // serializes writes and guards absent; taken before inventory.mu
	absent bool       // the file is known not to exist
}

func (p *checkpointer) path() string { return filepath.Join(p.state.DataDir, checkpointName) }

// load returns the last checkpoint, which is empty if the file is missing or unreadable.
func (p *checkpointer) load() checkpoint {
	var saved checkpoint
	if p.state.DataDir == "" {
		return saved
	}
	content, err := p.state.AtRest.ReadFile(p.path())
	if err == nil {
		err = json.Unmarshal(content, &saved)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		p.state.Log.Warn("failed to read saved check statuses; checks start without them", "file", p.path(), "error", err)
		return checkpoint{}
	}
	return saved
}

// start writes checkpoints until stop is called.
func (p *checkpointer) start() {
	if p.state.DataDir == "" {
		return
	}
	stopping, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		p.run(stopping)
	}()
	p.stop = sync.OnceFunc(func() {
		close(stopping)
		select {
		case <-done:
		case <-time.After(checkpointStopWait):
			p.state.Log.Warn("timed out saving check statuses; check the disk", "file", p.path())
		}
	})
}

func (p *checkpointer) run(stopping <-chan struct{}) {
	failing := false
	for last := false; !last; {
		select {
		case <-p.state.checkpointDue:
		case <-time.After(checkpointInterval - checkpointMinGap):
		case <-stopping:
			last = true
		}
		err := p.save()
		if err != nil && !failing {
			p.state.Log.Warn("failed to save check statuses; a restart may reset them", "file", p.path(), "error", err)
		}
		failing = err != nil
		select {
		case <-time.After(checkpointMinGap):
		case <-stopping:
		}
	}
}

// discardHealthy omits healthy results from all further checkpoints. It saves one at once, because the agent may be killed while
// it leaves. TTL states have their own files.
func (p *checkpointer) discardHealthy() {
	p.left.Store(true)
	ctx, cancel := context.WithTimeout(context.Background(), checkpointStopWait)
	defer cancel()
	abandon.Start(func() { _ = p.save() }).Wait(ctx) // run retries, and logs a failure
}

// save writes a checkpoint, or removes the file if there is nothing to save. It needs no fsync, because a reboot retains no
// healthy status.
func (p *checkpointer) save() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	saved := p.collect()
	if len(saved.Checks)+len(saved.SidecarPorts)+len(saved.SyncedTags)+len(saved.Stored) > 0 {
		saved.Time, p.absent = p.state.HostTime(), false
		err := p.disk.write(p.path(), &saved)
		if err != nil && p.left.Load() {
			return errors.Join(err, p.disk.remove(p.path())) // the old file may have healthy results
		}
		return err
	}
	if p.absent {
		return nil
	}
	err := p.disk.remove(p.path())
	p.absent = err == nil
	return err
}

func (p *checkpointer) collect() checkpoint {
	s := p.state
	s.mu.Lock()
	defer s.mu.Unlock()
	saved := checkpoint{Checks: map[string]savedCheck{}, SidecarPorts: map[string]int{}, SyncedTags: syncedTags(s.table), Stored: map[string]string{}}
	for id, c := range s.table.checks {
		if !c.deleted && c.source == API {
			saved.Stored[id] = c.row.ServiceID
		}
		if c.deleted || c.row.Type == maintenanceType || (c.row.Type == catalog.TypeTTL && c.source == API) {
			continue // their own files restore them
		}
		result := savedCheck{
			Definition: c.hash, Status: c.row.Status, AsOf: c.resumed.asOf, WasHealthy: c.resumed.WasHealthy, ExposedPort: c.row.ExposedPort,
		}
		if p.left.Load() {
			result.WasHealthy = false
			if result.Status != catalog.Critical {
				result.Status = ""
			}
		}
		saved.Checks[id] = result
	}
	for id, e := range s.table.services {
		if !e.deleted && e.source == File && e.parent != "" {
			saved.SidecarPorts[id] = e.row.Port
		}
	}
	return saved
}
