// Package coordinate stores the network coordinates of nodes and estimates round-trip times from them. Package gossip
// computes the coordinates.
package coordinate

import (
	"math"
	"strings"
	"time"

	"lictor/internal/state"
	"lictor/internal/view/list"
)

//go:generate go tool msgp -o coordinate_gen.go -tests=false -io=false

// Dimensions is the length of every Vec.
const Dimensions = 8

// A Coordinate is a Vivaldi network coordinate, in seconds. Vec is a point in Euclidean space, Height models the node's access
// link, Adjustment corrects for measurements that the model does not fit, and Error estimates its inaccuracy.
type Coordinate struct {
	Vec        []float64 `msg:"Vec,allownil"`
	Error      float64
	Adjustment float64
	Height     float64
}

// Valid reports whether the coordinate has the right number of dimensions and only finite values.
func (c *Coordinate) Valid() bool {
	if c == nil || len(c.Vec) != Dimensions {
		return false
	}
	for _, x := range append([]float64{c.Error, c.Adjustment, c.Height}, c.Vec...) {
		if math.IsNaN(x) || math.IsInf(x, 0) {
			return false
		}
	}
	return true
}

// Distance estimates the round-trip time between two valid coordinates: the Euclidean distance plus both heights, plus both
// adjustments if the result stays positive.
func (c *Coordinate) Distance(to *Coordinate) time.Duration {
	var squares float64
	for i, x := range c.Vec {
		squares += (x - to.Vec[i]) * (x - to.Vec[i])
	}
	seconds := math.Sqrt(squares) + c.Height + to.Height
	if adjusted := seconds + c.Adjustment + to.Adjustment; adjusted > 0 {
		seconds = adjusted
	}
	if seconds >= math.MaxInt64/float64(time.Second) {
		return math.MaxInt64
	}
	return time.Duration(seconds * float64(time.Second))
}

// An Entry is the coordinate of a node, in both the API and the state store.
type Entry struct {
	Node    string
	Segment string
	Coord   *Coordinate
}

var entries = state.NewTable("coordinates", func(e *Entry) string { return key(e.Node) + e.Segment }).Track("id")

// key returns the key prefix of a node's entries.
func key(node string) string { return state.Key(strings.ToLower(node)) }

// Tables lists the package's tables.
func Tables() []state.AnyTable { return []state.AnyTable{entries} }

// Distance estimates the round-trip time between two nodes; ok is false if either has no coordinate. A node's distance to itself is
// 0, although the formula would add its height twice.
func Distance(tx *state.Tx, a, b string) (rtt time.Duration, ok bool) {
	from, to := find(tx, a), find(tx, b)
	if from == nil || to == nil {
		return 0, false
	}
	if from == to {
		return 0, true
	}
	return from.Coord.Distance(to.Coord), true
}

// Find returns the coordinate of a node, or nil.
func Find(tx *state.Tx, node string) *Coordinate {
	if e := find(tx, node); e != nil {
		return e.Coord
	}
	return nil
}

// Index returns the index of the last change to any coordinate, and watches it.
func Index(tx *state.Tx) uint64 { return tx.Changed(entries.Name()) }

// MarkMoved schedules the rows of the nodes whose coordinates have changed, in a list whose keys start with the node's state.FoldKey.
func MarkMoved(c *list.Changes) {
	c.Each(entries, "id", func(key string) { c.MarkPrefix(key[:strings.IndexByte(key, 0)+1]) })
}

func find(tx *state.Tx, node string) *Entry {
	for e := range entries.Prefix(tx, "id", key(node)) {
		return e
	}
	return nil
}

// Remove deletes the coordinates of a node.
func Remove(tx *state.Tx, node string) {
	for e := range entries.Prefix(tx, "id", key(node)) {
		entries.Delete(tx, e)
	}
	tx.RemoveIndex(nodeIndex + strings.ToLower(node))
}

// nodeIndex is the name prefix of the query index that covers one node's coordinates.
const nodeIndex = "coordinate/"
