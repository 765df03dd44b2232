package join

import (
	"fmt"
	"maps"
	"slices"

	"lictor/gossip"
)

// maxFederatedDatacenters limits federatedDatacenters. Further ones are not recorded.
const maxFederatedDatacenters = 1024

// federatedDatacenters records the other datacenters that this server has seen since it started, until an operator removes them.
// Their addresses stay in retry_join_wan, and may go to an unrelated datacenter.
type federatedDatacenters struct {
	servers map[string]gossip.Member // one per datacenter; nil until the first is seen
}

// update drops a datacenter whose servers have left and are no longer listed. One that failed stays after it is reaped.
func (f *federatedDatacenters) update(members []gossip.Member, own string, hasLeft func(gossip.Member) bool) {
	maps.DeleteFunc(f.servers, func(_ string, m gossip.Member) bool { return hasLeft(m) })
	for _, m := range members {
		dc := m.Meta.Datacenter
		if _, recorded := f.servers[dc]; dc == own || (!recorded && len(f.servers) >= maxFederatedDatacenters) {
			continue
		}
		if f.servers == nil {
			f.servers = map[string]gossip.Member{}
		}
		f.servers[dc] = m
	}
}

// check accepts any pool as the first. Later ones need a datacenter that is recorded or configured.
func (f *federatedDatacenters) check(remote map[string][]string, configured []string) error {
	if f.servers == nil {
		return nil
	}
	for dc := range remote {
		if _, recorded := f.servers[dc]; recorded || slices.Contains(configured, dc) {
			return nil
		}
	}
	return fmt.Errorf("datacenters %q are not part of this federation: run lictor join -wan, or remove the address from retry_join_wan",
		slices.Sorted(maps.Keys(remote)))
}
