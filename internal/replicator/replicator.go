// Package replicator replicates rows from the primary datacenter. The caller supplies the row types, ACL checks and transport.
//
// Each round starts with a blocking query for a consistent list of keys and digests (primary.go). The replicator then fetches the
// rows whose digests differ and applies updates and deletions in batches (round.go). A round without differences writes nothing.
//
// A Guard (guard.go) stops this and all other replication between datacenters if the source has been replaced.
package replicator

import (
	"bytes"
	"crypto/sha256"
	"iter"
	"time"

	"lictor/internal/rpc"
	"lictor/internal/state"
)

//msgp:ignore Kind Table marshaler
//go:generate go tool msgp -o replicator_gen.go -tests=false -io=false

// The RPCs that the primary datacenter serves.
var (
	ListMethod = rpc.Method[ListRequest, *Listing]{Name: "Replica.List", AnyServer: true, Idempotent: true, ReadOnly: true,
		Barrier: rpc.OwnBarrier, Class: rpc.ClassReplication}
	FetchMethod = rpc.Method[FetchRequest, *Rows]{Name: "Replica.Fetch", AnyServer: true, Idempotent: true, ReadOnly: true,
		Barrier: rpc.OwnBarrier, Class: rpc.ClassReplication}
)

// A ListRequest is a blocking query for the keys and digests of some kinds. It returns when the index of any kind differs from the
// given one, or after Wait.
type ListRequest struct {
	Kinds []KindIndex `msg:"Kinds,allownil"`
	Wait  time.Duration
}

// A KindIndex is the last index that the caller has received for a kind, or 0.
type KindIndex struct {
	Kind  string
	Index uint64
}

// A Listing is the response to a ListRequest: one entry per requested kind, all from the same state.
type Listing struct {
	Kinds  []Stubs `msg:"Kinds,allownil"`
	Origin *Origin `msg:"Origin,omitempty"`
}

// Stubs lists the keys and digests of one kind. If Same is set, the index equals the caller's and the list is omitted.
type Stubs struct {
	Index uint64
	Same  bool
	Stubs []Stub `msg:"Stubs,allownil"`
}

// A Stub is the key and content digest of a row.
type Stub struct {
	Key    string
	Digest []byte
}

// A FetchRequest requests rows of one kind by key.
type FetchRequest struct {
	Kind string
	Keys []string `msg:"Keys,allownil"`
}

// Rows is the response to a FetchRequest.
type Rows struct {
	Rows []Row `msg:"Rows,allownil"`
}

// A Row is a replicated row. Body is its MessagePack encoding.
type Row struct {
	Key    string
	Digest []byte
	Body   []byte
}

// digestSize is the length to which SHA-256 digests are truncated.
const digestSize = 16

func digest(body []byte) []byte {
	sum := sha256.Sum256(body)
	return sum[:digestSize]
}

// A Kind is a Table with its row type erased. Z is the authorizer type, as in rpc.Registry.
type Kind[Z any] interface {
	name() string
	index(tx *state.Tx) uint64
	authorizeList(tx *state.Tx, az Z) error
	stubs(tx *state.Tx) []Stub
	fetch(tx *state.Tx, az Z, keys []string) ([]Row, error)
	digests(tx *state.Tx) map[string]string
	labels(tx *state.Tx, keys []string) []string
	changed(tx *state.Tx, rows []Row) ([]Row, error)
	command(rows []Row, deleted []string) (state.Command, error)
}

// A Table describes how to replicate a state table. The primary and the secondaries use the same description.
type Table[Z, T any] struct {
	Name string // name of the kind in RPCs and metrics
	Rows *state.Table[T]
	Key  func(row *T) string // primary key in the table
	// Label names a row in logs. It returns "" for a row that every datacenter creates by itself.
	Label func(row *T) string
	// Replicates reports whether a row is subject to replication. Nil selects all rows.
	Replicates func(row *T) bool
	// Expired reports whether a row has expired by this server's clock, which may be hours off the primary's. Expired rows are
	// neither listed nor written. Nil means that rows never expire.
	Expired func(row *T) bool
	// Normalize clears the fields that differ between datacenters, such as Raft indexes.
	Normalize func(row T) T
	// Authorize checks that az may list a row or, if whole is set, read its contents. A nil row stands for the table as a whole.
	Authorize func(az Z, row *T, whole bool) error
	// Command builds the Raft command that writes rows and deletes keys. It returns an error for rows that must not be written.
	Command func(rows []*T, deleted []string) (state.Command, error)
}

// marshaler is the generated msgp method that every row type has.
type marshaler interface {
	MarshalMsg(b []byte) ([]byte, error)
}

func (t *Table[Z, T]) name() string { return t.Name }

// index watches the table and returns the index of its last change.
func (t *Table[Z, T]) index(tx *state.Tx) uint64 {
	return max(tx.Changed(t.Rows.Name()), tx.Floor(), 1)
}

// all iterates over the unexpired rows that are subject to replication.
func (t *Table[Z, T]) all(tx *state.Tx) iter.Seq[*T] {
	return func(yield func(*T) bool) {
		for r := range t.Rows.All(tx) {
			if t.replicates(r) && !t.expired(r) && !yield(r) {
				return
			}
		}
	}
}

func (t *Table[Z, T]) replicates(r *T) bool { return t.Replicates == nil || t.Replicates(r) }

func (t *Table[Z, T]) expired(r *T) bool { return t.Expired != nil && t.Expired(r) }

func (t *Table[Z, T]) encode(r *T) []byte {
	normalized := t.Normalize(*r)
	body, err := any(&normalized).(marshaler).MarshalMsg(nil)
	if err != nil {
		panic("replica: " + t.Name + ": " + err.Error()) // rows are plain data
	}
	return body
}

// authorizeList fails unless az may list every row. Filtering the list instead would make the secondary delete the hidden rows.
func (t *Table[Z, T]) authorizeList(tx *state.Tx, az Z) error {
	if err := t.Authorize(az, nil, false); err != nil {
		return err
	}
	for r := range t.all(tx) {
		if err := t.Authorize(az, r, false); err != nil {
			return err
		}
	}
	return nil
}

func (t *Table[Z, T]) stubs(tx *state.Tx) []Stub {
	var all []Stub
	for r := range t.all(tx) {
		all = append(all, Stub{t.Key(r), digest(t.encode(r))})
	}
	return all
}

// fetch returns the rows with these keys. It fails if az may not read one of them.
func (t *Table[Z, T]) fetch(tx *state.Tx, az Z, keys []string) ([]Row, error) {
	if err := t.Authorize(az, nil, true); err != nil {
		return nil, err
	}
	var found []Row
	for _, key := range keys {
		r := t.Rows.Get(tx, key)
		if r == nil || !t.replicates(r) || t.expired(r) {
			continue
		}
		if err := t.Authorize(az, r, true); err != nil {
			return nil, err
		}
		body := t.encode(r)
		found = append(found, Row{key, digest(body), body})
	}
	return found, nil
}

// digests returns the digests of the local rows by key.
func (t *Table[Z, T]) digests(tx *state.Tx) map[string]string {
	digests := map[string]string{}
	for r := range t.all(tx) {
		digests[t.Key(r)] = string(digest(t.encode(r)))
	}
	return digests
}

// labels returns the labels of the local rows with these keys, without empty ones.
func (t *Table[Z, T]) labels(tx *state.Tx, keys []string) (labels []string) {
	for _, key := range keys {
		if r := t.Rows.Get(tx, key); r != nil && t.replicates(r) && t.Label(r) != "" {
			labels = append(labels, t.Label(r))
		}
	}
	return labels
}

// changed returns the fetched rows that must be written. It omits rows that have expired locally, and rows that equal the local
// ones although their digests differ because the primary runs another version.
func (t *Table[Z, T]) changed(tx *state.Tx, rows []Row) ([]Row, error) {
	var changed []Row
	for _, row := range rows {
		remote, err := t.decode(row)
		if err != nil {
			return nil, err
		}
		if t.expired(remote) {
			continue
		}
		if local := t.Rows.Get(tx, row.Key); local == nil || !bytes.Equal(t.encode(local), t.encode(remote)) {
			changed = append(changed, row)
		}
	}
	return changed, nil
}

func (t *Table[Z, T]) decode(row Row) (*T, error) {
	r := new(T)
	if err := rpc.Decode(row.Body, r); err != nil {
		return nil, rpc.Errorf(rpc.Internal, "%s: failed to decode replicated row: %s", t.Name, err)
	}
	if t.Key(r) != row.Key || !t.replicates(r) {
		return nil, rpc.Errorf(rpc.Internal, "%s: received a row that was not requested or is excluded from replication", t.Name)
	}
	return r, nil
}

// command decodes rows and passes them to Command.
func (t *Table[Z, T]) command(rows []Row, deleted []string) (state.Command, error) {
	set := make([]*T, len(rows))
	for i, row := range rows {
		var err error
		if set[i], err = t.decode(row); err != nil {
			return nil, err
		}
	}
	return t.Command(set, deleted)
}
