package replication

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"slices"
	"strings"
	"time"

	"golang.org/x/time/rate"

	"lictor/internal/acl"
	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/retry"
	"lictor/internal/replicator"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/kv"
)

// A batch is written as soon as it reaches either limit.
const (
	batchBytes = 256 << 10
	batchOps   = 1024
)

// The retry delays, which jitter shortens by up to half. An attempt on a datacenter that is known to be unreachable fails without
// network traffic, so its delay has a lower cap.
const (
	retryMin         = 1500 * time.Millisecond
	retryMax         = 90 * time.Second
	retryUnreachable = 6 * time.Second
)

// streamTimeout is how long a stream may be silent before it is reopened on another source server.
const streamTimeout = 6 * Heartbeat

// checkpointInterval is how often progress is persisted while no key changes. It must be far below the lifetime of tombstones, or a
// new leader would need a full sync.
const checkpointInterval = 5 * time.Minute

// A worker replicates one rule. One goroutine owns all fields except status, which has its own lock.
type worker struct {
	*Manager
	feed         *Feed
	rule         *Rule
	limiter      writeLimiter
	logger       *slog.Logger
	status       statusTracker
	stored       Progress  // the rule's row in the state store
	progress     Progress  // ahead of stored if the latest pages needed no write
	storedAt     time.Time // when stored was read or written
	nextFullSync time.Time // when all keys are compared again
	comparing    bool      // the current page belongs to a full sync
	caughtUp     bool      // the current stream has been in sync at least once
}

// A writeLimiter limits the combined write rate of a feed's rules.
type writeLimiter struct{ keys, bytes *rate.Limiter }

func newWriteLimiter(f *Feed) writeLimiter {
	limiter := func(perSecond, batch int) *rate.Limiter {
		if perSecond == 0 {
			return rate.NewLimiter(rate.Inf, batch)
		}
		return rate.NewLimiter(rate.Limit(perSecond), max(perSecond, batch))
	}
	return writeLimiter{limiter(f.MaxKeys, batchOps), limiter(f.MaxBytes, batchBytes)}
}

// wait blocks until a batch of this size may be written.
func (l writeLimiter) wait(ctx context.Context, keys, bytes int) error {
	if err := l.keys.WaitN(ctx, keys); err != nil {
		return err
	}
	return l.bytes.WaitN(ctx, min(bytes, l.bytes.Burst()))
}

// run replicates until ctx is done. It reports failures and retries with backoff.
func (w *worker) run(ctx context.Context) {
	defer w.report(nil)
	backoff := retry.Backoff{Min: retryMin, Jitter: true}
	for {
		w.caughtUp = false
		err := w.follow(ctx)
		if ctx.Err() != nil {
			return
		}
		if errors.Is(err, errFullSyncDue) {
			backoff.Reset()
			continue
		}
		if w.caughtUp {
			backoff.Reset()
		}
		backoff.Max = retryMax
		if rpc.CodeOf(err) == rpc.NoDatacenter {
			backoff.Max = retryUnreachable
		}
		w.status.recordFailure(err)
		w.Counts.Failures.Inc()
		w.report(err)
		if backoff.Sleep(ctx) != nil {
			return
		}
	}
}

func (w *worker) report(err error) {
	w.Problems.Report(problem.KVReplicationFailed, w.rule.Destination+" from "+w.rule.Datacenter, err)
}

// The reasons for which a worker closes its own stream.
var (
	errFullSyncDue   = errors.New("full key comparison required")
	errSuperseded    = errors.New("replication rule was changed or advanced concurrently")
	errStreamTimeout = fmt.Errorf("no response from the source datacenter for %s", streamTimeout)
)

// follow opens a stream from the source datacenter and applies its pages until an error occurs.
func (w *worker) follow(ctx context.Context) error {
	row := rules.Get(w.Log.DB().ReadUnwatched(), w.rule.key())
	if row == nil || !row.Rule.same(w.rule) {
		return errSuperseded
	}
	w.stored, w.progress, w.storedAt = *row, *row, time.Now()
	w.status.setProgress(&w.progress)
	q := &Follow{Prefix: w.rule.Source, Exclude: w.rule.Exclude, Epoch: row.Epoch, Since: row.Index, Floor: row.Floor, After: row.Cursor}
	if w.fullSyncDue() || row.Floor > 0 {
		q.Since = 0
	}
	args, err := q.MarshalMsg(nil)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	watchdog := time.AfterFunc(streamTimeout, func() { cancel(errStreamTimeout) })
	defer watchdog.Stop()
	var localErr error // an error of this datacenter, as opposed to the source
	err = w.Stream(ctx, rpc.Header{Token: w.feed.Token, Datacenter: w.rule.Datacenter}, args, func(body []byte) error {
		watchdog.Stop()
		defer watchdog.Reset(streamTimeout)
		p := new(Page)
		if err := rpc.Decode(body, p); err != nil {
			return fmt.Errorf("decode replication page: %w", err)
		}
		localErr = w.handlePage(ctx, p)
		return localErr
	})
	if cause := context.Cause(ctx); errors.Is(cause, errStreamTimeout) {
		return cause
	}
	if localErr == nil && rpc.CodeOf(err) == rpc.PermissionDenied {
		return fmt.Errorf("token: %w", err)
	}
	return err
}

// fullSyncDue reports whether it is time for the periodic comparison of all keys.
func (w *worker) fullSyncDue() bool {
	return w.feed.Compare > 0 && !time.Now().Before(w.nextFullSync)
}

// handlePage checks that a page has the right origin, continues the stream and forms no replication cycle, and applies it.
func (w *worker) handlePage(ctx context.Context, p *Page) error {
	if err := w.CheckOrigin(ctx, replicator.Source{Role: replicator.RoleKV, Datacenter: w.rule.Datacenter}, p.Origin); err != nil {
		return err
	}
	w.status.setSourceIndex(p.Index)
	w.comparing = p.Full
	next := w.progress
	if !slices.Equal(next.Upstream, p.Upstream) {
		next.Upstream = p.Upstream
		if err := w.write(ctx, next, nil, 0); err != nil {
			return err
		}
	}
	if err := w.checkCycle(); err != nil {
		return err
	}
	switch {
	case p.Full && p.First:
		next.Floor, next.Cursor = p.Index, ""
		if next.Epoch != p.Epoch {
			next.Epoch, next.Index = p.Epoch, 0
		}
		w.status.startFullSync()
	case p.Epoch != next.Epoch:
		return fmt.Errorf("source sent changes for state %q, but the replica is based on state %q", p.Epoch, next.Epoch)
	case p.Full && p.From != next.Cursor:
		return fmt.Errorf("source resumed after %q, but the replica is at %q", p.From, next.Cursor)
	}
	if err := w.applyPage(ctx, p, next); err != nil {
		return err
	}
	if p.End {
		w.markSynced(p)
		if !p.Full && w.fullSyncDue() {
			return errFullSyncDue
		}
	}
	return nil
}

// markSynced records that the replica has caught up with the source.
func (w *worker) markSynced(p *Page) {
	w.caughtUp = true
	w.report(nil)
	if p.Full {
		w.nextFullSync = time.Now().Add(w.feed.Compare)
	}
	if recovered := w.status.recordSynced(); recovered {
		w.logger.Info("KV replication is in sync", "index", p.Index)
	}
}

// checkCycle returns a *LoopError if the source's keys originate from the rule's own destination.
func (w *worker) checkCycle() error {
	for _, h := range w.progress.Upstream {
		if h.Datacenter == w.Datacenter && w.rule.target().overlaps(keyRange{prefix: h.Prefix}) {
			return &LoopError{Rule: *w.rule, From: h.Prefix, Here: w.Datacenter}
		}
	}
	return nil
}

// A LoopError reports a replication cycle.
type LoopError struct {
	Rule Rule
	From string // local prefix from which the source's keys originate
	Here string // name of the local datacenter
}

func (e *LoopError) Error() string {
	return fmt.Sprintf("replication cycle: %q in datacenter %s is itself replicated, directly or indirectly, from %q in this datacenter, %s; remove one of the rules, or change its destination to a prefix that no other rule reads",
		e.Rule.Source, e.Rule.Datacenter, e.From, e.Here)
}

// applyPage writes the changes of a page in batches. next is the progress before the page.
func (w *worker) applyPage(ctx context.Context, p *Page, next Progress) error {
	tx := w.Log.DB().ReadUnwatched()
	var ops []Op
	size := 0
	for op := range w.ops(tx, p) {
		if op.Key == "" || !op.needed(tx) {
			continue
		}
		ops = append(ops, op)
		size += len(op.Key) + len(op.Value) + itemBytes
		if size < batchBytes && len(ops) < batchOps {
			continue
		}
		if p.Full {
			next.Cursor = op.Key[len(w.rule.Destination):]
		}
		if err := w.write(ctx, next, ops, size); err != nil {
			return err
		}
		ops, size = nil, 0
	}
	switch {
	case p.Full && p.End:
		next.Index, next.Floor, next.Cursor = next.Floor, 0, ""
	case p.Full:
		next.Cursor = p.Last
	case p.End:
		next.Index = p.Index
	}
	first := w.stored.Index == 0 && next.Index > 0
	if len(ops) > 0 || first || w.stored.Epoch != next.Epoch || time.Since(w.storedAt) >= checkpointInterval && !next.same(&w.stored) {
		return w.write(ctx, next, ops, size)
	}
	w.progress = next
	w.status.setProgress(&next)
	return nil
}

// ops yields the operations for a page. For a full sync, it merges the page with the local keys in the page's range, in key order,
// and deletes those that the source lacks. Excluded keys are never touched, even if the source sends them.
func (w *worker) ops(tx *state.Tx, p *Page) iter.Seq[Op] {
	dest := w.rule.Destination
	put := func(i *Item) Op { return Op{Key: dest + i.Key, Flags: i.Flags, Value: i.Value} }
	return func(yield func(Op) bool) {
		items := slices.DeleteFunc(p.Items, func(i Item) bool { return w.rule.excludes(i.Key) })
		if p.Full {
			for e := range kv.Entries.From(tx, dest+p.From) {
				suffix, underDest := strings.CutPrefix(e.Key, dest)
				if !underDest || !p.End && suffix > p.Last {
					break
				}
				if !p.First && suffix <= p.From {
					continue
				}
				for ; len(items) > 0 && items[0].Key < suffix; items = items[1:] {
					if !yield(put(&items[0])) {
						return
					}
				}
				if keep := len(items) > 0 && items[0].Key == suffix || w.rule.excludes(suffix); !keep && !yield(Op{Key: e.Key, Delete: true}) {
					return
				}
			}
		}
		for i := range items {
			if !yield(put(&items[i])) {
				return
			}
		}
		for _, suffix := range p.Deleted {
			if !w.rule.excludes(suffix) && !yield(Op{Key: dest + suffix, Delete: true}) {
				return
			}
		}
	}
}

// write authorizes, rate limits and commits one batch together with the progress that it achieves.
func (w *worker) write(ctx context.Context, next Progress, ops []Op, size int) error {
	az, err := w.Resolve(ctx, w.feed.WriteToken)
	if err != nil {
		return fmt.Errorf("write_token: %w", err)
	}
	deleted := 0
	for i := range ops {
		if err := acl.Require(az, acl.Key, ops[i].Key, acl.Write); err != nil {
			return fmt.Errorf("write_token: %w", err)
		}
		if ops[i].Delete {
			deleted++
		}
	}
	if err := w.limiter.wait(ctx, len(ops), size); err != nil {
		return err
	}
	result, err := w.Log.Apply(ctx, &Batch{Seen: w.stored.ModifyIndex, Next: next, Ops: ops})
	if err != nil {
		return err
	}
	index := result.(uint64)
	if index == 0 {
		return errSuperseded
	}
	next.ModifyIndex = index
	w.stored, w.progress, w.storedAt = next, next, time.Now()
	w.status.recordBatch(&next, len(ops)-deleted, deleted)
	w.Counts.Written.Add(float64(len(ops) - deleted))
	w.Counts.Deleted.Add(float64(deleted))
	if w.comparing && deleted > 0 {
		w.logger.Info("KV replication deleted keys", "count", deleted, "reason", "a full sync did not find them in the source datacenter")
	}
	return nil
}
