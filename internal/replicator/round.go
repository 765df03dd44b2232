package replicator

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"lictor/internal/state"
)

// A diff holds the pending changes for one kind in one round.
type diff[Z any] struct {
	kind Kind[Z]
	*cursor
	index    uint64            // index of the listing
	next     map[string]string // the value of synced once changed and deleted are applied
	changed  []Row
	digests  map[string]string // listed digests of the rows to fetch
	deleted  []string
	outdated bool // a row changed on the primary between listing and fetching
}

// sync applies the differences between a listing and the local rows. Rows are written after the rows that they may refer to, and
// deleted before them. Deletions of the last kind come first of all, because they revoke access and nothing refers to those rows.
// If one kind fails, the kinds before it are still replicated.
func (r *Replicator[Z]) sync(ctx context.Context, list *Listing) error {
	diffs, compareErr := r.compare(ctx, list)
	err := r.write(ctx, diffs, compareErr == nil)
	if err != nil {
		r.invalidate()
		return err
	}
	return compareErr
}

// compare returns the diff of each kind, up to the first kind that fails.
func (r *Replicator[Z]) compare(ctx context.Context, list *Listing) ([]*diff[Z], error) {
	tx := r.Log.DB().ReadUnwatched()
	var diffs []*diff[Z]
	for i, k := range r.Kinds {
		d := &diff[Z]{kind: k, cursor: r.cursors[i], index: list.Kinds[i].Index, digests: map[string]string{}}
		diffs = append(diffs, d)
		if list.Kinds[i].Same {
			d.next = d.synced
			continue
		}
		if d.next = maps.Clone(d.synced); d.next == nil {
			d.next = k.digests(tx)
		}
		if err := r.computeDiff(ctx, tx, d, list.Kinds[i].Stubs); err != nil {
			d.synced = nil
			return diffs[:i], fmt.Errorf("%s: %w", k.name(), err)
		}
		if d.syncedIndex == 0 {
			r.logLosses(tx, d)
		}
	}
	return diffs, nil
}

// maxLoggedRows limits the names in one log message.
const maxLoggedRows = 20

// logLosses warns of the local rows that a leader's first round removes. If the datacenter has just become a secondary, they are its own.
func (r *Replicator[Z]) logLosses(tx *state.Tx, d *diff[Z]) {
	var changed []string
	for _, row := range d.changed {
		changed = append(changed, row.Key)
	}
	deleted, overwritten := d.kind.labels(tx, d.deleted), d.kind.labels(tx, changed)
	if names := slices.Concat(deleted, overwritten); len(names) > 0 {
		r.Logger.Warn("replacing local data with that of the primary datacenter", "datacenter", r.Header().Datacenter, "type", d.kind.name(),
			"deleted", len(deleted), "overwritten", len(overwritten), "names", strings.Join(names[:min(len(names), maxLoggedRows)], ", "))
	}
}

// computeDiff compares the stubs with the local digests and fetches the rows that differ.
func (r *Replicator[Z]) computeDiff(ctx context.Context, tx *state.Tx, d *diff[Z], stubs []Stub) error {
	listed := make(map[string]bool, len(stubs))
	var wanted []string
	for _, s := range stubs {
		listed[s.Key] = true
		if d.next[s.Key] != string(s.Digest) {
			wanted = append(wanted, s.Key)
			d.digests[s.Key] = string(s.Digest)
		}
	}
	for key := range d.next {
		if !listed[key] {
			d.deleted = append(d.deleted, key)
		}
	}
	slices.Sort(d.deleted)
	for len(wanted) > 0 {
		n := min(len(wanted), batchRows)
		if err := r.fetch(ctx, tx, d, wanted[:n]); err != nil {
			return err
		}
		wanted = wanted[n:]
	}
	return nil
}

// fetch adds one batch of rows to d. A row that changed since the listing is skipped and marks d as outdated.
func (r *Replicator[Z]) fetch(ctx context.Context, tx *state.Tx, d *diff[Z], keys []string) error {
	if err := r.batches.Wait(ctx); err != nil {
		return err
	}
	fetched, err := FetchMethod.Call(ctx, r.Caller, r.Header(), &FetchRequest{d.kind.name(), keys})
	if err != nil {
		return err
	}
	var current []Row
	for _, row := range fetched.Rows {
		if d.digests[row.Key] == string(row.Digest) {
			current = append(current, row)
		}
	}
	d.outdated = d.outdated || len(current) < len(keys)
	changed, err := d.kind.changed(tx, current)
	if err != nil {
		return err
	}
	for _, row := range current {
		d.next[row.Key] = d.digests[row.Key] // true once changed is written
	}
	d.changed = append(d.changed, changed...)
	return nil
}

// write applies the diffs; complete means that there is one for every kind. After an outdated diff it stops without an error,
// because later kinds may refer to the skipped rows. The next round continues.
func (r *Replicator[Z]) write(ctx context.Context, diffs []*diff[Z], complete bool) error {
	if complete {
		if err := r.remove(ctx, diffs[len(diffs)-1]); err != nil {
			return err
		}
	}
	for _, d := range diffs {
		if err := r.put(ctx, d); err != nil {
			return err
		}
		if d.synced != nil || d.outdated { // record the writes now: a later kind may end the round early
			d.synced = d.next
		}
		if d.outdated {
			return nil
		}
	}
	for i := len(diffs) - 1; i >= 0; i-- {
		if err := r.remove(ctx, diffs[i]); err != nil {
			return err
		}
		diffs[i].syncedIndex, diffs[i].synced = diffs[i].index, diffs[i].next
	}
	return nil
}

// put writes the changed rows in batches.
func (r *Replicator[Z]) put(ctx context.Context, d *diff[Z]) error {
	for rows := d.changed; len(rows) > 0; {
		n, size := 0, 0
		for n < len(rows) && n < batchRows && (n == 0 || size+len(rows[n].Body) <= batchBytes) {
			size += len(rows[n].Body)
			n++
		}
		if err := r.apply(ctx, d.kind, rows[:n], nil); err != nil {
			return err
		}
		rows = rows[n:]
	}
	d.changed = nil
	return nil
}

// remove deletes the removed rows in batches.
func (r *Replicator[Z]) remove(ctx context.Context, d *diff[Z]) error {
	for len(d.deleted) > 0 {
		n := min(len(d.deleted), batchRows)
		if err := r.apply(ctx, d.kind, nil, d.deleted[:n]); err != nil {
			return err
		}
		for _, key := range d.deleted[:n] {
			delete(d.next, key)
			delete(d.synced, key) // the round may end before next replaces synced
		}
		d.deleted = d.deleted[n:]
	}
	return nil
}

// apply commits one rate-limited batch. The command's result lists the rows that it could not write.
func (r *Replicator[Z]) apply(ctx context.Context, k Kind[Z], rows []Row, deleted []string) error {
	if err := r.batches.Wait(ctx); err != nil {
		return err
	}
	cmd, err := k.command(rows, deleted)
	if err != nil {
		return fmt.Errorf("%s: %w", k.name(), err)
	}
	result, err := r.Log.Apply(ctx, cmd)
	if err != nil {
		return err
	}
	if refused, _ := result.([]string); len(refused) > 0 {
		return fmt.Errorf("%s: cannot replicate %s: conflict with entries local to this datacenter", k.name(), strings.Join(refused, ", "))
	}
	return nil
}
