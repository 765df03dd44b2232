package history

import (
	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/kv"
	"lictor/kv/revision"
)

//go:generate go tool msgp -o queries_gen.go -tests=false -io=false

// The queries.
var (
	GetQuery      = rpc.Query[Get, Key]{Name: "KVHistory.Get", Class: rpc.ClassOperator, Feature: "KV history"}
	DeletedQuery  = rpc.Query[kv.List, []*revision.Revision]{Name: "KVHistory.Deleted", Class: rpc.ClassOperator, Feature: "KV history"}
	SettingsQuery = rpc.Query[struct{}, []*revision.Setting]{Name: "KVHistory.Settings", Class: rpc.ClassOperator, Feature: "KV history"}
)

// Get requests the history of a key. A nonzero Revision leaves out all other revisions.
type Get struct {
	Key      string
	Revision uint64
}

// A Key is the history of one key.
type Key struct {
	Key         string
	Enabled     bool
	Setting     *revision.Setting
	ModifyIndex uint64               // 0 if the key does not exist
	Revisions   []*revision.Revision `msg:"Revisions,allownil"` // newest first
}

// Find returns the revision with this index, or nil.
func (k Key) Find(index uint64) *revision.Revision {
	for _, r := range k.Revisions {
		if r.Index == index {
			return r
		}
	}
	return nil
}

// ErrNoRevision reports a revision that never existed or is no longer retained.
func ErrNoRevision(key string, index uint64) error {
	return rpc.Errorf(rpc.NotFound, "key %q has no revision %d", key, index)
}

func read(tx *state.Tx, key string) Key {
	setting := revision.SettingFor(tx, key)
	k := Key{Key: key, Enabled: setting != nil, Setting: setting, Revisions: revision.Of(tx, key)}
	if e := kv.Entries.Get(tx, key); e != nil {
		k.ModifyIndex = e.ModifyIndex
		if k.Enabled && len(k.Revisions) == 0 {
			k.Revisions = append(k.Revisions, e.InitialRevision())
		}
	}
	return k
}

// Get serves GetQuery.
func (*Service) Get(tx *state.Tx, az acl.Authorizer, q *Get) (Key, uint64, error) {
	if err := acl.Require(az, acl.Key, q.Key, acl.Read); err != nil {
		return Key{}, 0, err
	}
	k := read(tx, q.Key)
	if r := k.Find(q.Revision); r != nil {
		k.Revisions = []*revision.Revision{r}
	} else if q.Revision != 0 {
		k.Revisions = nil
	}
	return k, max(revision.Changed(tx), tx.Unwatched().Changed(kv.Entries.Name())), nil
}

// Deleted serves DeletedQuery: the deletion of each readable key under a prefix that can be restored.
func (*Service) Deleted(tx *state.Tx, az acl.Authorizer, q *kv.List) ([]*revision.Revision, uint64, error) {
	if err := acl.Require(az, acl.Key, q.Prefix, acl.List); err != nil {
		return nil, 0, err
	}
	deleted := []*revision.Revision{}
	for r := range revision.Newest(tx, q.Prefix) {
		if r.Deleted() && az.Allow(acl.Key, r.Key, acl.Read) {
			deleted = append(deleted, r)
		}
	}
	return deleted, revision.Changed(tx), nil
}

// Settings serves SettingsQuery: the settings of readable prefixes, or all of them with operator:read.
func (*Service) Settings(tx *state.Tx, az acl.Authorizer, _ *struct{}) ([]*revision.Setting, uint64, error) {
	operator := az.Allow(acl.Operator, "", acl.Read)
	visible := []*revision.Setting{}
	for _, s := range revision.Settings(tx) {
		if operator || az.Allow(acl.Key, s.Prefix, acl.Read) {
			visible = append(visible, s.WithUsage(tx))
		}
	}
	return visible, revision.UsageChanged(tx), nil
}
