// Package timeline records the health history: a replicated log of check transitions, registrations and deregistrations,
// limited by age and size. Events are recorded in the transaction that changes the catalog.
package timeline

import (
	"encoding/binary"
	"strings"
	"time"

	"lictor/catalog"
	"lictor/internal/state"
)

//msgp:shim time.Duration as:int64 using:int64/time.Duration
//go:generate go tool msgp -o timeline_gen.go -tests=false -io=false -unexported

// Settings are the limits of the history. The leader derives the stored ones from the servers' configurations: see Service.
type Settings struct {
	Enabled  bool
	MaxAge   time.Duration
	MaxBytes int64
}

// Status is the single row that holds the settings and the totals of the history.
type Status struct {
	Settings Settings
	Time     int64  // Unix nanoseconds; of the last event or change of the settings
	Recorded uint64 // number of events so far, and sequence number of the last
	Evicted  uint64 // number of events that MaxBytes has removed
	Events   int64
	Bytes    int64
	// SteppedBack is the sequence number of the last event whose time went back, or 0. From that event on, times never decrease.
	SteppedBack uint64 `msg:"SteppedBack,omitempty"`
	// Marked reports that record.Current, group.CurrentBytes and group.GoneAt are maintained.
	Marked bool `msg:"Marked,omitempty"`
}

// A record is a stored event.
type record struct {
	Seq     uint64 // position in the history, from 1
	Ordinal uint64 // position in its series
	Index   uint64
	Time    int64 // Unix nanoseconds

	Type, Node, ServiceID, ServiceName, CheckID, CheckName, From, To, Output string

	// Current marks the newest event of an existing check. All other events are past events.
	Current bool `msg:"Current,omitempty"`
}

// A group is the size of the events of one service. The events of all nodes and node checks form one more group.
type group struct {
	Key          string
	Bytes        int64
	CurrentBytes int64  `msg:"CurrentBytes,omitempty"` // the part of Bytes that current events take
	GoneAt       uint64 `msg:"GoneAt,omitempty"`       // Seq of the newest event if the service has no instance, or else 0
}

// A longSeries is a series with more than guaranteedEvents events. A series is the events of one check, instance or node. It
// lies within one group, and loses its events oldest first, so that it has no gaps.
type longSeries struct {
	Key    string
	Group  string
	Events uint64
}

// The indexes of records. Each orders the records of one key by Seq.
const (
	bySeq    = "id"
	bySeries = "series"
	byGroup  = "group" // the group's key, followed by pastEvents or currentEvents
)

const pastEvents, currentEvents = "p\x00", "c\x00"

const (
	bySize        = "size"
	byDispensable = "dispensable"
	statusKey     = "status"
	// settingsIndex is the query index of Status.Settings. The row itself changes with every event.
	settingsIndex = "health-history/settings"
)

var (
	statuses = state.NewTable("health-history-status", func(*Status) string { return statusKey })
	records  = state.NewTable("health-history", func(r *record) string { return sortable(r.Seq) },
		state.Index[record]{Name: bySeries, Keys: state.One((*record).series)},
		state.Index[record]{Name: byGroup, Keys: state.One((*record).groupKey)})
	groups = state.NewTable("health-history-groups", func(g *group) string { return g.Key },
		state.Index[group]{Name: bySize, Keys: state.One(func(g *group) string { return sortable(uint64(g.Bytes)) })},
		state.Index[group]{Name: byDispensable, Keys: (*group).dispensableKeys})
	longSeriesTable = state.NewTable("health-history-series", func(s *longSeries) string { return s.Key },
		state.Index[longSeries]{Name: bySize, Keys: state.One(func(s *longSeries) string { return s.Group + sortable(s.Events) })})
)

// Tables lists the package's tables.
func Tables() []state.AnyTable { return []state.AnyTable{statuses, records, groups, longSeriesTable} }

// Configured reports whether a leader has stored its settings. From then on, log entries that can change the catalog need a
// state.Origin. It neither locks nor allocates.
func Configured(db *state.DB) bool { return !statuses.Empty(db) }

// ReadStatus returns a copy of the status, which is zero until a leader stores its settings. It watches only the settings.
func ReadStatus(tx *state.Tx) Status {
	if tx.Watch() != nil {
		tx.Changed(settingsIndex)
	}
	if s := statuses.Get(tx.Unwatched(), statusKey); s != nil {
		return *s
	}
	return Status{}
}

func sortable(n uint64) string { return string(binary.BigEndian.AppendUint64(nil, n)) }

// foldKey is state.FoldKey for names that may contain the separator of a key.
func foldKey(names ...string) string {
	for i, name := range names {
		names[i] = strings.ReplaceAll(name, "\x00", "\x01")
	}
	return state.FoldKey(names...)
}

func (r *record) group() string { return foldKey(r.ServiceName) }

func (r *record) groupKey() string {
	if r.Current {
		return r.group() + currentEvents
	}
	return r.group() + pastEvents
}

// dispensableKeys orders the groups that may make room for a current event: first the services that are gone, the earliest first,
// and then those that have no current event.
func (g *group) dispensableKeys() []string {
	switch {
	case g.GoneAt != 0:
		return []string{"0" + sortable(g.GoneAt)}
	case g.CurrentBytes == 0:
		return []string{"1" + g.Key}
	}
	return nil
}

func (r *record) series() string { return foldKey(r.Node, r.ServiceName, r.ServiceID, r.CheckID) }

// size estimates the heap that a record takes with its index entries. Eviction depends on it, so it must never change.
func (r *record) size() int64 {
	const overhead = 640
	inKeys := len(r.Node) + 2*len(r.ServiceName) + len(r.ServiceID) + len(r.CheckID)
	inRow := len(r.Node) + len(r.ServiceName) + len(r.ServiceID) + len(r.CheckID) + len(r.CheckName) + len(r.From) + len(r.To) + len(r.Output)
	return int64(overhead + inKeys + inRow)
}

// currentSize is the record's part of group.CurrentBytes.
func (r *record) currentSize() int64 {
	if r.Current {
		return r.size()
	}
	return 0
}

// size is record.size for the group's own row.
func (g *group) size() int64 {
	const overhead = 384
	return int64(overhead + 2*len(g.Key))
}

// latestOf returns the event that gave a check its current status, or nil if it is not retained.
func latestOf(tx *state.Tx, c *catalog.Check) *record {
	key := record{Node: c.Node, ServiceName: c.ServiceName, ServiceID: c.ServiceID, CheckID: c.CheckID}
	if r := records.LastOf(tx, bySeries, key.series()); r != nil && r.To == c.Status {
		return r
	}
	return nil
}
