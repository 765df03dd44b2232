package configentry

import "lictor/internal/state"

//go:generate go tool msgp -o commands_gen.go -tests=false -io=false

// CommandVersion is the highest version of this package's commands that this release can apply. The leader writes into
// each command the highest version that all servers support, and Apply follows the rules of that version.
//
// Version 1 differs from version 0 in three ways: the protocol key of proxy-defaults is case-insensitive, the services
// of a terminating gateway get virtual IPs, and a subset's failover policy is checked only if a chain reaches the subset.
const CommandVersion = 1

// A Put writes an entry. It answers whether it did: with CAS, only if the entry's ModifyIndex is Index, where 0 means
// that there is none. With Missing it writes only what does not exist.
type Put struct {
	Entry   Entry
	CAS     bool
	Index   uint64
	Missing bool
	Version int `msg:"Version,omitempty"` // see CommandVersion
}

// Apply answers a bool. It fails, and has changed nothing, if the entry does not agree with others.
func (p *Put) Apply(tx *state.Tx) (any, error) {
	e := p.Entry
	old := Find(tx, e.Kind, e.Name)
	switch {
	case old != nil && old.Name == e.Name && old.Text == e.Text: // whatever the index, as Consul does
		if e.Kind == TerminatingGateway { // a version 0 command may have stored it without virtual IPs
			reserveVirtualIPs(tx, old, p.Version)
		}
		return !p.Missing, nil
	case p.conflicts(old), p.Missing && old != nil:
		return false, nil
	}
	if err := (&sight{tx: tx, put: &e, version0: p.Version == 0}).agree(&e); err != nil {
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

// insert writes an entry, whatever was there.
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

// store writes an entry with the indexes that it has.
func store(tx *state.Tx, e *Entry, version int) {
	Entries.Insert(tx, e)
	touch(tx, e.Kind)
	reserveVirtualIPs(tx, e, version)
}

// remove removes an entry that is there.
func remove(tx *state.Tx, e *Entry, version int) {
	Entries.Delete(tx, e)
	touch(tx, e.Kind)
	releaseVirtualIPs(tx, e, version)
}

// A Delete removes an entry. It answers whether it did: with CAS, only if the entry's ModifyIndex is Index. An entry that
// is not there is gone already.
type Delete struct {
	Kind, Name string
	CAS        bool
	Index      uint64
	Version    int `msg:"Version,omitempty"` // see CommandVersion
}

// Apply answers a bool. It fails, and has changed nothing, if other entries need this one.
func (d *Delete) Apply(tx *state.Tx) (any, error) {
	old := Find(tx, d.Kind, d.Name)
	if d.CAS && (old == nil || old.ModifyIndex != d.Index) {
		return false, nil
	}
	if old == nil {
		return true, nil
	}
	if err := (&sight{tx: tx, gone: old, version0: d.Version == 0}).agree(old); err != nil {
		return nil, err
	}
	remove(tx, old, d.Version)
	return true, nil
}

// kindIndex with a kind is the index that moves when entries of the kind do.
const kindIndex = "config-entries/"

func touch(tx *state.Tx, kind string) { tx.Touch(kindIndex + kind) }
