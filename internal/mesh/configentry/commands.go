package configentry

import "lictor/internal/state"

//go:generate go tool msgp -o commands_gen.go -tests=false -io=false

// CommandVersion is the highest version of this package's commands that this release can apply. The leader writes into
// each command the highest version that all servers support, and Apply follows the rules of that version.
//
// Version 1 differs from version 0 in three ways: the protocol key of proxy-defaults is case-insensitive, the services
// of a terminating gateway get virtual IPs, and a subset's failover policy is checked only if a chain reaches the subset.
const CommandVersion = 1

// A Put writes an entry. With CAS, it writes only if the stored ModifyIndex is Index; 0 means that the entry must not exist. With
// Missing, it writes only if the entry does not exist.
type Put struct {
	Entry   Entry
	CAS     bool
	Index   uint64
	Missing bool
	Version int `msg:"Version,omitempty"` // see CommandVersion
}

// Apply returns a bool that reports success. It fails without a change if the entry is inconsistent with others.
func (p *Put) Apply(tx *state.Tx) (any, error) {
	e := p.Entry
	old := Find(tx, e.Kind, e.Name)
	switch {
	case old != nil && old.Name == e.Name && old.Text == e.Text: // succeeds regardless of the CAS index, as in Consul
		if e.Kind == TerminatingGateway { // a version 0 command may have stored it without virtual IPs
			reserveVirtualIPs(tx, old, p.Version)
		}
		return !p.Missing, nil
	case p.conflicts(old), p.Missing && old != nil:
		return false, nil
	}
	e.deriveOutline() // once for the check and the table
	if err := (&entryView{tx: tx, put: &e, version0: p.Version == 0}).checkConsistency(&e); err != nil {
		return nil, err
	}
	insert(tx, e, p.Version)
	return true, nil
}

// conflicts reports whether a check-and-set fails against the stored entry, which may be nil.
func (p *Put) conflicts(old *Entry) bool {
	if old == nil {
		return p.CAS && p.Index != 0
	}
	return p.CAS && p.Index != old.ModifyIndex
}

// insert creates or replaces an entry and sets its indexes.
func insert(tx *state.Tx, e Entry, version int) {
	e.CreateIndex, e.ModifyIndex = tx.Index(), tx.Index()
	old := Find(tx, e.Kind, e.Name)
	if old != nil {
		e.CreateIndex = old.CreateIndex
	}
	store(tx, &e, version)
	if old != nil {
		releaseVirtualIPs(tx, old, version)
	}
}

// store writes an entry without changing its indexes.
func store(tx *state.Tx, e *Entry, version int) {
	Entries.Insert(tx, e)
	touch(tx, e.Kind)
	reserveVirtualIPs(tx, e, version)
}

// remove deletes an existing entry.
func remove(tx *state.Tx, e *Entry, version int) {
	Entries.Delete(tx, e)
	touch(tx, e.Kind)
	releaseVirtualIPs(tx, e, version)
}

// A Delete removes an entry. With CAS, it does so only if the stored ModifyIndex is Index. Without CAS, deleting a missing entry
// succeeds.
type Delete struct {
	Kind, Name string
	CAS        bool
	Index      uint64
	Version    int `msg:"Version,omitempty"` // see CommandVersion
}

// Apply returns a bool that reports success. It fails without a change if other entries depend on this one.
func (d *Delete) Apply(tx *state.Tx) (any, error) {
	old := Find(tx, d.Kind, d.Name)
	if d.CAS && (old == nil || old.ModifyIndex != d.Index) {
		return false, nil
	}
	if old == nil {
		return true, nil
	}
	if err := (&entryView{tx: tx, deleted: old, version0: d.Version == 0}).checkConsistency(old); err != nil {
		return nil, err
	}
	remove(tx, old, d.Version)
	return true, nil
}

// kindIndex followed by a kind names the index of the last change to that kind's entries.
const kindIndex = "config-entries/"

func touch(tx *state.Tx, kind string) { tx.Touch(kindIndex + kind) }
