package replication

import (
	"context"
	"log/slog"
	"reflect"
	"slices"
	"sync"
	"time"

	"lictor/internal/acl"
	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/retry"
	"lictor/internal/foundation/telemetry"
	"lictor/internal/replicator"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// A Feed configures replication from one source datacenter.
type Feed struct {
	Token      string // reads keys in the source datacenter
	WriteToken string // writes keys in this datacenter
	Rules      []Rule
	MaxKeys    int           // keys written per second; 0 means unlimited
	MaxBytes   int           // bytes written per second; 0 means unlimited
	Compare    time.Duration // interval between full syncs; 0 means only when needed
}

// Counts holds the replication metrics.
type Counts struct{ Written, Deleted, Failures *telemetry.Counter }

// Config holds the dependencies of a Manager.
type Config struct {
	Log        state.Log
	Datacenter string // name of the local datacenter
	// Stream sends an encoded Follow request to a server in h.Datacenter and calls deliver with each encoded Page, until the stream
	// fails.
	Stream   func(ctx context.Context, h rpc.Header, args []byte, deliver func([]byte) error) error
	Resolve  func(ctx context.Context, token string) (acl.Authorizer, error)
	Logger   *slog.Logger
	Problems *problem.Tracker
	Counts   Counts
	// CheckOrigin returns an error if a page must not be replicated: see replicator.Guard.
	CheckOrigin func(ctx context.Context, s replicator.Source, origin *replicator.Origin) error
	// Agreed reports whether most servers are configured with this server's rules. If it is nil, they are.
	Agreed func(ctx context.Context) bool
}

// A Manager runs all KV replication rules of this datacenter. Only the leader calls Run.
type Manager struct {
	Config
	reconfigured chan struct{} // capacity 1; signals that feeds changed

	mu      sync.Mutex // guards feeds and workers
	feeds   []Feed
	workers []*worker // currently running
}

// NewManager returns a Manager that is idle until Run is called.
func NewManager(c Config) *Manager { return &Manager{Config: c, reconfigured: make(chan struct{}, 1)} }

// Configure replaces the feeds. If they differ from the current ones, Run restarts all workers.
func (m *Manager) Configure(feeds []Feed) {
	m.mu.Lock()
	same := reflect.DeepEqual(m.feeds, feeds)
	m.feeds = feeds
	m.mu.Unlock()
	if same {
		return
	}
	retry.Wake(m.reconfigured)
}

// Run replicates until ctx is done, and returns once all workers have stopped.
func (m *Manager) Run(ctx context.Context) {
	for ctx.Err() == nil {
		select { // discard a pending signal: the latest feeds are read below
		case <-m.reconfigured:
		default:
		}
		m.mu.Lock()
		feeds := m.feeds
		m.mu.Unlock()
		restored := m.Log.DB().Read().Watch() // fires on a snapshot restore, which may remove both rules and replicated keys
		c := configureFor(feeds)
		if !c.applied(m.Log.DB().ReadUnwatched()) {
			if m.Agreed != nil && !m.Agreed(ctx) {
				m.awaitAgreement(ctx, feeds, restored)
				continue
			}
			// Committing the rules first lets one of two datacenters that replicate from each other detect the cycle.
			if _, err := m.Log.Apply(ctx, c); err != nil {
				m.Logger.Warn("failed to apply kv_replication rules", "error", err)
				_ = retry.Sleep(ctx, time.Second) // the loop condition checks ctx
				continue
			}
		}
		m.runWorkers(ctx, feeds, restored)
	}
}

func configureFor(feeds []Feed) *Configure {
	c := &Configure{}
	for _, f := range feeds {
		c.Rules = append(c.Rules, f.Rules...)
	}
	return c
}

// agreementInterval is how often a leader whose rules differ from the active ones compares them with the other servers'.
const agreementInterval = time.Second

// awaitAgreement is runWorkers for the rules that are already active, and also returns once the servers agree. A new rule deletes
// local keys, so the election of one misconfigured server must not start it.
func (m *Manager) awaitAgreement(ctx context.Context, feeds []Feed, restored *state.WatchSet) {
	m.Logger.Warn("not changing the active kv_replication rules until most servers have the same rules as the leader")
	tx, active := m.Log.DB().ReadUnwatched(), slices.Clone(feeds)
	for i := range active {
		active[i].Rules = slices.DeleteFunc(slices.Clone(active[i].Rules), func(r Rule) bool { return !r.active(tx) })
	}
	ctx, cancel := context.WithCancel(ctx)
	var comparing sync.WaitGroup
	comparing.Go(func() {
		for retry.Sleep(ctx, agreementInterval) == nil {
			if m.Agreed(ctx) {
				cancel()
			}
		}
	})
	m.runWorkers(ctx, active, restored)
	cancel()
	comparing.Wait()
}

// runWorkers runs one worker per rule until the feeds change, restored fires or ctx is done.
func (m *Manager) runWorkers(ctx context.Context, feeds []Feed, restored *state.WatchSet) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	var workers []*worker
	for i := range feeds {
		f := &feeds[i]
		limiter := newWriteLimiter(f)
		for k := range f.Rules {
			r := &f.Rules[k]
			workers = append(workers, &worker{Manager: m, feed: f, rule: r, limiter: limiter, status: newStatusTracker(r), nextFullSync: time.Now().Add(f.Compare),
				logger: m.Logger.With("datacenter", r.Datacenter, "source", r.Source, "destination", r.Destination)})
		}
	}
	m.setWorkers(workers)
	for _, w := range workers {
		running.Go(func() { w.run(ctx) })
	}
	running.Go(func() {
		_ = restored.Wait(ctx)
		cancel()
	})
	select {
	case <-m.reconfigured:
	case <-ctx.Done():
	}
	cancel()
	running.Wait()
	m.setWorkers(nil)
}

func (m *Manager) setWorkers(workers []*worker) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.workers = workers
}

// Statuses returns the status of each running rule. It is empty on a follower.
func (m *Manager) Statuses() []Status {
	m.mu.Lock()
	defer m.mu.Unlock()
	all := []Status{}
	for _, w := range m.workers {
		all = append(all, w.status.get())
	}
	return all
}

// Status serves StatusMethod. It requires operator:read.
func (m *Manager) Status(_ context.Context, az acl.Authorizer, _ *struct{}) (Statuses, error) {
	if err := acl.Require(az, acl.Operator, "", acl.Read); err != nil {
		return Statuses{}, err
	}
	return Statuses{m.Statuses()}, nil
}
