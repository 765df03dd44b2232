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
	w := s.writer(tx)
	w.open(after.Key)
	w.record(before, after)
	w.save()
}

// record is Record for the open key, which it flushes.
func (w *writer) record(before *Revision, after Revision) {
	w.tx.Grows()
	before, after = w.storable(before), *w.storable(&after)
	switch {
	case before == nil:
	case len(w.edited) == 0:
		w.put(&record{Revision: *before, Prefix: w.Prefix, Since: w.now(), Class: w.classOf(before)})
	default:
		w.complete(before)
	}
	if before == nil || after.Deleted() || !before.SameState(&after) {
		origin := w.tx.Origin()
		after.Index, after.AccessorID, after.Author, after.Note = w.tx.Index(), origin.Accessor, origin.Author, origin.Note
		after.Time = w.formatNow()
		w.append(&record{Revision: after, Prefix: w.Prefix, Since: w.now()}, before == nil)
	}
	w.limitCount()
	w.flush()
	w.limitBytes()
}

// formatNow returns now as Revision.Time. The revisions of a writer share the string.
func (w *writer) formatNow() string {
	if w.time == "" {
		w.time = time.Unix(0, w.now()).UTC().Format(time.RFC3339Nano)
	}
	return w.time
}

// complete updates a key's newest record with what its entry shows: a lock that came after the write, and a TTL that was not recorded.
func (w *writer) complete(entry *Revision) {
	newest := len(w.edited) - 1
	lacksTTL := entry.TTLKnown && !w.edited[newest].Revision.TTLKnown
	lacksLock := entry.Locked && !w.edited[newest].Revision.Locked
	if !lacksTTL && !lacksLock {
		return
	}
	w.change(newest, func(r *record) {
		r.Revision.TTL, r.Revision.TTLKnown = entry.TTL, true
		r.Revision.Locked = entry.Locked || r.Revision.Locked
	})
}

// append adds next as the successor of the open key's records. created says that the key does not exist now.
func (w *writer) append(next *record, created bool) {
	undo := w.used.Started != nil
	next.Created, next.Class = undo && created, w.classOf(&next.Revision)
	if len(w.edited) == 0 {
		w.put(next)
		return
	}
	newest := len(w.edited) - 1
	sameEntry := w.edited[newest].Revision.Index == next.Revision.Index // then next replaces that record
	w.change(newest, func(last *record) {
		next.Since = max(next.Since, last.Since) // keeps a key's revisions in eviction order if the clock goes back
		last.Since = next.Since
		if undo && sameEntry {
			next.Created, next.Recreated = last.Created, last.Recreated || (created && !last.Created)
		} else if undo {
			last.Replaced = next.Revision.Index
		}
		if last.Class == held && !last.Pinned {
			last.Class = w.classOf(&last.Revision)
		}
	})
	replacesValue := !created && !sameEntry && !w.edited[newest].Pinned
	if undo && replacesValue && w.used.Bounded {
		w.holdPrevious(&next.Revision)
	}
	// The newest record must outlive the held ones, because it stands for the key's current state.
	if slices.ContainsFunc(w.edited, func(r *record) bool { return r.Pinned || r.Overwritten }) {
		next.Class = held
	}
	w.put(next)
}

// SetOp changes the Op of the revision that the current command recorded for a key, if any.
func SetOp(tx *state.Tx, key, op string) {
	if r := records.Get(tx, recordID(key, tx.Index())); r != nil {
		changed := *r
		changed.Revision.Op = op
		records.Insert(tx, &changed)
	}
}

// Enable stores a setting, takes over the revisions to which it now applies and enforces its count and size limits. It returns
// the number of revisions that those remove.
func (s *Setting) Enable(tx *state.Tx, now int64) (removed int) {
	if SettingAt(tx, s.Prefix) == nil {
		u := &usage{Prefix: s.Prefix, Enabled: now, Bounded: Bounded(tx)}
		if parent := SettingFor(tx, s.Prefix); parent != nil {
			inherited := parent.usage(tx)
			u.Started, u.Horizon, u.Removed = inherited.Started, inherited.Horizon, inherited.Removed
		}
		usages.Insert(tx, u)
	}
	settings.Insert(tx, s)
	all := writers{}
	w := all.of(tx, s.Prefix)
	for stored := range s.keys(tx) {
		w.edit(stored)
		if previous := stored[0].Prefix; previous != s.Prefix {
			w.takeOver(all.of(tx, previous))
		}
		w.limitCount()
		w.flush()
	}
	w.limitBytes()
	all.save()
	return w.removed
}

// takeOver moves the records of the open key from the setting of a shorter prefix.
func (w *writer) takeOver(from *writer) {
	for i, r := range w.edited {
		from.count(r, -1)
		moved := *r
		moved.Prefix = w.Prefix
		w.edited[i] = &moved
		w.count(&moved, 1)
	}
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
	all := writers{}
	for r := range records.Prefix(tx, "id", id) {
		records.Delete(tx, r)
		all.of(tx, r.Prefix).countRemoval(r)
	}
	all.save()
}

// HasExpired reports whether a revision is older than MaxAge at now, in Unix nanoseconds.
func (s *Setting) HasExpired(tx *state.Tx, now int64) bool {
	age, _ := time.ParseDuration(s.MaxAge) // validated before it was stored
	r := s.oldest(tx, ordinary, large, held)
	return r != nil && now-r.Since > int64(age)
}

// EvictOldest removes the oldest revision, which must exist.
func (s *Setting) EvictOldest(tx *state.Tx) {
	w, oldest := s.writer(tx), s.oldest(tx, ordinary, large, held)
	w.open(oldest.Revision.Key)
	w.removeFunc(func(r *record) bool { return r == oldest })
	w.removeBefore(0)
	w.flush()
	w.save()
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
func (w *writer) classOf(r *Revision) class {
	const minLarge, keys = 1024, 32
	if r.Size() > max(minLarge, w.MaxBytes/int64(w.MaxRevisions)/keys) && w.used.Started != nil {
		return large
	}
	return ordinary
}

// limitBytes evicts records until they fit MaxBytes. No key may be open.
func (w *writer) limitBytes() {
	for w.used.Bytes-w.used.HeldBytes > w.MaxBytes {
		if w.used.LargeBytes > w.MaxBytes/2 {
			w.evict(w.oldest(w.tx, large))
		} else {
			w.evict(w.oldest(w.tx, ordinary, large))
		}
	}
}

// evict removes a record for the byte limit, with the older ones of its key that are not held.
func (w *writer) evict(victim *record) {
	w.open(victim.Revision.Key)
	count := w.removeFunc(func(r *record) bool {
		return r == victim || (r.Revision.Index < victim.Revision.Index && r.Class != held)
	})
	w.removeBefore(0)
	w.flush()
	if w.used.Started != nil {
		w.used.Evicted += uint64(count)
		w.used.EvictedAt = max(w.used.EvictedAt, w.now())
	}
}

// limitCount removes the records of the open key that exceed MaxRevisions.
func (w *writer) limitCount() { w.removeBefore(max(0, len(w.edited)-w.MaxRevisions)) }

// removeBefore removes the records of the open key before a position. It also removes the deletions that no value precedes then, so
// that every deleted key with revisions can be restored.
func (w *writer) removeBefore(first int) {
	for first < len(w.edited) && w.edited[first].Revision.Deleted() {
		first++
	}
	for _, r := range w.edited[:first] {
		w.countRemoval(r)
	}
	w.edited = slices.Delete(w.edited, 0, first)
}
