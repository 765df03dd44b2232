package replication

import (
	"sync"
	"time"

	"lictor/internal/rpc"
)

//msgp:timezone utc
//msgp:ignore statusTracker
//go:generate go tool msgp -o status_gen.go -tests=false -io=false

// StatusMethod returns the status of the active rules from the leader.
var StatusMethod = rpc.Method[struct{}, Statuses]{Name: "KVReplication.Status", Idempotent: true, ReadOnly: true, Class: rpc.ClassOperator,
	Feature: "KV replication"}

// Statuses holds the status of each rule, in configuration order.
type Statuses struct {
	Rules []Status `msg:"Rules,allownil"`
}

// The values of Status.State.
const (
	Waiting   = "waiting"   // no response from the source yet
	Copying   = "copying"   // a full sync is in progress
	Following = "following" // in sync and streaming changes
	Failing   = "failing"   // the last attempt failed and will be retried
)

// A Status describes the replication of one rule. Counters restart when the leader changes.
type Status struct {
	Datacenter  string // source
	Source      string
	Destination string
	Exclude     []string `msg:"Exclude,allownil"`
	State       string
	Cursor      string     // position of the full sync in progress
	SourceIndex uint64     // latest index reported by the source
	Index       uint64     // source index up to which changes are applied
	Synced      *time.Time // when the replica was last in sync; null if never under this leader
	Behind      string     // time since Synced, or ""
	Written     uint64     // keys
	Deleted     uint64     // keys
	Batches     uint64
	Failures    uint64     // attempts
	LastError   string     // most recent failure, even if a later attempt succeeded
	LastFailure *time.Time // time of LastError
	Upstream    []Hop      `msg:"Upstream,allownil"` // where the source's keys are replicated from
}

// A statusTracker holds the status of a rule. It is safe for concurrent use.
type statusTracker struct {
	mu     sync.Mutex // guards status
	status Status
}

func newStatusTracker(r *Rule) statusTracker {
	return statusTracker{status: Status{Datacenter: r.Datacenter, Source: r.Source, Destination: r.Destination, Exclude: r.Exclude, State: Waiting}}
}

func (t *statusTracker) get() Status {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.status
	if s.Synced != nil {
		s.Behind = time.Since(*s.Synced).Round(time.Millisecond).String()
	}
	return s
}

func (t *statusTracker) setProgress(p *Progress) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.setProgressLocked(p)
}

func (t *statusTracker) setProgressLocked(p *Progress) {
	t.status.Index, t.status.Cursor, t.status.Upstream = p.Index, p.Cursor, p.Upstream
}

func (t *statusTracker) setSourceIndex(index uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.status.SourceIndex = index
}

func (t *statusTracker) startFullSync() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.status.State = Copying
}

// recordBatch counts a committed batch and records its progress.
func (t *statusTracker) recordBatch(p *Progress, written, deleted int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.setProgressLocked(p)
	if written+deleted > 0 {
		t.status.Batches++
	}
	t.status.Written += uint64(written)
	t.status.Deleted += uint64(deleted)
}

// recordSynced marks the rule as in sync and reports whether its state changed.
func (t *statusTracker) recordSynced() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	changed := t.status.State != Following
	now := time.Now()
	t.status.State, t.status.Synced = Following, &now
	return changed
}

// recordFailure counts a failed attempt.
func (t *statusTracker) recordFailure(err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	t.status.State, t.status.LastError, t.status.LastFailure = Failing, err.Error(), &now
	t.status.Failures++
}
