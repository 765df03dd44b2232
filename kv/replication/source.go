package replication

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"lictor/internal/acl"
	"lictor/internal/foundation/retry"
	"lictor/internal/replicator"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/kv"
)

//msgp:ignore Source stream
//go:generate go tool msgp -o source_gen.go -tests=false -io=false

// FollowMethod is the streaming RPC that takes a Follow and returns Pages.
const FollowMethod = "KVReplication.Follow"

// Follow requests the keys under Prefix and all later changes. If Epoch matches the source's state and all deletions after Since
// still have tombstones, the source sends only the changes after Since. Otherwise it starts with a full sync.
type Follow struct {
	Prefix  string
	Exclude []string `msg:"Exclude,allownil"`
	Epoch   string
	Since   uint64 // 0 requests a full sync
	Floor   uint64 // if not 0, resumes a full sync: the keys after After, then the changes after Floor
	After   string // a key without Prefix
}

// A Page is one message of a Follow stream. Its keys are sorted and omit the prefix.
type Page struct {
	Origin *replicator.Origin `msg:"Origin,omitempty"`

	Epoch    string
	Index    uint64   // index of the source state that the page describes
	Upstream []Hop    `msg:"Upstream,allownil"` // where the source's keys are replicated from, if anywhere
	Full     bool     // Items are all keys in (From, Last]; otherwise Items and Deleted are changes
	First    bool     // first page of a full sync: ignore From
	From     string   // full sync only
	Last     string   // full sync only; with End, the range has no upper bound
	End      bool     // the stream is complete up to Index; later pages carry newer changes
	Items    []Item   `msg:"Items,allownil"`
	Deleted  []string `msg:"Deleted,allownil"`
}

// An Item holds the replicated fields of a KV entry.
type Item struct {
	Key   string
	Flags uint64
	Value []byte `msg:"Value,allownil"`
}

// A page is sent as soon as it reaches pageBytes or pageKeys.
const (
	pageBytes = 256 << 10
	pageKeys  = 1024
	itemBytes = 32 // estimated overhead of an item, besides its key and value
)

// Heartbeat is how long an idle stream waits for a change before it sends an empty page.
const Heartbeat = 5 * time.Second

// Finding changes scans the whole prefix. To limit CPU use, a stream then pauses for pauseFactor times as long as the scan took,
// between pauseMin and Heartbeat.
const (
	pauseFactor = 4
	pauseMin    = 10 * time.Millisecond
)

// A Source serves FollowMethod on a server.
type Source struct {
	Log state.Log
	// Cluster returns the ID of the cluster to which the state belongs.
	Cluster func(tx *state.Tx) string
	Origin  func(tx *state.Tx) *replicator.Origin
}

// A stream is the source's state for one Follow request.
type stream struct {
	*Follow
	source   *Source
	az       acl.Authorizer
	send     func(*Page) error
	tx       *state.Tx     // the state from which the last page was sent
	epoch    string        // epoch of tx; "" before the first page
	since    uint64        // index of tx
	sendTime time.Duration // time spent in send since the last pause
}

// Follow streams pages until ctx is done, send fails, the server loses its leader, or the token cannot read one of the keys. It
// calls resolve again whenever the token's permissions may have changed. At most one page is buffered, and nothing is read while
// send blocks.
func (s *Source) Follow(ctx context.Context, resolve func(context.Context) (acl.Authorizer, error), q *Follow, send func(*Page) error) error {
	if err := q.validate(); err != nil {
		return err
	}
	if _, err := s.Log.ReadBarrier(ctx, state.ReadOptions{}); err != nil {
		return err
	}
	st := &stream{Follow: q, source: s}
	st.send = func(p *Page) error {
		start := time.Now()
		defer func() { st.sendTime += time.Since(start) }()
		return send(p)
	}
	for {
		if st.az == nil || !acl.Fresh(st.az) {
			var err error
			if st.az, err = resolve(ctx); err != nil {
				return err
			}
			if err := acl.Require(st.az, acl.Key, q.Prefix, acl.List); err != nil {
				return err
			}
		}
		start := time.Now()
		st.sendTime = 0
		if err := st.advance(); err != nil {
			return err
		}
		busy := time.Since(start) - st.sendTime
		if err := st.wait(ctx, min(max(pauseMin, pauseFactor*busy), Heartbeat)); err != nil {
			return err
		}
	}
}

func (q *Follow) validate() error {
	for _, e := range q.Exclude {
		if !strings.HasPrefix(e, q.Prefix) {
			return rpc.Errorf(rpc.Invalid, "excluded prefix %q is not under %q", e, q.Prefix)
		}
	}
	return nil
}

// wait sleeps for pause, and then blocks for up to a Heartbeat until a key under the prefix changes.
func (st *stream) wait(ctx context.Context, pause time.Duration) error {
	if err := retry.Sleep(ctx, pause); err != nil {
		return err
	}
	heartbeat, cancel := context.WithTimeout(ctx, Heartbeat)
	defer cancel()
	_ = st.tx.Watch().Wait(heartbeat) // a timeout is expected, and ctx is checked below
	if ctx.Err() != nil {
		return ctx.Err()
	}
	_, err := st.source.Log.ReadBarrier(ctx, state.ReadOptions{Consistency: state.Stale, MaxStale: 2 * Heartbeat})
	return err
}

// advance sends the changes since the previous call, an empty page if there are none, or a full sync if they cannot be determined.
func (st *stream) advance() error {
	tx := st.source.Log.DB().Read()
	old := st.tx
	idle := old != nil && !old.Watch().Fired() // checked after tx was opened, so tx has no newer changes under the prefix
	index := max(tx.Unwatched().Changed(kv.Entries.Name(), kv.Tombstones.Name()), 1)
	page := &Page{Epoch: st.source.epoch(tx), Index: index, Upstream: upstream(tx.Unwatched(), keyRange{st.Prefix, st.Exclude})}
	page.Origin = st.source.Origin(tx.Unwatched())
	_ = kv.Entries.Prefix(tx, "id", st.Prefix) // watches the prefix without reading it
	prevEpoch, since := st.epoch, st.since
	st.tx, st.epoch, st.since = tx, page.Epoch, index
	switch {
	case idle:
		page.End = true
		return st.send(page)
	case prevEpoch == page.Epoch:
		return st.sendChanges(page, since, old)
	case old == nil && st.canResume(page, st.Since):
		return st.sendChanges(page, st.Since, nil)
	case old == nil && st.canResume(page, st.Floor):
		rest := *page
		if err := st.sendFull(page, st.After, false); err != nil {
			return err
		}
		return st.sendChanges(&rest, st.Floor, nil)
	}
	return st.sendFull(page, "", true)
}

// canResume reports whether the current state can supply every change after the client's index since.
func (st *stream) canResume(page *Page, since uint64) bool {
	return since > 0 && st.Epoch == page.Epoch && since <= page.Index && kv.ReapedUpTo(st.tx) <= since
}

// epoch identifies a state's history. Indexes are comparable only within one epoch.
func (s *Source) epoch(tx *state.Tx) string {
	return s.Cluster(tx) + "/" + strconv.FormatUint(tx.Floor(), 10)
}

// sendChanges sends the writes and deletions after the index since. old is the state at that index, or nil if it is not available.
func (st *stream) sendChanges(page *Page, since uint64, old *state.Tx) error {
	size := 0
	unwatched := st.tx.Unwatched()
	for e := range kv.Entries.Prefix(unwatched, "id", st.Prefix) {
		if e.ModifyIndex <= since || st.excludes(e.Key) {
			continue
		}
		if err := st.add(page, e, &size); err != nil {
			return err
		}
	}
	remove := func(key string) error {
		if st.excludes(key) || kv.Entries.Get(unwatched, key) != nil {
			return nil
		}
		if !st.az.Allow(acl.Key, key, acl.Read) {
			return st.denied()
		}
		page.Deleted = append(page.Deleted, key[len(st.Prefix):])
		return st.flushIfFull(page, len(key)+itemBytes, &size)
	}
	if old != nil && kv.ReapedUpTo(st.tx) > since { // tombstones were reaped while the stream was stalled: compare with the old state
		for e := range kv.Entries.Prefix(old.Unwatched(), "id", st.Prefix) {
			if err := remove(e.Key); err != nil {
				return err
			}
		}
	}
	for t := range kv.Tombstones.Prefix(unwatched, "id", st.Prefix) {
		if t.Index > since {
			if err := remove(t.Key); err != nil {
				return err
			}
		}
	}
	page.End = true
	return st.send(page)
}

// sendFull sends a full sync: all keys if first is set, and otherwise those that sort after the given key.
func (st *stream) sendFull(page *Page, after string, first bool) error {
	page.Full, page.First, page.From = true, first, after
	size := 0
	for e := range kv.Entries.Prefix(st.tx.Unwatched(), "id", st.Prefix) {
		if !first && e.Key[len(st.Prefix):] <= after || st.excludes(e.Key) {
			continue
		}
		page.Last = e.Key[len(st.Prefix):]
		if err := st.add(page, e, &size); err != nil {
			return err
		}
	}
	page.End = true
	return st.send(page)
}

func (st *stream) excludes(key string) bool {
	return slices.ContainsFunc(st.Exclude, func(e string) bool { return strings.HasPrefix(key, e) })
}

// denied returns the error for a token that cannot read every key. It does not reveal which key.
func (st *stream) denied() error {
	token := "the anonymous token"
	if accessor := st.az.Accessor(); accessor != "" {
		token = fmt.Sprintf("the token with AccessorID '%s'", accessor)
	}
	return rpc.Errorf(rpc.PermissionDenied, "Permission denied: %s may not read all keys under %q: grant 'key_prefix:read' on that prefix, or exclude the unreadable keys", token, st.Prefix)
}

// add appends an entry to the page, and sends the page if it is full.
func (st *stream) add(page *Page, e *kv.Entry, size *int) error {
	if !st.az.Allow(acl.Key, e.Key, acl.Read) {
		return st.denied()
	}
	page.Items = append(page.Items, Item{Key: e.Key[len(st.Prefix):], Flags: e.Flags, Value: e.Value})
	return st.flushIfFull(page, len(e.Key)+len(e.Value)+itemBytes, size)
}

// flushIfFull adds n bytes to the page's size. If the page is then full, it sends and resets it.
func (st *stream) flushIfFull(page *Page, n int, size *int) error {
	if *size += n; *size < pageBytes && len(page.Items)+len(page.Deleted) < pageKeys {
		return nil
	}
	err := st.send(page)
	page.Items, page.Deleted, page.First, page.From, *size = nil, nil, false, page.Last, 0
	return err
}
