package router

import (
	"fmt"
	"maps"
	"slices"
)

// ExplainEmpty returns an error if the list of a remote datacenter is empty because failed Lictor servers hide its Consul
// servers, as after a rollback to other node names. Gossip cannot tell that from an outage during which a retired Consul server
// came back with old data, so the operator must decide.
func (r *ServerList) ExplainEmpty() error {
	if len(r.All()) > 0 {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.alive) == 0 || len(r.lictor) == 0 {
		return nil
	}
	return fmt.Errorf("its Consul servers are not used while the Lictor servers %q are listed as failed; "+
		"if it went back to Consul, run \"force-leave -wan\" for each", slices.Sorted(maps.Keys(r.lictor)))
}
