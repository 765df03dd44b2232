package replication

import (
	"bytes"
	"slices"

	"lictor/internal/state"
	"lictor/kv"
)

//go:generate go tool msgp -o commands_gen.go -tests=false -io=false

// Configure is the command that replaces the active rules. An unchanged rule retains its progress.
type Configure struct {
	Rules []Rule `msg:"Rules,allownil"`
}

// applied reports whether the active rules are exactly c.Rules.
func (c *Configure) applied(tx *state.Tx) bool {
	n := 0
	for range rules.All(tx) {
		n++
	}
	return n == len(c.Rules) && !slices.ContainsFunc(c.Rules, func(r Rule) bool { return !r.active(tx) })
}

// active reports whether the rule is stored.
func (r *Rule) active(tx *state.Tx) bool {
	p := rules.Get(tx, r.key())
	return p != nil && p.Rule.same(r)
}

// Apply returns no result.
func (c *Configure) Apply(tx *state.Tx) (any, error) {
	old := map[string]*Progress{}
	for p := range rules.All(tx) {
		old[p.key()] = p
	}
	for _, r := range c.Rules {
		if p := old[r.key()]; p == nil || !p.Rule.same(&r) {
			rules.Insert(tx, &Progress{Rule: r, ModifyIndex: tx.Index()})
		}
		delete(old, r.key())
	}
	for _, p := range old {
		rules.Delete(tx, p)
	}
	return nil, nil
}

// An Op sets a key, or with Delete removes it.
type Op struct {
	Key    string
	Flags  uint64
	Value  []byte `msg:"Value,allownil"`
	Delete bool
}

// needed reports whether the operation would change the local key. Only the value and flags are replicated: local locks are
// unaffected, and a replicated key has no TTL.
func (o *Op) needed(tx *state.Tx) bool {
	local := kv.Entries.Get(tx, o.Key)
	if o.Delete || local == nil {
		return o.Delete == (local != nil)
	}
	return local.Flags != o.Flags || local.TTL != "" || !bytes.Equal(local.Value, o.Value)
}

// Batch is the command that atomically writes keys and a rule's progress. It is rejected unless the ModifyIndex of the rule's row
// equals Seen, that is, if another leader has advanced the rule or the rule was changed or removed.
type Batch struct {
	Seen uint64
	Next Progress
	Ops  []Op `msg:"Ops,allownil"`
}

// Apply returns the ModifyIndex of the rule's row as a uint64, or 0 if the batch was rejected.
func (b *Batch) Apply(tx *state.Tx) (any, error) {
	row := rules.Get(tx, b.Next.key())
	if row == nil || row.ModifyIndex != b.Seen {
		return uint64(0), nil
	}
	for i := range b.Ops {
		switch o := &b.Ops[i]; {
		case !o.needed(tx):
		case o.Delete:
			kv.Remove(tx, o.Key)
		default:
			kv.Set(tx, &kv.Entry{Key: o.Key, Flags: o.Flags, Value: o.Value})
		}
	}
	if b.Next.same(row) {
		return row.ModifyIndex, nil
	}
	next := b.Next
	next.ModifyIndex = tx.Index()
	rules.Insert(tx, &next)
	return next.ModifyIndex, nil
}
