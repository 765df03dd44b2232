package catalog

import (
	"strings"

	"lictor/internal/quota"
	"lictor/internal/state"
)

func (i *Instance) quotaItem() quota.Item {
	if i == nil {
		return quota.Item{}
	}
	return quota.Item{Name: strings.ToLower(i.Service), Size: quota.Size{Count: 1}}
}

// quotaChange describes the registration of i, which may be nil, on a node. ok is false if no quota can refuse it, which includes the
// instance that each server has.
func quotaChange(tx *state.Tx, node string, i *Instance) (c quota.Change, ok bool) {
	if i == nil || !quota.Instances.Active(tx) || i.ID == "consul" && i.Service == "consul" {
		return c, false
	}
	return quota.Change{Old: FindInstance(tx, node, i.ID).quotaItem(), New: i.quotaItem()}, true
}

// CheckQuota returns a *quota.Refusal if registering i, which may be nil, would exceed a quota. It writes nothing.
func CheckQuota(tx *state.Tx, node string, i *Instance) error {
	if c, ok := quotaChange(tx, node, i); ok {
		return quota.Instances.Check(tx, c)
	}
	return nil
}

// PutChecked is PutInstance for a registration that has passed CheckQuota. It counts it for the quotas in report mode.
func PutChecked(tx *state.Tx, node string, i *Instance) *Instance {
	if c, ok := quotaChange(tx, node, i); ok {
		quota.Instances.Report(tx, c)
	}
	return PutInstance(tx, node, i)
}

// recordUsage updates the usage of quotas. old is nil for a new instance, and i is nil for a removal.
func recordUsage(tx *state.Tx, old, i *Instance) {
	if quota.Instances.Active(tx) {
		quota.Instances.Record(tx, quota.Change{Old: old.quotaItem(), New: i.quotaItem()})
	}
}

// SizeOf scans the instances of the services whose names begin with a lowercase prefix.
func SizeOf(tx *state.Tx, prefix string) (size quota.Size) {
	for i := range instances.Prefix(tx, "service", prefix) {
		if strings.HasPrefix(i.quotaItem().Name, prefix) { // an index key continues after the name
			size.Count++
		}
	}
	return size
}

// checkQuota is CheckQuota for the command's instance. A command that renames its node first removes the old node's instances.
func (r *Register) checkQuota(tx *state.Tx) error {
	err := CheckQuota(tx, r.Node, r.Service)
	if err == nil || r.SkipNodeUpdate && HasNode(tx, r.Node) {
		return err
	}
	if old := FindNodeByID(tx, r.ID); old != nil {
		return CheckQuota(tx, old.Node, r.Service)
	}
	return err
}
