package raftstore

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

//go:generate go tool msgp -o origin_gen.go -tests=false -io=false

// A restore of another cluster's snapshot leaves an origin record. It is a named index, with the index of the restore:
//
//	cluster-origin/<snapshot's cluster ID>/<restoring cluster's ID>/<leader's ID>/<Unix nanoseconds, or 0>
//
// Older releases keep such a row in their snapshots. They would drop a new field, and refuse a new table.
const (
	originPrefix = "cluster-origin/"
	// maxOriginRecords limits a chain of copies. Further restores are not recorded.
	maxOriginRecords = 256
)

type originRecord struct {
	from, to, leader string
	time             int64 // of the first restore in the cluster to, by the leader's clock; 0 if unknown
	index            uint64
}

func (r originRecord) name() string {
	return fmt.Sprintf("%s%s/%s/%s/%d", originPrefix, r.from, r.to, r.leader, r.time)
}

// originRecords returns the records of a state, oldest first.
func originRecords(tx *state.Tx) (records []originRecord) {
	for name, index := range tx.Indexes(originPrefix) {
		if f := strings.Split(name, "/"); len(f) == 5 {
			nanos, _ := strconv.ParseInt(f[4], 10, 64) // a malformed time is unknown
			records = append(records, originRecord{f[1], f[2], f[3], nanos, index})
		}
	}
	slices.SortFunc(records, func(a, b originRecord) int { return cmp.Compare(a.index, b.index) })
	return records
}

// FirstAncestor returns the ID of the oldest cluster in a state's origin records, or "" if it has none.
func FirstAncestor(tx *state.Tx) string {
	if records := originRecords(tx); len(records) > 0 {
		return records[0].from
	}
	return ""
}

// A stagedOrigin is what a snapshot says about its origin.
type stagedOrigin struct {
	cluster string   // "" in a Consul snapshot
	records []string // names
}

func (o *stagedOrigin) observe(row state.Row) {
	if c, ok := row.(*Cluster); ok {
		o.cluster = c.ID
	} else if name := state.IndexName(row); strings.HasPrefix(name, originPrefix) && len(o.records) < maxOriginRecords {
		o.records = append(o.records, name)
	}
}

// newRecord returns the name of the record to add when the snapshot replaces current, or "". A cluster keeps the time of its first
// restore, so that refreshing a staging copy does not make it look new.
func (o *stagedOrigin) newRecord(current *state.Tx, leader string) string {
	r := originRecord{from: o.cluster, to: ClusterID(current), leader: leader}
	if current.Restored() == 0 {
		r.time = time.Now().UnixNano()
	}
	for _, earlier := range originRecords(current) {
		if earlier.to == r.to {
			r.leader, r.time = earlier.leader, earlier.time
		}
	}
	if r.from == "" || r.from == r.to || len(o.records) == maxOriginRecords || slices.Contains(o.records, r.name()) {
		return ""
	}
	return r.name()
}

// An Origin says where a cluster's data comes from. It omits imports from Consul, and restores that old data has no record of.
type Origin struct {
	Cluster   string     // this cluster's ID
	Ancestors []Ancestor `msg:"Ancestors,allownil"` // oldest first: the data began in the first, or else in this cluster
}

// An Ancestor is a cluster whose snapshot was restored in the next one.
type Ancestor struct {
	Cluster   string
	Age       time.Duration // since the next cluster's first restore; negative if unknown
	SameClock bool          // the responding server made that restore, so clock skew between servers does not affect Age
}

// OriginMethod queries a server's own copy of the origin records.
var OriginMethod = rpc.Method[struct{}, Origin]{Name: "Status.Origin", AnyServer: true, Idempotent: true, ReadOnly: true,
	BeforeRestore: true, Barrier: rpc.Public, Class: rpc.ClassCluster}

// Origin serves OriginMethod. It requires no ACL permission, because a client agent's token may be unknown in a cluster that it
// has just joined, and gossip shows cluster IDs to every member.
func (s *Service) Origin(context.Context, acl.Authorizer, *struct{}) (Origin, error) {
	return originOf(s.Node.DB().ReadUnwatched(), s.Node.ID), nil
}

func originOf(tx *state.Tx, server string) Origin {
	origin := Origin{Cluster: ClusterID(tx)}
	for _, r := range originRecords(tx) {
		ancestor := Ancestor{Cluster: r.from, Age: -1, SameClock: r.leader == server}
		if r.time != 0 {
			ancestor.Age = time.Since(time.Unix(0, r.time))
		}
		origin.Ancestors = append(origin.Ancestors, ancestor)
	}
	return origin
}
