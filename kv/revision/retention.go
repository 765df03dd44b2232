package revision

import (
	"bytes"
	"cmp"
	"time"

	"lictor/internal/state"
)

// Record stores a change of a key to which s applies. before is the previous value, or nil for a new key. after needs no index,
// time or accessor. Of several changes in one transaction, the last one is retained.
func (s *Setting) Record(tx *state.Tx, before *Revision, after Revision) {
	origin := tx.Origin()
	// A write that was in flight while history was being enabled has no origin.
	now := cmp.Or(origin.Time, usages.Get(tx, exact(s.Prefix)).Enabled)
	stored := recordsOf(tx, after.Key)
	if len(stored) == 0 && before != nil {
		put(tx, &record{*before, s.Prefix, now})
	}
	if before == nil || after.Deleted() || before.Flags != after.Flags || !bytes.Equal(before.Value, after.Value) {
		since := now
		if len(stored) > 0 {
			replaced := stored[len(stored)-1]
			since = max(now, replaced.Since) // keeps a key's revisions in eviction order if the clock goes back
			put(tx, &record{replaced.Revision, s.Prefix, since})
		}
		after.Index, after.AccessorID = tx.Index(), origin.Accessor
		after.Author, after.Note = origin.Author, origin.Note
		after.Time = time.Unix(0, now).UTC().Format(time.RFC3339Nano)
		put(tx, &record{after, s.Prefix, since})
	}
	s.limitCount(tx, after.Key)
	s.limitBytes(tx)
}

// SetOp changes the Op of the revision that the current command recorded for a key, if any.
func SetOp(tx *state.Tx, key, op string) {
	if r := records.Get(tx, exact(key)+sortable(tx.Index())); r != nil {
		changed := *r
		changed.Revision.Op = op
		records.Insert(tx, &changed)
	}
}

// Enable stores a setting, takes over the revisions to which it now applies and enforces its count and size limits.
func (s *Setting) Enable(tx *state.Tx, now int64) {
	if SettingAt(tx, s.Prefix) == nil {
		usages.Insert(tx, &usage{Prefix: s.Prefix, Enabled: now})
	}
	settings.Insert(tx, s)
	for r := range records.Prefix(tx, "id", escape(s.Prefix)) {
		if len(r.Prefix) < len(s.Prefix) {
			put(tx, &record{r.Revision, s.Prefix, r.Since})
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
	r := s.oldest(tx)
	return r != nil && now-r.Since > int64(age)
}

// EvictOldest removes the oldest revision, which must exist.
func (s *Setting) EvictOldest(tx *state.Tx) {
	r := s.oldest(tx)
	remove(tx, r)
	dropLeadingDeletions(tx, r.Revision.Key)
}

func (s *Setting) oldest(tx *state.Tx) *record { return records.First(tx, "age", exact(s.Prefix)) }

func (s *Setting) limitBytes(tx *state.Tx) {
	for usages.Get(tx, exact(s.Prefix)).Bytes > s.MaxBytes {
		s.EvictOldest(tx)
	}
}

func (s *Setting) limitCount(tx *state.Tx, key string) {
	stored := recordsOf(tx, key)
	for _, r := range stored[:max(0, len(stored)-s.MaxRevisions)] {
		remove(tx, r)
	}
	dropLeadingDeletions(tx, key)
}

// dropLeadingDeletions removes deletions that no value precedes, so that every deleted key with revisions can be restored.
func dropLeadingDeletions(tx *state.Tx, key string) {
	for r := range records.Prefix(tx, "id", exact(key)) {
		if !r.Revision.Deleted() {
			return
		}
		remove(tx, r)
	}
}

func put(tx *state.Tx, r *record) {
	if old := records.Get(tx, exact(r.Revision.Key)+sortable(r.Revision.Index)); old != nil {
		addBytes(tx, old.Prefix, -old.Revision.Size())
	}
	records.Insert(tx, r)
	addBytes(tx, r.Prefix, r.Revision.Size())
}

func remove(tx *state.Tx, r *record) {
	records.Delete(tx, r)
	addBytes(tx, r.Prefix, -r.Revision.Size())
}

func addBytes(tx *state.Tx, prefix string, n int64) {
	u := *usages.Get(tx, exact(prefix))
	u.Bytes += n
	usages.Insert(tx, &u)
}
