// Package view serves reads and blocking queries. Identical requests share one result, so a change costs one evaluation and one
// encoding however many callers wait.
//
// A server evaluates queries (localEntry) and serves the results to other agents. A client agent caches results from a Source
// (remoteEntry): a plain read is one RPC, and blocking and cached reads share one stream per result. Servers do the same for other
// datacenters, and relay those results. DESIGN.md has the states and invariants.
package view

import (
	"cmp"
	"context"
	"hash/maphash"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"lictor/internal/acl"
	"lictor/internal/foundation/fairqueue"
	"lictor/internal/foundation/telemetry"
	"lictor/internal/quota"
	"lictor/internal/state"
)

// Config configures Views. Servers need Log, and client agents Source. With both, Source serves the other datacenters, and the
// reads that a stalled server forwards within its own.
type Config struct {
	Log    state.Log
	Source Source
	// Unreachable reports whether the Source is known to reach no server, and may be nil.
	Unreachable func() bool
	// Resolve returns the permissions of a token; nil allows everything.
	Resolve func(ctx context.Context, token string) (acl.Authorizer, error)
	// DownPolicy is a server's acl.down_policy, or "" if ACLs are disabled. See Options.LastKnown.
	DownPolicy string
	// Admit may refuse a read of local state, and may be nil. It runs once per request, before the read barrier and before the request
	// joins a shared result, so a refusal is cheap and reaches no other caller.
	Admit func(ctx context.Context, a Admission) (*quota.Permit, error)
	// Queue is where the agent's expensive work takes turns; nil means a new one.
	Queue *fairqueue.Queue
	// SpareMemory is for a new Queue, and may be nil: see fairqueue.NewWithBudget.
	SpareMemory func() int64
	// Datacenter is this agent's own.
	Datacenter string
	// MaxBytes and MaxEntries limit the cached results that nobody watches; 0 means 32 MiB, and one entry per 2 KiB but at least 16,384.
	MaxBytes, MaxEntries int64
	// MaxIdleStreams limits the subscriptions without waiters, which serve cached reads or remain from finished blocking queries; 0
	// means 1,024. HoldTimeout is how long blocking queries tolerate a lost stream, and IdleTimeout how long an unused one stays
	// open; 0 means 7 seconds and 3 minutes.
	MaxIdleStreams           int64
	HoldTimeout, IdleTimeout time.Duration
	Metrics                  Metrics
	Tracer                   Tracer // may be nil
	// DefaultWait and MaxWait bound blocking reads; 0 means 5 and 10 minutes, as Consul documents.
	DefaultWait, MaxWait time.Duration
}

// A Tracer is told of each Read and Subscribe before it is authorized. It must not block.
type Tracer interface {
	Read(ctx context.Context, query, token string, args any, blocking bool)
	Subscribe(ctx context.Context, query, token string, args any)
}

// Metrics counts reads. Any field may be nil.
type Metrics struct {
	Query    *telemetry.Counter // rpc.query: reads served from local state
	Local    *telemetry.Counter // client.rpc: reads by this server's own agent
	Blocking *telemetry.Gauge   // rpc.queries_blocking: open blocking queries and streams
	Fetched  *telemetry.Counter // cache.fetch_success: successful fetches
	Failed   *telemetry.Counter // cache.fetch_error: failed fetches
	Evicted  *telemetry.Counter // cache.evict_expired: evicted remote entries
}

// NewMetrics registers the metrics of a server or of a client agent.
func NewMetrics(r *telemetry.Registry, server bool) Metrics {
	if server {
		return Metrics{Query: r.Counter("rpc.query"), Local: r.Counter("client.rpc"), Blocking: r.Gauge("rpc.queries_blocking")}
	}
	return Metrics{Fetched: r.Counter("cache.fetch_success"), Failed: r.Counter("cache.fetch_error"), Evicted: r.Counter("cache.evict_expired"),
		Blocking: r.Gauge("rpc.queries_blocking")}
}

// Views caches the query results of one agent. It is safe for concurrent use.
type Views struct {
	Config
	entries                  sync.Map // key -> evictable
	count                    atomic.Int64
	bytes                    atomic.Int64
	pinnedCount, pinnedBytes atomic.Int64 // the watched part of count and bytes at the last trim
	trimScheduled            atomic.Bool  // a trim is scheduled
	trimMu                   sync.Mutex   // held by the one goroutine that trims
	ctx                      context.Context
	stop                     context.CancelFunc
	serving                  atomic.Pointer[servingPeriod] // never nil
	stopMu                   sync.RWMutex                  // orders spawn and Stop
	running                  sync.WaitGroup
	queries                  map[string]*query // by name; filled before the first read

	derived            sync.Map     // key -> *Derived
	derivedBytes       atomic.Int64 // not part of bytes
	lastDerivedRecount atomic.Int64 // when admitDerived last called recountWatched, by clock

	useClock atomic.Uint64 // orders lookups for eviction; only a new entry advances it, so that cache hits need not write

	leaderCheck leaderCheck
	knownTokens knownTokens
	sweeper     sweeper
	fetching    atomic.Int64 // transfers without a grant; see fetcher.send

	listsMu   sync.Mutex // guards lists
	lists     map[key]*sharedList
	versionMu sync.Mutex // see beginEvaluation

	seed          maphash.Seed // for remoteEntry.argsHash
	started       time.Time
	server        uint64        // Version.Server of local results
	seq           atomic.Uint64 // the last Version.Seq
	idleStreams   atomic.Int64  // subscriptions without waiters
	forwardedUpTo atomic.Uint64 // the highest Raft index of a result that forward has returned
	lastIdleSweep atomic.Int64  // when closeIdleStreams last ran, by clock

	lastOutdatedCheck atomic.Int64 // when countOutdated last ran, by clock
	supersededBytes   atomic.Int64 // dropped by shared lists since that check; other entries may still hold them
}

// beginEvaluation takes the state and the version together, so that a higher version never has older state, even among evaluations
// that share no entry.
func (v *Views) beginEvaluation(w *fairqueue.Work) (*state.Tx, Version) {
	v.versionMu.Lock()
	defer v.versionMu.Unlock()
	seq := v.seq.Add(1) // first, so that the state is newer than any load of a lower Views.seq
	return v.Log.DB().ReadFor(w), Version{v.server, seq}
}

// New returns Views without queries. Register them with Handle before the first Read.
func New(c Config) *Views {
	if c.Resolve == nil {
		c.Resolve = func(context.Context, string) (acl.Authorizer, error) { return acl.AllowAll(), nil }
	}
	if c.Queue == nil {
		c.Queue = fairqueue.NewWithBudget(0, 3*c.MaxBytes, c.SpareMemory)
	}
	c.MaxBytes = cmp.Or(c.MaxBytes, 32<<20)
	c.MaxEntries = cmp.Or(c.MaxEntries, max(16384, c.MaxBytes>>11))
	c.DefaultWait = cmp.Or(c.DefaultWait, 5*time.Minute)
	c.MaxWait = cmp.Or(c.MaxWait, 10*time.Minute)
	c.MaxIdleStreams = cmp.Or(c.MaxIdleStreams, 1024)
	c.HoldTimeout = cmp.Or(c.HoldTimeout, 7*time.Second)
	c.IdleTimeout = cmp.Or(c.IdleTimeout, 3*time.Minute)
	v := &Views{Config: c, queries: map[string]*query{}, lists: map[key]*sharedList{}, server: rand.Uint64() | 1, started: time.Now()}
	v.ctx, v.stop = context.WithCancel(context.Background())
	v.seed = maphash.MakeSeed()
	v.knownTokens.seed, v.knownTokens.hashes = v.seed, map[uint64]bool{}
	v.beginServing()
	return v
}

// Stop ends all blocking queries and streams, and waits for their goroutines.
func (v *Views) Stop() {
	v.stopMu.Lock()
	v.stop()
	v.stopMu.Unlock()
	v.running.Wait()
}

// clock returns the time since New. It is never 0.
func (v *Views) clock() time.Duration { return max(1, time.Since(v.started)) }

// spawn starts a goroutine that Stop waits for. It fails after Stop.
func (v *Views) spawn(fn func()) error {
	v.stopMu.RLock()
	defer v.stopMu.RUnlock()
	if v.ctx.Err() != nil {
		return state.ErrStopped
	}
	v.running.Go(fn)
	return nil
}

// isRemoteDatacenter reports whether a request is for another datacenter and the Source can serve it.
func (v *Views) isRemoteDatacenter(datacenter string) bool {
	return v.Source != nil && datacenter != "" && datacenter != v.Datacenter
}

// Size returns the number of cached results, and the estimated bytes of these and of the derived values.
func (v *Views) Size() (results, bytes int64) {
	return v.count.Load(), v.bytes.Load() + v.derivedBytes.Load()
}
