package revision

import (
	"cmp"
	"slices"
	"time"

	"lictor/internal/state"
)

// Record stores a change of a key to which s applies. before is the previous value, or nil for a new key. after needs no index,
// time or accessor. Of several changes in one transaction, the last one is retained.
func (s *Setting) Record(tx *state.Tx, before *Revision, after Revision) {
	tx.Grows()
	now := s.now(tx)
	before, after = s.storable(tx, before), *s.storable(tx, &after)
	stored := recordsOf(tx, after.Key)
	switch {
	case before == nil:
	case len(stored) == 0:
		stored = append(stored, s.putInitial(tx, before))
	default:
		stored[len(stored)-1] = complete(tx, stored[len(stored)-1], before)
	}
	if before == nil || after.Deleted() || !before.SameState(&after) {
		origin := tx.Origin()
		after.Index, after.AccessorID, after.Author, after.Note = tx.Index(), origin.Accessor, origin.Author, origin.Note
		after.Time = time.Unix(0, now).UTC().Format(time.RFC3339Nano)
		s.append(tx, stored, &record{Revision: after, Prefix: s.Prefix, Since: now}, before == nil)
	}
	s.limitCount(tx, after.Key)
	s.limitBytes(tx)
}

// complete updates a key's newest record with what its entry shows: a lock that came after the write, and a TTL that was not recorded.
func complete(tx *state.Tx, newest *record, entry *Revision) *record {
	lacksTTL := entry.TTLKnown && !newest.Revision.TTLKnown
	lacksLock := entry.Locked && !newest.Revision.Locked
	if !lacksTTL && !lacksLock {
		return newest
	}
	updated := *newest
	updated.Revision.TTL, updated.Revision.TTLKnown = entry.TTL, true
	updated.Revision.Locked = entry.Locked || newest.Revision.Locked
	put(tx, &updated)
	return &updated
}

// now returns the time of the current command. A write that was in flight while history was being enabled has none.
func (s *Setting) now(tx *state.Tx) int64 { return cmp.Or(tx.Origin().Time, s.usage(tx).Enabled) }

func (s *Setting) usage(tx *state.Tx) *usage { return usages.Get(tx, exact(s.Prefix)) }

func (s *Setting) putInitial(tx *state.Tx, initial *Revision) *record {
	r := &record{Revision: *initial, Prefix: s.Prefix, Since: s.now(tx), Class: s.classOf(tx, initial)}
	put(tx, r)
	return r
}

// append stores next as the successor of a key's stored records. created says that the key does not exist now.
func (s *Setting) append(tx *state.Tx, stored []*record, next *record, created bool) {
	undo := s.usage(tx).Started != nil
	next.Created, next.Class = undo && created, s.classOf(tx, &next.Revision)
	if len(stored) == 0 {
		put(tx, next)
		return
	}
	last := *stored[len(stored)-1]
	sameEntry := last.Revision.Index == next.Revision.Index // then next replaces last
	next.Since = max(next.Since, last.Since)                // keeps a key's revisions in eviction order if the clock goes back
	last.Since = next.Since
	if undo && sameEntry {
		next.Created, next.Recreated = last.Created, last.Recreated || (created && !last.Created)
	} else if undo {
		last.Replaced = next.Revision.Index
	}
	if last.Class == held && !last.Pinned {
		last.Class = s.classOf(tx, &last.Revision)
	}
	put(tx, &last)
	stored[len(stored)-1] = &last
	replacesValue := !created && !sameEntry && !last.Pinned
	if undo && replacesValue && s.usage(tx).Bounded {
		s.holdPrevious(tx, stored, &next.Revision)
	}
	// The newest record must outlive the held ones, because it stands for the key's current state.
	if slices.ContainsFunc(stored, func(r *record) bool { return r.Pinned || r.Overwritten }) {
		next.Class = held
	}
	put(tx, next)
}

// SetOp changes the Op of the revision that the current command recorded for a key, if any.
func SetOp(tx *state.Tx, key, op string) {
	if r := records.Get(tx, recordID(key, tx.Index())); r != nil {
		changed := *r
		changed.Revision.Op = op
		records.Insert(tx, &changed)
	}
}

// Enable stores a setting, takes over the revisions to which it now applies and enforces its count and size limits.
func (s *Setting) Enable(tx *state.Tx, now int64) {
	if SettingAt(tx, s.Prefix) == nil {
		u := &usage{Prefix: s.Prefix, Enabled: now, Bounded: Bounded(tx)}
		if parent := SettingFor(tx, s.Prefix); parent != nil {
			inherited := parent.usage(tx)
			u.Started, u.Horizon, u.Removed = inherited.Started, inherited.Horizon, inherited.Removed
		}
		usages.Insert(tx, u)
	}
	settings.Insert(tx, s)
	for r := range records.Prefix(tx, "id", escape(s.Prefix)) {
		if len(r.Prefix) < len(s.Prefix) {
			moved := *r
			moved.Prefix = s.Prefix
			put(tx, &moved)
		}
	}
	for r := range Newest(tx, s.Prefix) {
		SettingFor(tx, r.Key).limitCount(tx, r.Key)
	}
	s.limitBytes(tx)
}

// Disable removes the setting and the revisions to which it applied.
func (s *Setting) Disable(tx *state.Tx) {
	for r := range records.Prefix(tx, "age", exact(s.Prefix)) {
		records.Delete(tx, r)
	}
	usages.Delete(tx, &usage{Prefix: s.Prefix})
	settings.Delete(tx, s)
	if parent := SettingFor(tx, s.Prefix); parent != nil && parent.usage(tx).Started != nil {
		changeUsage(tx, parent.Prefix, func(u *usage) { u.Horizon = tx.Index() })
	}
}

// Purge removes the revisions of a key, or of all keys under a prefix.
func Purge(tx *state.Tx, key string, recurse bool) {
	id := exact(key)
	if recurse {
		id = escape(key)
	}
	for r := range records.Prefix(tx, "id", id) {
		remove(tx, r)
	}
}

// HasExpired reports whether a revision is older than MaxAge at now, in Unix nanoseconds.
func (s *Setting) HasExpired(tx *state.Tx, now int64) bool {
	age, _ := time.ParseDuration(s.MaxAge) // validated before it was stored
	r := s.oldest(tx, ordinary, large, held)
	return r != nil && now-r.Since > int64(age)
}

// EvictOldest removes the oldest revision, which must exist.
func (s *Setting) EvictOldest(tx *state.Tx) {
	r := s.oldest(tx, ordinary, large, held)
	remove(tx, r)
	dropLeadingDeletions(tx, recordsOf(tx, r.Revision.Key))
}

// oldest returns the oldest record of the given classes, or nil.
func (s *Setting) oldest(tx *state.Tx, classes ...class) (oldest *record) {
	for _, c := range classes {
		r := records.First(tx, "age", classKey(s.Prefix, c))
		if r != nil && (oldest == nil || cmp.Or(cmp.Compare(r.Since, oldest.Since), cmp.Compare(r.Revision.Index, oldest.Revision.Index)) < 0) {
			oldest = r
		}
	}
	return oldest
}

// classOf returns the class of a record that is not held. A record is large if a few keys of its size could fill the history.
func (s *Setting) classOf(tx *state.Tx, r *Revision) class {
	const minLarge, keys = 1024, 32
	if r.Size() > max(minLarge, s.MaxBytes/int64(s.MaxRevisions)/keys) && s.usage(tx).Started != nil {
		return large
	}
	return ordinary
}

func (s *Setting) limitBytes(tx *state.Tx) {
	for u := s.usage(tx); u.Bytes-u.HeldBytes > s.MaxBytes; u = s.usage(tx) {
		victim := s.oldest(tx, ordinary, large)
		if u.LargeBytes > s.MaxBytes/2 {
			victim = s.oldest(tx, large)
		}
		s.evict(tx, victim)
	}
}

// evict removes a record for the byte limit, with the older ones of its key that are not held.
func (s *Setting) evict(tx *state.Tx, victim *record) {
	var count uint64
	for _, r := range recordsOf(tx, victim.Revision.Key) {
		if r == victim || (r.Revision.Index < victim.Revision.Index && r.Class != held) {
			remove(tx, r)
			count++
		}
	}
	dropLeadingDeletions(tx, recordsOf(tx, victim.Revision.Key))
	if s.usage(tx).Started != nil {
		now := s.now(tx)
		changeUsage(tx, s.Prefix, func(u *usage) { u.Evicted, u.EvictedAt = u.Evicted+count, max(u.EvictedAt, now) })
	}
}

func (s *Setting) limitCount(tx *state.Tx, key string) {
	stored := recordsOf(tx, key)
	excess := max(0, len(stored)-s.MaxRevisions)
	for _, r := range stored[:excess] {
		remove(tx, r)
	}
	dropLeadingDeletions(tx, stored[excess:])
}

// dropLeadingDeletions removes deletions that no value precedes, so that every deleted key with revisions can be restored. stored
// holds the records of one key.
func dropLeadingDeletions(tx *state.Tx, stored []*record) {
	for _, r := range stored {
		if !r.Revision.Deleted() {
			return
		}
		remove(tx, r)
	}
}

func put(tx *state.Tx, r *record) {
	old := records.Get(tx, r.id())
	if old != nil && old.Prefix != r.Prefix {
		changeUsage(tx, old.Prefix, func(u *usage) { u.add(old, -1) })
		old = nil
	}
	records.Insert(tx, r)
	changeUsage(tx, r.Prefix, func(u *usage) {
		if old != nil {
			u.add(old, -1)
		}
		u.add(r, 1)
	})
}

func remove(tx *state.Tx, r *record) {
	records.Delete(tx, r)
	changeUsage(tx, r.Prefix, func(u *usage) {
		u.add(r, -1)
		if u.Started == nil {
			return
		}
		if r.Recreated || (r.Revision.Deleted() && !r.Created) {
			u.Horizon = max(u.Horizon, r.Revision.Index)
		}
		if m := r.Revision.mark(); m != nil && (u.Removed == nil || m.Index > u.Removed.Index) {
			u.Removed = m
		}
	})
}

func changeUsage(tx *state.Tx, prefix string, change func(*usage)) {
	u := *usages.Get(tx, exact(prefix))
	change(&u)
	usages.Insert(tx, &u)
}

// add counts a record, or with a sign of -1 stops counting it.
func (u *usage) add(r *record, sign int64) {
	size := r.Revision.Size()
	if r.Class == held && u.Bounded {
		size = r.Revision.heldSize()
	}
	size *= sign
	u.Bytes += size
	switch r.Class {
	case large:
		u.LargeBytes += size
	case held:
		u.HeldBytes += size
	}
}
