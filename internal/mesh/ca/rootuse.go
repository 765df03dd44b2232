package ca

import (
	"fmt"
	"time"

	"lictor/internal/state"
)

//msgp:timezone utc
//go:generate go tool msgp -o rootuse_gen.go -tests=false -io=false

// signingMargin covers clock skew, and certificates that are signed between a RecordRootUse and the change that it precedes.
const signingMargin = 10 * time.Minute

// A RootUse is an upper limit on the expiry of the certificates that were signed under a root. The leader raises it before each
// change of the CA configuration, so that a shorter TTL does not hide earlier certificates, and once more after the root is retired.
type RootUse struct {
	ID                 string
	LeavesUntil        time.Time // for service and agent certificates
	IntermediatesUntil time.Time // for the intermediates of secondary datacenters, and so for their leaves
	UnknownTTLs        bool      // the configuration changed while no record was kept, so the limits assume the longest TTLs
	RetiredIndex       uint64    // the root's ModifyIndex if it was inactive, which makes the limits final
}

// RootUseTable has at most one row for each row of RootTable.
var RootUseTable = state.NewTable("connect-ca-root-use", func(u *RootUse) string { return state.Key(u.ID) })

// RecordRootUse stores the limits of roots that still exist. It never lowers one.
type RecordRootUse struct {
	Uses []RootUse `msg:"Uses,allownil"`
}

// Apply returns true.
func (c *RecordRootUse) Apply(tx *state.Tx) (any, error) {
	for _, use := range c.Uses {
		if RootTable.Get(tx, state.Key(use.ID)) == nil {
			continue
		}
		if old := RootUseTable.Get(tx, state.Key(use.ID)); old != nil {
			use.include(old)
		}
		RootUseTable.Insert(tx, &use)
	}
	return true, nil
}

func (u *RootUse) include(other *RootUse) {
	if other.LeavesUntil.After(u.LeavesUntil) {
		u.LeavesUntil = other.LeavesUntil
	}
	if other.IntermediatesUntil.After(u.IntermediatesUntil) {
		u.IntermediatesUntil = other.IntermediatesUntil
	}
	u.UnknownTTLs = u.UnknownTTLs || other.UnknownTTLs
}

// finalUse returns the stored limits of a root if they were recorded after it was last retired, or else nil.
func finalUse(tx *state.Tx, root *Root) *RootUse {
	if use := RootUseTable.Get(tx, state.Key(root.ID)); use != nil && !root.Active && use.RetiredIndex == root.ModifyIndex {
		return use
	}
	return nil
}

// useOf returns the limits of a root. Unless they are final, it assumes that the root has signed until now.
func useOf(tx *state.Tx, root *Root, now time.Time) *RootUse {
	if use := finalUse(tx, root); use != nil {
		return use
	}
	current, end := settings(tx), now.UTC().Truncate(time.Second).Add(signingMargin)
	use := &RootUse{ID: root.ID, LeavesUntil: end.Add(current.LeafTTL), IntermediatesUntil: end.Add(current.IntermediateTTL)}
	if !root.Active {
		use.RetiredIndex = root.ModifyIndex
	}
	recorded := RootUseTable.Get(tx, state.Key(root.ID))
	switch {
	case recorded != nil:
		use.include(recorded)
	case root.CreateIndex == current.CreateIndex && current.ModifyIndex == root.CreateIndex+1:
		// The first root had the default TTLs until the next log entry, which stored ca_config.
		use.include(&RootUse{LeavesUntil: end.Add(leafTTL), IntermediatesUntil: end.Add(intermediateTTL)})
	case current.ModifyIndex > root.CreateIndex || neverActive(root):
		use.include(&RootUse{LeavesUntil: end.Add(maxLeafTTL), IntermediatesUntil: root.NotAfter, UnknownTTLs: true})
	}
	return use
}

// neverActive reports whether a root was already retired when this datacenter stored it.
func neverActive(root *Root) bool { return !root.Active && root.CreateIndex == root.ModifyIndex }

// expiry returns the time by which all certificates under the root have expired, and what determines that time.
func (u *RootUse) expiry(root *Root, federated bool) (time.Time, string) {
	until, kind := u.LeavesUntil, "service and agent certificates"
	if federated && u.IntermediatesUntil.After(until) {
		until, kind = u.IntermediatesUntil, "intermediate certificates of secondary datacenters"
	}
	if until.After(root.NotAfter) {
		until = root.NotAfter
	}
	if u.UnknownTTLs {
		return until, fmt.Sprintf("the TTLs of its %s were not recorded, so the longest possible are assumed", kind)
	}
	return until, fmt.Sprintf("its %s may still be valid", kind)
}
