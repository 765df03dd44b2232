package replicator

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/retry"
	"lictor/internal/foundation/telemetry"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// A Replicator replicates rows from the primary datacenter. It runs on the leader of a secondary datacenter.
type Replicator[Z any] struct {
	Log state.Log
	// Kinds are replicated together. Rows may refer to rows of earlier kinds, and never become visible before those.
	Kinds  []Kind[Z]
	Caller rpc.Caller
	// Header returns the primary datacenter and the current replication token.
	Header func() rpc.Header
	// CheckOrigin returns an error if a listing must not be replicated. Fetched rows need no check, because they must match it.
	CheckOrigin func(ctx context.Context, origin *Origin) error
	// Wait is the timeout of the blocking query on the primary. The default is 30 seconds.
	Wait     time.Duration
	Logger   *slog.Logger
	Problems *problem.Tracker
	Metrics  *telemetry.Registry

	mu      sync.Mutex // guards status and healthy
	status  Status
	healthy []bool // by kind; nil unless Run is active

	registerGauges sync.Once

	// Only Run uses the following fields.
	cursors      []*cursor
	rounds       *rate.Limiter
	batches      *rate.Limiter
	restoreWatch *state.WatchSet // abandoned when a snapshot restore replaces the local state
	lastFullSync time.Time       // when the digests of all local rows were last recomputed
}

// Status describes the progress of replication.
type Status struct {
	Running          bool
	Indexes          []uint64 // by kind, the primary's index up to which rows are replicated; 0 if none are
	LastSuccess      time.Time
	LastError        time.Time
	LastErrorMessage string
}

// A cursor is the replication position of one kind.
type cursor struct {
	syncedIndex uint64            // the primary's index
	synced      map[string]string // by key, the primary's digest of each local row; nil forces a full comparison
}

// Rounds are limited to one per roundInterval, with a burst so that a change after an idle period replicates immediately. An ACL
// change uses two rounds, because it also ends the blocking query. A batch has at most batchRows rows and, unless it is a single
// row, batchBytes.
const (
	roundInterval    = time.Second
	roundBurst       = 10
	retryMin         = 1500 * time.Millisecond
	retryMax         = 45 * time.Second
	retryUnavailable = 6 * time.Second // replaces retryMax while the primary is unreachable or has no leader: those attempts are cheap
	batchRows        = 128
	batchBytes       = 256 << 10
	batchesPerSecond = 10
	defaultWait      = 30 * time.Second
	fullSyncInterval = time.Hour // a row skipped as expired may be valid again after a clock correction
)

// Status returns the replication status on this server.
func (r *Replicator[Z]) Status() Status {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.status
	s.Indexes = slices.Clone(s.Indexes)
	if s.Indexes == nil {
		s.Indexes = make([]uint64, len(r.Kinds))
	}
	return s
}

// Run replicates until ctx is done, retrying failures with backoff. It returns immediately for a nil Replicator.
func (r *Replicator[Z]) Run(ctx context.Context) {
	if r == nil {
		return
	}
	r.reset()
	defer r.Problems.Report(problem.ReplicationFailed, r.name(), nil)
	defer r.updateStatus(func(s *Status) {
		r.healthy = nil
		*s = Status{LastSuccess: s.LastSuccess, LastError: s.LastError, LastErrorMessage: s.LastErrorMessage}
	})
	backoff := retry.Backoff{Min: retryMin, Jitter: true}
	for ctx.Err() == nil {
		token := r.Header().Token
		err := r.round(ctx)
		if ctx.Err() != nil {
			return
		}
		pause := r.rounds.Reserve().Delay()
		if err != nil {
			backoff.Max = maxRetryDelay(err)
			pause = backoff.Next()
		} else {
			backoff.Reset()
		}
		r.recordRound(err)
		r.Problems.Report(problem.ReplicationFailed, r.name(), err, "datacenter", r.Header().Datacenter)
		r.sleep(ctx, token, pause)
	}
}

func maxRetryDelay(err error) time.Duration {
	if code := rpc.CodeOf(err); code == rpc.NoDatacenter || code == rpc.NoLeader {
		return retryUnavailable
	}
	return retryMax
}

// sleep waits for pause, but returns within roundInterval if the replication token changes.
func (r *Replicator[Z]) sleep(ctx context.Context, token string, pause time.Duration) {
	end := time.Now().Add(pause)
	for left := pause; left > 0 && r.Header().Token == token && ctx.Err() == nil; left = time.Until(end) {
		_ = retry.Sleep(ctx, min(left, roundInterval)) // the loop condition checks ctx
	}
}

// reset discards the state of this server's previous leadership.
func (r *Replicator[Z]) reset() {
	r.cursors, r.restoreWatch = nil, nil
	for range r.Kinds {
		r.cursors = append(r.cursors, &cursor{})
	}
	r.registerGauges.Do(func() { r.Metrics.Collect(r.gauges) })
	r.rounds = rate.NewLimiter(rate.Every(roundInterval), roundBurst)
	r.batches = rate.NewLimiter(batchesPerSecond, batchesPerSecond)
	r.updateStatus(func(s *Status) {
		s.Running, s.Indexes = true, make([]uint64, len(r.Kinds))
		r.healthy = make([]bool, len(r.Kinds))
	})
}

// gauges emits the replication gauges on the leader only, so that a former leader reports no stale values.
func (r *Replicator[Z]) gauges(emit telemetry.Emit) {
	r.mu.Lock()
	healthy, indexes := slices.Clone(r.healthy), slices.Clone(r.status.Indexes)
	r.mu.Unlock()
	for i, ok := range healthy {
		prefix := "leader.replication." + r.Kinds[i].name()
		emit(prefix+".index", float64(indexes[i]))
		emit(prefix+".status", map[bool]float64{true: 1}[ok])
	}
}

func (r *Replicator[Z]) name() string { return r.Kinds[len(r.Kinds)-1].name() }

func (r *Replicator[Z]) updateStatus(change func(s *Status)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change(&r.status)
}

// recordRound publishes the outcome of a round in the status.
func (r *Replicator[Z]) recordRound(err error) {
	now := time.Now().UTC().Truncate(time.Second)
	r.updateStatus(func(s *Status) {
		for i, cur := range r.cursors {
			s.Indexes[i] = cur.syncedIndex
			r.healthy[i] = cur.synced != nil
		}
		if err != nil {
			s.LastError, s.LastErrorMessage = now, err.Error()
		} else {
			s.LastSuccess = now
		}
	})
}

// invalidate makes the next round compare all rows.
func (r *Replicator[Z]) invalidate() {
	for _, cur := range r.cursors {
		cur.synced = nil
	}
}

// round blocks until the primary reports a change or Wait elapses, and replicates the differences.
func (r *Replicator[Z]) round(ctx context.Context) error {
	if r.restoreWatch == nil || r.restoreWatch.Abandoned() || time.Since(r.lastFullSync) > fullSyncInterval { // the cached digests may be wrong
		r.restoreWatch, r.lastFullSync = r.Log.DB().Read().Watch(), time.Now()
		r.invalidate()
	}
	q := &ListRequest{Wait: r.Wait}
	if q.Wait == 0 {
		q.Wait = defaultWait
	}
	for i, k := range r.Kinds {
		seen := KindIndex{Kind: k.name()}
		if cur := r.cursors[i]; cur.synced != nil {
			seen.Index = cur.syncedIndex
		}
		q.Kinds = append(q.Kinds, seen)
	}
	listCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	restoreWatch := r.restoreWatch // the next round may replace the field before this goroutine starts
	go func() {                    // exits when round returns
		if restoreWatch.Wait(listCtx) == nil {
			cancel()
		}
	}()
	list, err := ListMethod.Call(listCtx, r.Caller, r.Header(), q)
	if r.restoreWatch.Abandoned() && ctx.Err() == nil { // replicate the rows that a restore removed without delay
		return r.round(ctx)
	}
	if err == nil && len(list.Kinds) != len(r.Kinds) {
		err = errors.New("response from the primary datacenter does not match the request")
	}
	if err == nil {
		err = r.CheckOrigin(ctx, list.Origin)
	}
	if err != nil {
		r.invalidate() // the primary may return as a rebuilt cluster
		if rpc.CodeOf(err) == rpc.PermissionDenied {
			return fmt.Errorf("replication token: %w", err)
		}
		return err
	}
	return r.sync(ctx, list)
}
