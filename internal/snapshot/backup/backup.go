// Package backup saves scheduled snapshots to a directory or S3 bucket, verifies each by reading it back where that is allowed,
// and deletes old ones. The caller handles leadership and status reporting.
package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"time"

	"lictor/internal/foundation/abandon"
	"lictor/internal/state"
	"lictor/raftstore"
)

//msgp:ignore Job Archive
//go:generate go tool msgp -o backup_gen.go -tests=false -io=false

// A Last records the most recent snapshot and the failures since.
type Last struct {
	Name     string // name at the destination; "" until the first snapshot
	Place    string // the destination, from Job.Place, and unverifiedSuffix if that applies
	Time     int64  // start time in Unix nanoseconds
	Index    uint64 // Raft index of the snapshot
	Size     int64  // bytes
	Failures int    // consecutive attempts that reported an error
	Error    string // error of the latest attempt
}

// When returns the time at which the snapshot was started.
func (l *Last) When() time.Time { return time.Unix(0, l.Time) }

// unverifiedSuffix follows the Place of a snapshot that could not be read back. The replicated format has no field for that.
const unverifiedSuffix = " (unverified)"

// Verified reports whether the snapshot was read back.
func (l *Last) Verified() bool { return !strings.HasSuffix(l.Place, unverifiedSuffix) }

// Destination returns the Job.Place at which the snapshot was saved.
func (l *Last) Destination() string { return strings.TrimSuffix(l.Place, unverifiedSuffix) }

// lastTable has one row after the first attempt.
var lastTable = state.NewTable("backup", func(*Last) string { return state.Key("last") })

// Tables lists the package's tables.
func Tables() []state.AnyTable { return []state.AnyTable{lastTable} }

// Status returns the cluster's backup status. Its Name is "" if there is no snapshot.
func Status(tx *state.Tx) Last {
	if l := lastTable.Get(tx, state.Key("last")); l != nil {
		return *l
	}
	return Last{}
}

// Newest returns the most recent snapshot, or nil.
func Newest(tx *state.Tx) *Last {
	if l := Status(tx); l.Name != "" {
		return &l
	}
	return nil
}

// A Note is the command that records the result of a backup attempt, so that a new leader knows when the next backup is due and
// whether the last one failed.
type Note struct {
	Last  Last   // the new snapshot; Name is "" if there is none
	Error string // may be set along with a snapshot
}

// Apply updates the status and returns no result. Until 0.7.0 is finalized, it ignores a snapshot whose time is not after the
// recorded one, so that old logs replay as they did.
func (n *Note) Apply(tx *state.Tx) (any, error) {
	status := Status(tx)
	failures := status.Failures
	if n.Last.Name != "" && (n.Last.Time > status.Time || raftstore.FinalizedFor(tx, "0.7.0")) {
		status = n.Last
	}
	status.Failures, status.Error = 0, n.Error
	if n.Error != "" {
		status.Failures = failures + 1
	}
	lastTable.Insert(tx, &status)
	return nil, nil
}

// Due returns the time of the next backup. A last snapshot from the future has an unknown age, so a backup is due now.
func Due(last *Last, interval time.Duration, now time.Time) time.Time {
	if last == nil || last.When().After(now) {
		return now
	}
	return last.When().Add(interval)
}

// A Store is a backup destination. Snapshot names contain no slash. Once its context has ended, a method starts no rename and no
// deletion, except that Put removes its own incomplete data: see ErrAbandoned. A call on a hung mount does not return.
type Store interface {
	// Put atomically stores the data that write produces and returns its size.
	Put(ctx context.Context, name string, write func(io.Writer) error) (int64, error)
	// Open opens a snapshot for reading. The caller must close it. If reading is denied, the error of Open or of the first Read is
	// fs.ErrPermission.
	Open(ctx context.Context, name string) (io.ReadCloser, error)
	// List returns the names that begin with prefix.
	List(ctx context.Context, prefix string) ([]string, error)
	// Rename renames a snapshot, replacing any that has the new name. On failure, the source remains and the target is either
	// unchanged or completely replaced.
	Rename(ctx context.Context, from, to string) error
	// Remove deletes a snapshot.
	Remove(ctx context.Context, name string) error
}

// An uploadCleaner is a Store in which interrupted uploads can leave parts behind.
type uploadCleaner interface {
	// AbortStaleUploads deletes, on a best-effort basis, the parts of old uploads whose names satisfy isName.
	AbortStaleUploads(ctx context.Context, isName func(string) bool)
}

// A Job takes one backup.
type Job struct {
	Store   Store
	Place   string // description of the destination, without secrets
	Cluster string // cluster ID, used in snapshot names
	Static  string // fixed name that each snapshot gets once verified; "" keeps timestamped names
	Retain  int    // number of this cluster's snapshots to retain, at least 1
	// Save writes a snapshot and returns its Raft index.
	Save func(ctx context.Context, w io.Writer) (uint64, error)
	// Verify reads a whole snapshot, checks its integrity and returns its Raft index.
	Verify func(r io.Reader) (uint64, error)
}

const (
	namePrefix   = "consul-"
	nameSuffix   = ".snap"
	timeLayout   = "20060102T150405.000Z"
	pendingInfix = ".new." // separates the static name from the timestamp until the snapshot is verified
)

// clusterPrefix returns the name prefix of a cluster's snapshots.
func clusterPrefix(cluster string) string { return namePrefix + cluster + "-" }

// snapshotName returns a name that sorts by time.
func snapshotName(prefix string, at time.Time) string {
	return prefix + at.UTC().Format(timeLayout) + nameSuffix
}

// isSnapshotName reports whether snapshotName could have produced name with this prefix.
func isSnapshotName(prefix, name string) bool {
	rest, ok := strings.CutPrefix(name, prefix)
	stamp, hasSuffix := strings.CutSuffix(rest, nameSuffix)
	_, err := time.Parse(timeLayout, stamp)
	return ok && hasSuffix && err == nil
}

// Run saves a snapshot, verifies it by reading it back and then prunes old ones. If saving or verifying fails, the new snapshot is
// removed and older ones are untouched. If only pruning fails, Run returns both the snapshot and the error.
//
// A destination may accept snapshots but deny reading them. Such a snapshot counts like any other, but is not Verified.
//
// With a static name, the snapshot is renamed only after verification, so a bad one never replaces a good one. If the rename fails,
// it stays under its temporary name.
func (j *Job) Run(ctx context.Context) (*Last, error) {
	cleanup, stop := abandon.WithGracePeriod(ctx, ErrAbandoned)
	defer stop()
	start := time.Now()
	prefix, retain := clusterPrefix(j.Cluster), max(j.Retain, 1)
	if j.Static != "" {
		prefix, retain = j.Static+pendingInfix, 1
	}
	last := &Last{Name: snapshotName(prefix, start), Place: j.Place, Time: start.UnixNano()}
	if err := j.write(ctx, last); err != nil {
		return nil, err
	}
	switch err := j.readBack(ctx, last); {
	case errors.Is(err, fs.ErrPermission):
		last.Place += unverifiedSuffix
	case err != nil:
		j.discard(cleanup, last.Name)
		return nil, fmt.Errorf("read %s back: %w", last.Name, err)
	}
	pruneErr := j.prune(ctx, prefix, last.Name, retain)
	if cleaner, ok := j.Store.(uploadCleaner); ok {
		cleaner.AbortStaleUploads(ctx, func(name string) bool { return isSnapshotName(prefix, name) })
	}
	if j.Static == "" {
		return last, pruneErr
	}
	if err := j.giveStaticName(ctx, last); err != nil {
		return nil, errors.Join(err, pruneErr)
	}
	return last, pruneErr
}

// write saves a snapshot under the name of l, and sets its index and size.
func (j *Job) write(ctx context.Context, l *Last) (err error) {
	l.Size, err = j.Store.Put(ctx, l.Name, func(w io.Writer) (err error) {
		l.Index, err = j.Save(ctx, w)
		return err
	})
	if err != nil {
		return fmt.Errorf("write %s: %w", l.Name, err)
	}
	return nil
}

// giveStaticName moves a snapshot from its temporary name to the static one. A bucket must read an object to rename it, so an
// unverified snapshot is saved again instead.
func (j *Job) giveStaticName(ctx context.Context, l *Last) error {
	pending := l.Name
	l.Name = j.Static
	if l.Verified() {
		if err := j.Store.Rename(ctx, pending, j.Static); err != nil {
			return fmt.Errorf("rename %s to %s: %w", pending, j.Static, err)
		}
		return nil
	}
	if err := j.write(ctx, l); err != nil {
		return err
	}
	j.discard(ctx, pending)
	return nil
}

// CheckExists returns an error unless the snapshot is listed at the current destination.
func (j *Job) CheckExists(ctx context.Context, l *Last) error {
	names, err := j.Store.List(ctx, l.Name)
	if err == nil && !slices.Contains(names, l.Name) {
		err = fmt.Errorf("%s not found", l.Name)
	}
	return err
}

// discard removes a snapshot that failed verification or was replaced.
func (j *Job) discard(ctx context.Context, name string) {
	ctx, cancel := context.WithTimeout(ctx, cleanupTimeout)
	defer cancel()
	_ = j.Store.Remove(ctx, name) // prune removes a leftover in a later run, or reports that it cannot
}

// readBack verifies the stored snapshot. Its error is fs.ErrPermission if reading is denied.
func (j *Job) readBack(ctx context.Context, l *Last) error {
	r, err := j.Store.Open(ctx, l.Name)
	if err != nil {
		return err
	}
	defer r.Close()
	counted := &countingReader{r: r}
	index, err := j.Verify(counted)
	switch {
	case counted.denial != nil:
		return counted.denial
	case err != nil:
		return err
	case index != l.Index:
		return fmt.Errorf("snapshot has index %d, expected %d", index, l.Index)
	}
	if _, err := io.Copy(io.Discard, counted); err != nil {
		return err
	}
	if counted.n != l.Size {
		return fmt.Errorf("size mismatch: wrote %d bytes, read back %d", l.Size, counted.n)
	}
	return nil
}

type countingReader struct {
	r      io.Reader
	n      int64
	denial error // of a read, which Job.Verify need not wrap
}

// Read implements io.Reader.
func (c *countingReader) Read(p []byte) (int, error) {
	n, err := c.r.Read(p)
	c.n += int64(n)
	if errors.Is(err, fs.ErrPermission) {
		c.denial = err
	}
	return n, err
}

// prune removes the oldest snapshots with the prefix until retain are left. Names after current come from a wrong clock, then or
// now. They are counted separately, so that neither group displaces the other.
func (j *Job) prune(ctx context.Context, prefix, current string, retain int) error {
	all, err := j.Store.List(ctx, prefix)
	if err != nil {
		return fmt.Errorf("list old snapshots: %w", err)
	}
	names := slices.DeleteFunc(all, func(name string) bool { return name == current || !isSnapshotName(prefix, name) })
	slices.Sort(names)
	earlier, _ := slices.BinarySearch(names, current)
	for _, group := range [][]string{names[:earlier], names[earlier:]} {
		for ; len(group) > retain-1; group = group[1:] {
			if err := j.Store.Remove(ctx, group[0]); err != nil {
				return fmt.Errorf("remove old snapshots: %w", err)
			}
		}
	}
	return nil
}
