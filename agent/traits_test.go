package agent

import (
	"testing"

	"lictor/internal/rpc"
)

// Each method runs with valid arguments and all permissions. One that appends a command to the Raft log must not be ReadOnly.
func TestMethodsThatWriteAreDeclaredWrites(t *testing.T) {
	r := newACLAgent(t)
	all, writers := r.requirements(t), 0
	for _, name := range r.server.Registry.Names() {
		traits, _ := r.server.Registry.Traits(name)
		if traits.AnyServer && !traits.ServersOnly && traits.Barrier == 0 {
			t.Errorf("%s runs on followers, but declares no barrier", name)
		}
		call, ok := all[name]
		if !ok {
			continue // TestRPCPermissions reports it
		}
		// A leader task may write at the same time, but not during every attempt.
		always := true
		for attempt := 0; always && attempt < 3 && (attempt == 0 || traits.ReadOnly); attempt++ {
			before := r.server.Raft.DB().Applied()
			_, _ = r.incoming(management, name, &call, rpc.Peer{Server: true}) // TestRPCPermissions checks the reply
			always = r.server.Raft.DB().Applied() != before
		}
		if always {
			writers++
		}
		if always && traits.ReadOnly {
			t.Errorf("%s is declared ReadOnly, but writes to the Raft log", name)
		}
	}
	if writers < 20 {
		t.Errorf("only %d methods were seen to write", writers)
	}
}
