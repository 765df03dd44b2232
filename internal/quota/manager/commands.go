package manager

import (
	"strings"

	"lictor/catalog"
	"lictor/internal/quota"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/kv"
)

//go:generate go tool msgp -o commands_gen.go -tests=false -io=false

// MaxQuotas limits the quotas of a datacenter. Every KV and catalog write compares its name with each prefix.
const MaxQuotas = 256

// Set is the command that creates or replaces a quota.
type Set struct{ Quota quota.Quota }

// Apply counts the current usage of a size quota. It returns no result, and fails without changes if the table is full.
func (c *Set) Apply(tx *state.Tx) (any, error) {
	q, others := c.Quota, 0
	for other := range quota.Table.All(tx) {
		if other.Name != q.Name {
			others++
		}
	}
	if others >= MaxQuotas {
		return nil, rpc.Errorf(rpc.Conflict, "A datacenter can have at most %d quotas: delete one first", MaxQuotas)
	}
	remove(tx, q.Name)
	quota.Table.Insert(tx, &q)
	a := &quota.Account{Quota: q.Name, ReportOnly: q.Mode == quota.Report}
	switch {
	case q.LimitsKeys():
		a.Prefix, a.Limit = q.KeyPrefix, quota.Size{Count: q.MaxKeys, Bytes: q.MaxBytes}
		a.Used, a.Tombstones = kv.SizeOf(tx, a.Prefix), kv.TombstoneBytes(tx, a.Prefix)
		quota.Keys.Accounts.Insert(tx, a)
	case q.LimitsServices():
		a.Prefix, a.Limit = strings.ToLower(q.ServicePrefix), quota.Size{Count: q.MaxInstances}
		a.Used = catalog.SizeOf(tx, a.Prefix)
		quota.Instances.Accounts.Insert(tx, a)
	}
	return nil, nil
}

// Delete is the command that removes a quota.
type Delete struct{ Name string }

// Apply returns no result. Removing a missing quota is not an error.
func (c *Delete) Apply(tx *state.Tx) (any, error) {
	remove(tx, c.Name)
	return nil, nil
}

func remove(tx *state.Tx, name string) {
	quota.Table.Delete(tx, &quota.Quota{Name: name})
	quota.Keys.Accounts.Delete(tx, &quota.Account{Quota: name})
	quota.Instances.Accounts.Delete(tx, &quota.Account{Quota: name})
}

// A List holds quotas, sorted by name.
type List struct {
	Quotas []quota.Status `msg:"Quotas,allownil"`
}
