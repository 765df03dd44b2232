package local

import (
	"bytes"
	"slices"
	"strings"
	"time"

	"lictor/catalog"
	"lictor/health"
)

// newTargetDelay limits the time for which a check keeps the status of its former target, until it probes the new one.
const newTargetDelay = time.Second

// predecessor returns the check whose status c inherits, or nil. It has the same type, and the same ID before or after a displacement.
// No service inherits the status of another.
func (t *table) predecessor(c *check) *check {
	id, serviceID := c.row.CheckID, c.row.ServiceID
	ids := []string{id}
	if serviceID != "" {
		ids = append(ids, id+":"+serviceID, strings.TrimSuffix(id, ":"+serviceID))
	}
	for _, id := range ids {
		old := t.check(id)
		if old == nil || old.cannotRun || c.cannotRun || old.row.Type != c.row.Type {
			continue
		}
		if id != c.row.CheckID && old.heartbeatID() != c.heartbeatID() {
			continue
		}
		if old.row.ServiceID == serviceID || (old.row.CheckID == c.row.CheckID && (old.row.ServiceID == "" || serviceID == "")) {
			return old
		}
	}
	return nil
}

// inherit copies the status of a predecessor to a check whose row is not shared yet. If the target has changed, the check runs at
// once: starting as critical would take a healthy instance out of discovery.
func (c *check) inherit(old *check) {
	c.row.Status, c.row.Output = old.row.Status, old.row.Output
	c.resumed = old.resumed
	if c.follows == old.row.CheckID { // unlike a registration, a displacement is no sign of life
		c.expires = old.expires
	}
	c.seenCritical = old.seenCritical && old.row.ServiceID == c.row.ServiceID && old.row.CheckID == c.row.CheckID
	c.hadOutput = old.hadOutput && bytes.Equal(old.hash, c.hash)
	if c.row.Status != catalog.Critical && !sameTarget(old.def, c.def) {
		c.resumed.pending = true
		c.resumed.Resume = health.Resume{Within: newTargetDelay}
	}
}

// sameTarget reports whether two checks probe the same thing. An alias check needs no comparison, because it starts at once.
func sameTarget(a, b *catalog.CheckDefinition) bool {
	return a.HTTP == b.HTTP && a.TCP == b.TCP && a.UDP == b.UDP && a.GRPC == b.GRPC && a.H2PING == b.H2PING &&
		a.OSService == b.OSService && a.DockerContainerID == b.DockerContainerID && slices.Equal(a.ScriptArgs, b.ScriptArgs)
}
