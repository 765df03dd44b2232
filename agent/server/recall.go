package server

import (
	"maps"
	"time"

	"lictor/catalog"
	"lictor/internal/state"
)

// An agent can compare its state with the catalog just before the leader deregisters its node, and only then become alive in gossip.
// It would notice the loss at its next periodic sync, so the leader asks it to sync.

const (
	removalMemory  = time.Hour // an agent that returns later has restarted or reconnected, and so syncs by itself
	maxRemovals    = 1 << 16   // beyond it, an agent waits for its periodic sync
	recallInterval = 2 * time.Second
	recallAttempts = 3   // a request can be lost, and an agent may return with fewer registrations
	maxRecallBytes = 700 // of the names in one request, which serf limits to 1,024 bytes
	nameOverhead   = 3   // the longest MessagePack header of a name
)

// A removal is a node that this leader has deregistered.
type removal struct {
	rows     int       // its instances and checks
	at       time.Time // of the removal, and later of the return or the last request
	requests int
}

// removals tracks the deregistered nodes by name, until their registrations are back. It is not replicated, because a new leader makes
// the agents sync anyway.
type removals struct {
	absent   map[string]*removal
	returned map[string]*removal // gossip lists their agents as alive again
}

func newRemovals() removals {
	return removals{absent: map[string]*removal{}, returned: map[string]*removal{}}
}

func rowsOn(tx *state.Tx, node string) int {
	return count(catalog.InstancesOn(tx, node)) + count(catalog.ChecksOn(tx, node))
}

// add notes a node that is about to be deregistered. Its agent may have put only some rows back since an earlier removal.
func (r removals) add(tx *state.Tx, node string) {
	rows := rowsOn(tx, node)
	for _, tracked := range []map[string]*removal{r.absent, r.returned} {
		if earlier := tracked[node]; earlier != nil {
			rows = max(rows, earlier.rows)
			delete(tracked, node)
		}
	}
	if len(r.absent) < maxRemovals {
		r.absent[node] = &removal{rows: rows, at: time.Now()}
	}
}

// noteAlive notes that gossip lists a member as alive.
func (r removals) noteAlive(node string) {
	if removed := r.absent[node]; removed != nil {
		delete(r.absent, node)
		removed.at = time.Now()
		r.returned[node] = removed
	}
}

func (r removals) expire() {
	maps.DeleteFunc(r.absent, func(_ string, removed *removal) bool { return time.Since(removed.at) > removalMemory })
}

// takeDue returns the agents to ask now, as many as fit in one request. One that has restarted after the removal has synced by then.
func (r removals) takeDue(tx *state.Tx) (names []string) {
	size := 0
	for name, removed := range r.returned {
		switch {
		case time.Since(removed.at) < recallInterval:
		case removed.requests == recallAttempts || rowsOn(tx, name) >= removed.rows:
			delete(r.returned, name)
		case len(names) == 0 || size+len(name) <= maxRecallBytes:
			names = append(names, name)
			size += len(name) + nameOverhead
			removed.at = time.Now()
			removed.requests++
		}
	}
	return names
}

// recallAgents asks the agents to sync whose registrations have not returned with them.
func (rc *reconciler) recallAgents() {
	names := rc.removed.takeDue(rc.node.DB().ReadUnwatched())
	if len(names) == 0 {
		return
	}
	rc.log.Debug("asking returned agents to sync", "nodes", names)
	if err := rc.lan.RequestSync(names...); err != nil {
		rc.log.Warn("failed to ask returned agents to sync; their services return at their next periodic sync", "nodes", names, "error", err)
	}
}
