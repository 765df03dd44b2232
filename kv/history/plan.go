package history

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/kv"
	"lictor/kv/revision"
)

//msgp:ignore target
//go:generate go tool msgp -o plan_gen.go -tests=false -io=false

// PlanMethod returns one page of the changes that roll a prefix back. It changes nothing.
var PlanMethod = rpc.Method[PlanRequest, Plan]{Name: "KVHistory.Plan", Idempotent: true, ReadOnly: true, Feature: "KV history"}

// A PlanRequest asks for the state of a prefix at Time, or if that is 0 after the log entry at Index.
type PlanRequest struct {
	Prefix string
	Index  uint64
	Time   int64  // Unix nanoseconds
	After  string // the Next of the previous page
	Limit  int    // of the keys that one page examines
}

// A Plan is one page, in key order.
type Plan struct {
	Index       uint64   // the index that the request stands for
	Changes     []Change `msg:"Changes,allownil"`
	Unreachable []string `msg:"Unreachable,allownil"` // keys whose state at the target is unknown
	Incomplete  bool     // further keys may differ that the plan cannot name
	Next        string   // the After of the next page, or ""
}

// A target is a range of log indexes that holds the one to roll back to. A time gives a range, because not every log entry has
// one. The plan acts on a key only if it had the same state at both ends.
type target struct{ low, high uint64 }

// Plan serves PlanMethod. It needs the permissions of a recursive read.
func (s *Service) Plan(ctx context.Context, az acl.Authorizer, q *PlanRequest) (Plan, error) {
	if err := acl.Require(az, acl.Key, q.Prefix, acl.List); err != nil {
		return Plan{}, err
	}
	if q.Limit < 1 || q.Limit > MaxChanges {
		return Plan{}, rpc.Errorf(rpc.Invalid, "Invalid limit %d: use 1 to %d", q.Limit, MaxChanges)
	}
	if _, err := s.Log.ReadBarrier(ctx, state.ReadOptions{}); err != nil {
		return Plan{}, err
	}
	return q.plan(s.Log.DB().Read().Unwatched(), az)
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
	p := Plan{Index: to.low, Changes: []Change{}, Unreachable: []string{}, Incomplete: to.mayMissKeys(tx, q.Prefix, settings)}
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
			p.add(tx, key, to)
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

// settingsOver returns the settings that apply to any key under a prefix.
func settingsOver(tx *state.Tx, prefix string) []*revision.Setting {
	enclosing := revision.SettingFor(tx, prefix)
	return slices.DeleteFunc(revision.Settings(tx), func(s *revision.Setting) bool { return s != enclosing && !strings.HasPrefix(s.Prefix, prefix) })
}

// mayMissKeys reports whether a key may have existed at the target and left neither a revision nor a tombstone.
func (to target) mayMissKeys(tx *state.Tx, prefix string, settings []*revision.Setting) bool {
	if to.low < tx.Restored() { // the restore discarded the history after its snapshot
		return true
	}
	lostDeletion := func(s *revision.Setting) bool { return to.low < s.Horizon(tx) }
	return to.low < kv.ReapedUpTo(tx) && (revision.SettingFor(tx, prefix) == nil || slices.ContainsFunc(settings, lostDeletion))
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
func (p *Plan) add(tx *state.Tx, key string, to target) {
	e, past := kv.Entries.Get(tx, key), revision.PastOf(tx, key)
	was, known := stateAt(tx, key, past, to.low)
	if to.high != to.low {
		later, alsoKnown := stateAt(tx, key, past, to.high)
		known = known && alsoKnown && (was == nil) == (later == nil) && (was == nil || was.Index == later.Index)
	}
	change := Change{Key: key, Action: ActionDelete}
	if e != nil {
		change.ModifyIndex, change.Locked = e.ModifyIndex, e.Session != ""
	}
	switch {
	case !known:
	case was == nil && e == nil, was != nil && e != nil && e.Flags == was.Flags && bytes.Equal(e.Value, was.Value):
		return
	case was != nil && e == nil:
		change.Action, change.Revision = ActionRestore, was.Index
	case was != nil:
		change.Action, change.Revision = ActionRevert, was.Index
	}
	if known && utf8.ValidString(key) { // JSON would turn any other name into that of a different key
		p.Changes = append(p.Changes, change)
	} else {
		p.Unreachable = append(p.Unreachable, key)
	}
}

// stateAt returns the value that a key had at an index, or nil if it did not exist. known is false unless that is certain.
func stateAt(tx *state.Tx, key string, past revision.Past, index uint64) (was *revision.Revision, known bool) {
	if r := past.At(index); r != nil {
		if r.Deleted() {
			return nil, true
		}
		return r, true
	}
	e := kv.Entries.Get(tx, key)
	if e != nil && e.ModifyIndex <= index {
		return e.InitialRevision(), true
	}
	tombstone := kv.Tombstones.Get(tx, key)
	if e == nil && tombstone != nil && tombstone.Index <= index {
		return nil, true
	}
	// What remains is to prove that the key was created later, and that no earlier key of that name was deleted since the index.
	setting := revision.SettingFor(tx, key)
	if setting == nil {
		return nil, false
	}
	neverDeleted := index >= kv.ReapedUpTo(tx) && (tombstone == nil || tombstone.Index <= index)
	if !neverDeleted && index < setting.Horizon(tx) {
		return nil, false
	}
	return nil, past.CreatedAfter(index) || !past.HasDeletion() && (e == nil || e.CreateIndex > index)
}
