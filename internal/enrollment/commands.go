package enrollment

import (
	"slices"

	aclstore "lictor/internal/acl/store"
	"lictor/internal/state"
)

//go:generate go tool msgp -o commands_gen.go -tests=false -io=false

// Change is the package's only command. The leader decides by gossip and the clock, so it computes the rows, and the command
// writes them if the tables have not changed since. Deletions come first.
type Change struct {
	Version uint64 // see version
	Renewal bool   // the command only updates Hosts; instead of Version, it requires that they still have the same tokens

	DeleteHosts      []string // node names; their ACL tokens are deleted too
	DeleteJoinTokens []string
	DeleteRemovals   []string
	DeleteACLTokens  []string `msg:"DeleteACLTokens,omitempty"` // accessor IDs; only in a federation

	Cluster    *Cluster // an AuthorityIndex of 0 becomes the command's index
	Hosts      []Host
	JoinTokens []TokenRecord
	Removals   []Removal
	ACLTokens  []aclstore.Token
}

// version returns the index of the last change to any of the tables.
func version(tx *state.Tx) (index uint64) {
	for _, t := range Tables() {
		index = max(index, tx.Changed(t.Name()))
	}
	return index
}

func (c *Change) outdated(tx *state.Tx) bool {
	if !c.Renewal {
		return c.Version != version(tx)
	}
	return slices.ContainsFunc(c.Hosts, func(h Host) bool {
		old := FindHost(tx, h.Node)
		return old == nil || old.TokenHash != h.TokenHash || old.DNSAccessor != h.DNSAccessor
	})
}

// Apply returns false, and writes nothing, if the command is outdated.
func (c *Change) Apply(tx *state.Tx) (any, error) {
	if c.outdated(tx) {
		return false, nil
	}
	for _, node := range c.DeleteHosts {
		if h := FindHost(tx, node); h != nil {
			deleteHost(tx, h)
		}
	}
	for _, id := range c.DeleteJoinTokens {
		JoinTokens.Delete(tx, &TokenRecord{ID: id})
	}
	for _, key := range c.DeleteRemovals {
		Removals.Delete(tx, &Removal{TokenHash: key})
	}
	for _, accessor := range c.DeleteACLTokens {
		if t := aclstore.FindToken(tx, accessor); t != nil {
			aclstore.Tokens.Delete(tx, t)
		}
	}
	if c.Cluster != nil {
		row := *c.Cluster
		if row.AuthorityIndex == 0 {
			row.AuthorityIndex = tx.Index()
		}
		Clusters.Insert(tx, &row)
	}
	insertAll(tx, Hosts, c.Hosts)
	insertAll(tx, JoinTokens, c.JoinTokens)
	insertAll(tx, Removals, c.Removals)
	for _, t := range c.ACLTokens {
		aclstore.ReplaceToken(tx, t)
	}
	return true, nil
}

func insertAll[T any](tx *state.Tx, table *state.Table[T], rows []T) {
	for _, row := range rows {
		table.Insert(tx, &row)
	}
}

func deleteHost(tx *state.Tx, h *Host) {
	Hosts.Delete(tx, h)
	for _, t := range h.aclTokens(tx) {
		aclstore.Tokens.Delete(tx, t)
	}
}

// aclTokens returns those of the host's tokens that exist.
func (h *Host) aclTokens(tx *state.Tx) (all []*aclstore.Token) {
	for _, accessor := range []string{h.AgentAccessor, h.DNSAccessor} {
		if t := aclstore.FindToken(tx, accessor); t != nil {
			all = append(all, t)
		}
	}
	return all
}
