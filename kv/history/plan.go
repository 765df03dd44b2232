package history

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/state/scan"
	"lictor/kv"
	"lictor/kv/revision"
)

//msgp:ignore keyStatus
//go:generate go tool msgp -o plan_gen.go -tests=false -io=false

// PlanMethod returns one page of the changes that roll a prefix back. It changes nothing.
var PlanMethod = rpc.Method[PlanRequest, Plan]{Name: "KVHistory.Plan", Idempotent: true, ReadOnly: true,
	Class: rpc.ClassOperator, Feature: "KV history"}

// A PlanRequest asks for the state of a prefix at Time, or if that is 0 after the log entry at Index.
type PlanRequest struct {
	Prefix string
	Index  uint64
	Time   int64  // Unix nanoseconds
	After  string // the Next of the previous page
	Limit  int    // of the keys that one page examines
	Live   string // LiveSkip, LiveInclude or ""
}

// A Plan is one page, in key order.
type Plan struct {
	Index       uint64    // the index that the request stands for
	Changes     []Change  `msg:"Changes,allownil"`
	Skipped     []Skipped `msg:"Skipped,allownil"`     // the keys that the rollback leaves alone
	Denied      []string  `msg:"Denied,allownil"`      // keys that differ, and that the token may not write
	Unreachable []string  `msg:"Unreachable,allownil"` // keys whose state at the target is unknown
	UnknownTTL  []string  `msg:"UnknownTTL,allownil"`  // keys that Changes recreate without a TTL, although they may have had one
	Incomplete  bool      // further keys may differ that the plan cannot name
	Next        string    // the After of the next page, or ""
}

// A Skipped key differs from the target, and is left alone because it belongs to a live process.
type Skipped struct{ Key, Reason string }

// Plan serves PlanMethod. It needs the permissions of a recursive read.
func (s *Service) Plan(ctx context.Context, az acl.Authorizer, q *PlanRequest) (Plan, error) {
	if err := acl.Require(az, acl.Key, q.Prefix, acl.List); err != nil {
		return Plan{}, err
	}
	if q.Limit < 1 || q.Limit > MaxChanges {
		return Plan{}, rpc.Errorf(rpc.Invalid, "Invalid limit %d: use 1 to %d", q.Limit, MaxChanges)
	}
	if q.Live != "" && q.Live != LiveSkip && q.Live != LiveInclude {
		return Plan{}, rpc.Errorf(rpc.Invalid, "Invalid live %q: use %s or %s", q.Live, LiveSkip, LiveInclude)
	}
	if _, err := s.Log.ReadBarrier(ctx, state.ReadOptions{}); err != nil {
		return Plan{}, err
	}
	return scan.Value(ctx, s.Log.DB(), az, func(tx *state.Tx) (Plan, error) { return q.plan(tx, az) })
}

func (q *PlanRequest) plan(tx *state.Tx, az acl.Authorizer) (Plan, error) {
	settings := settingsOver(tx, q.Prefix)
	if len(settings) == 0 {
		return Plan{}, rpc.Errorf(rpc.Invalid, "KV history is not enabled for prefix %q: roll back from a snapshot instead", q.Prefix)
	}
	to, from, err := q.start(tx)
	if err != nil {
		return Plan{}, err
	}
	if err := to.checkRestore(tx); err != nil {
		return Plan{}, err
	}
	p := Plan{Index: to.low, Changes: []Change{}, Skipped: []Skipped{}, Denied: []string{}, Unreachable: []string{}, UnknownTTL: []string{}}
	p.Incomplete = to.mayMissKeys(tx, q.Prefix, settings)
	examined := 0
	for key, ok := nextKey(tx, from); ok && strings.HasPrefix(key, q.Prefix); key, ok = nextKey(tx, key+"\x00") {
		switch {
		case !az.Allow(acl.Key, key, acl.Read):
			p.Incomplete = true
		case examined == q.Limit:
			p.Next = fmt.Sprintf("%d:%d:%s", to.low, to.high, url.QueryEscape(key))
			return p, nil
		default:
			examined++
			p.add(tx, az, key, to, q.Live)
		}
	}
	return p, nil
}

// start returns the target and the first key of the page. Later pages take both from After, so that all have the same target.
func (q *PlanRequest) start(tx *state.Tx) (to target, from string, err error) {
	switch {
	case q.After != "":
		parts := append(strings.SplitN(q.After, ":", 3), "", "")
		low, lowErr := strconv.ParseUint(parts[0], 10, 64)
		high, highErr := strconv.ParseUint(parts[1], 10, 64)
		key, keyErr := url.QueryUnescape(parts[2])
		if errors.Join(lowErr, highErr, keyErr) != nil || !strings.HasPrefix(key, q.Prefix) {
			return to, "", rpc.Errorf(rpc.Invalid, "Invalid after %q: use the Next of the previous page", q.After)
		}
		return target{low, high}, key, nil
	case q.Time > time.Now().UnixNano():
		return to, "", rpc.Errorf(rpc.Invalid, "the time %s is in the future", time.Unix(0, q.Time).UTC().Format(time.RFC3339))
	case q.Time != 0:
		to.low, to.high = revision.IndexesAt(tx, q.Time, time.Now().UnixNano())
		return to, q.Prefix, nil
	case q.Index == 0:
		return to, "", rpc.Errorf(rpc.Invalid, "the index must be at least 1")
	case q.Index > tx.Applied():
		return to, "", rpc.Errorf(rpc.Invalid, "the index %d is in the future: the current index is %d", q.Index, tx.Applied())
	}
	return target{q.Index, q.Index}, q.Prefix, nil
}

// nextKey returns the lowest key that is at least from and has an entry, a tombstone or a revision.
func nextKey(tx *state.Tx, from string) (next string, found bool) {
	next, found = revision.FirstKeyFrom(tx, from)
	consider := func(key string) {
		if !found || key < next {
			next, found = key, true
		}
	}
	for e := range kv.Entries.From(tx, from) {
		consider(e.Key)
		break
	}
	for t := range kv.Tombstones.From(tx, from) {
		consider(t.Key)
		break
	}
	return next, found
}

// add plans the rollback of one key.
func (p *Plan) add(tx *state.Tx, az acl.Authorizer, key string, to target, live string) {
	change, status := changeFor(tx, key, to)
	switch {
	case status == unchanged:
	case status == unknown || !utf8.ValidString(key): // JSON would turn any other name into that of a different key
		p.Unreachable = append(p.Unreachable, key)
	case change.Live != "" && live == LiveSkip:
		p.Skipped = append(p.Skipped, Skipped{key, change.Live})
	case change.Live != "" && live == "", status == losesTTL:
		p.Unreachable = append(p.Unreachable, key)
	case live != "" && !az.Allow(acl.Key, key, acl.Write):
		p.Denied = append(p.Denied, key)
	default:
		p.Changes = append(p.Changes, change)
		if status == mayLoseTTL {
			p.UnknownTTL = append(p.UnknownTTL, key)
		}
	}
}

// A keyStatus says whether a key can be returned to its state at the target.
type keyStatus uint8

const (
	unchanged keyStatus = iota
	revertible
	mayLoseTTL // the change recreates a key from a revision that did not record its TTL
	losesTTL   // the change would make a temporary key permanent
	unknown
)

// changeFor returns the change that returns a key to its state at the target.
func changeFor(tx *state.Tx, key string, to target) (Change, keyStatus) {
	e, past := kv.Entries.Get(tx, key), revision.PastOf(tx, key)
	was, known := to.stateOf(tx, key, past)
	if !known {
		return Change{}, unknown
	}
	if was == nil && e == nil {
		return Change{}, unchanged
	}
	change := Change{Key: key, Action: ActionDelete, Live: LiveReason(e, was)}
	if change.Live == "" && past.LockedAfter(to.low) {
		change.Live = ReasonWasLocked
	}
	if e != nil {
		change.ModifyIndex, change.Locked = e.ModifyIndex, e.Session != ""
	}
	if was == nil {
		return change, revertible
	}
	wanted := *was
	wanted.TTL = was.TTLOr(ttlOf(e))
	if e != nil && wanted.SameState(e.InitialRevision()) {
		return Change{}, unchanged
	}
	change.Action, change.Revision = ActionRevert, was.Index
	if e == nil {
		change.Action = ActionRestore
	}
	ttlUnknown := wanted.TTL == "" && !was.TTLKnown && past.Expired(was.Index)
	ttlUnsupported := wanted.TTL != "" && !revision.Bounded(tx)
	if ttlUnknown || ttlUnsupported {
		change.Live = cmp.Or(change.Live, ReasonTTL)
		return change, losesTTL
	}
	if e == nil && !was.TTLKnown {
		return change, mayLoseTTL
	}
	return change, revertible
}
