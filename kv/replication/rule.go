// Package replication replicates KV prefixes from another datacenter. It applies changes, records progress and detects
// replication cycles. The caller supplies cross-datacenter RPC and runs it on the leader.
package replication

import (
	"slices"
	"strings"

	"lictor/internal/state"
)

//msgp:ignore keyRange
//go:generate go tool msgp -o rule_gen.go -tests=false -io=false

// A Rule replicates the keys under the prefix Source in Datacenter to the local prefix Destination. Exclude lists prefixes of full
// source keys; matching keys are not replicated, and their local counterparts are left alone.
type Rule struct {
	Datacenter  string
	Source      string
	Destination string
	Exclude     []string `msg:"Exclude,allownil"`
}

func (r *Rule) key() string { return state.Key(r.Datacenter, r.Source, r.Destination) }

// same reports whether two rules replicate the same keys.
func (r *Rule) same(o *Rule) bool {
	return r.key() == o.key() && slices.Equal(r.Exclude, o.Exclude)
}

// excludes reports whether a key, given without the rule's prefix, is excluded.
func (r *Rule) excludes(suffix string) bool {
	return slices.ContainsFunc(r.Exclude, func(e string) bool { return strings.HasPrefix(suffix, e[len(r.Source):]) })
}

// target returns the local keys that the rule writes.
func (r *Rule) target() keyRange {
	t := keyRange{prefix: r.Destination}
	for _, e := range r.Exclude {
		t.excluded = append(t.excluded, r.Destination+e[len(r.Source):])
	}
	return t
}

// Collide reports whether two rules could write the same key.
func Collide(a, b *Rule) bool { return a.target().overlaps(b.target()) }

// A keyRange is the keys under a prefix, except those under the excluded prefixes.
type keyRange struct {
	prefix   string
	excluded []string
}

// overlaps reports whether any key belongs to both ranges.
func (a keyRange) overlaps(b keyRange) bool {
	common := a.prefix
	if len(b.prefix) > len(common) {
		common = b.prefix
	}
	if !strings.HasPrefix(common, a.prefix) || !strings.HasPrefix(common, b.prefix) {
		return false
	}
	coversCommon := func(excluded string) bool { return strings.HasPrefix(common, excluded) }
	return !slices.ContainsFunc(a.excluded, coversCommon) && !slices.ContainsFunc(b.excluded, coversCommon)
}

// A Hop is a prefix in another datacenter from which keys are replicated.
type Hop struct {
	Datacenter string
	Prefix     string
}

// A Progress is an active rule and its replication position. It is stored in Raft, so that a new leader can resume and downstream
// datacenters can learn where the keys originate.
type Progress struct {
	Rule
	Epoch       string // identifies the source state to which the indexes refer; a restore changes it
	Index       uint64 // source index up to which changes are applied; 0 until the first full sync ends
	Floor       uint64 // source index at which the current full sync started; 0 if none is in progress
	Cursor      string // last key that the current full sync has covered, without the Source prefix
	Upstream    []Hop  `msg:"Upstream,allownil"` // where the source's keys are replicated from
	ModifyIndex uint64
}

// same reports whether two rows are equal, ignoring ModifyIndex.
func (p *Progress) same(o *Progress) bool {
	return p.Rule.same(&o.Rule) && p.Epoch == o.Epoch && p.Index == o.Index && p.Floor == o.Floor && p.Cursor == o.Cursor && slices.Equal(p.Upstream, o.Upstream)
}

// rules is the table of active rules.
var rules = state.NewTable("kv-replication", func(p *Progress) string { return p.key() })

// Tables lists the package's tables.
func Tables() []state.AnyTable { return []state.AnyTable{rules} }

// maxHops limits the length of an upstream list.
const maxHops = 64

// upstream lists the prefixes from which a local key range is replicated, directly or indirectly. It watches the rules.
func upstream(tx *state.Tx, keys keyRange) []Hop {
	var hops []Hop
	add := func(h Hop) {
		if len(hops) < maxHops && !slices.Contains(hops, h) {
			hops = append(hops, h)
		}
	}
	for p := range rules.All(tx) {
		if !p.target().overlaps(keys) {
			continue
		}
		from := Hop{p.Datacenter, p.Source}
		if suffix, narrower := strings.CutPrefix(keys.prefix, p.Destination); narrower {
			from.Prefix += suffix
		}
		add(from)
		for _, h := range p.Upstream {
			add(h)
		}
	}
	return hops
}
