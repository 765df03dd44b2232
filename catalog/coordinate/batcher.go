package coordinate

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"lictor/internal/state"
)

// Batching configures a Batcher. Zero fields use their defaults.
type Batching struct {
	Period     time.Duration // default 5s
	Size       int           // coordinates per Raft entry; default 128
	MaxBatches int           // Raft entries per period; default 5. Excess updates are dropped, and agents resend them.
}

func (b Batching) withDefaults() Batching {
	b.Period = cmp.Or(b.Period, 5*time.Second)
	b.Size = cmp.Or(b.Size, 128)
	b.MaxBatches = cmp.Or(b.MaxBatches, 5)
	return b
}

// A Batcher runs on the leader and writes coordinate updates in batches, so that the Raft write rate does not grow with the
// cluster. Pending updates are lost when it stops; agents resend them.
type Batcher struct {
	cfg     Batching
	log     state.Log
	hasNode func(tx *state.Tx, node string) bool
	onError func(error)

	mu      sync.Mutex // guards pending and dropped
	pending map[string]*Entry
	dropped int
}

// NewBatcher returns a Batcher. hasNode reports whether a node is in the catalog; nil accepts all nodes. onError, which may be nil,
// is called at most once per period if updates were dropped or could not be written.
func NewBatcher(log state.Log, cfg Batching, hasNode func(tx *state.Tx, node string) bool, onError func(error)) *Batcher {
	if onError == nil {
		onError = func(error) {}
	}
	return &Batcher{cfg: cfg.withDefaults(), log: log, hasNode: hasNode, onError: onError, pending: map[string]*Entry{}}
}

// Update queues a coordinate for the next flush, replacing a pending one for the same node and segment. It does not block.
func (b *Batcher) Update(e *Entry) {
	b.mu.Lock()
	defer b.mu.Unlock()
	id := key(e.Node) + e.Segment
	if _, queued := b.pending[id]; !queued && len(b.pending) >= b.cfg.Size*b.cfg.MaxBatches {
		b.dropped++
		return
	}
	b.pending[id] = e
}

// Run flushes the queue once per period until ctx is done.
func (b *Batcher) Run(ctx context.Context) {
	ticker := time.NewTicker(b.cfg.Period)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			if err := b.flush(ctx); err != nil && ctx.Err() == nil {
				b.onError(err)
			}
		case <-ctx.Done():
			return
		}
	}
}

// flush writes the pending updates. It stops at the first failed write.
func (b *Batcher) flush(ctx context.Context) error {
	updates, dropped := b.drain()
	for batch := range slices.Chunk(updates, b.cfg.Size) {
		if _, err := b.log.Apply(ctx, &BatchUpdate{Entries: batch}); err != nil {
			return fmt.Errorf("write the coordinates of %d nodes: %w", len(updates), err)
		}
	}
	if dropped > 0 {
		return fmt.Errorf("dropped %d coordinate updates: the limit per %s is %d", dropped, b.cfg.Period, b.cfg.Size*b.cfg.MaxBatches)
	}
	return nil
}

// drain empties the queue. It returns the changed coordinates of nodes in the catalog, sorted by key, and the number of dropped
// updates.
func (b *Batcher) drain() (updates []*Entry, dropped int) {
	b.mu.Lock()
	pending := b.pending
	dropped, b.dropped, b.pending = b.dropped, 0, map[string]*Entry{}
	b.mu.Unlock()
	if len(pending) == 0 {
		return nil, dropped
	}
	tx := b.log.DB().Read()
	for _, e := range pending {
		if (b.hasNode == nil || b.hasNode(tx, e.Node)) && !isStored(tx, e) {
			updates = append(updates, e)
		}
	}
	slices.SortFunc(updates, func(x, y *Entry) int {
		return cmp.Or(strings.Compare(key(x.Node), key(y.Node)), strings.Compare(x.Segment, y.Segment))
	})
	return updates, dropped
}
