package raftstore

import (
	"time"

	"lictor/internal/state"
	"lictor/internal/telemetry"
)

// durations are the timers of the package. Those of the state machine are on the path of every write, which costs tens
// of microseconds in all: a command costs one reading of the clock, as the end of one is the begin of the next, and one
// observation, together about 60 ns.
type durations struct {
	operation func(state.Command) string

	apply    [256]*telemetry.Sample       // in the state machine, by the command's id
	written  [256]*telemetry.Sample       // from the call to the answer, on the server that leads
	byOp     map[string]*telemetry.Sample // replaces apply for commands with an operation
	persist  *telemetry.Sample
	entry    *telemetry.Sample  // in the state machine, of any command
	fresh    *telemetry.Sample  // until a consistent read is known to be fresh
	barrier  *telemetry.Sample  // until a new leader has applied what was committed before
	begun    *telemetry.Counter // such waits
	verified *telemetry.Counter // leadership checks for consistent reads
	panics   *telemetry.Counter // recovered while applying a command
}

func newDurations(schema *Schema, r *telemetry.Registry) *durations {
	d := &durations{operation: schema.Operation, persist: r.Sample("fsm.persist"), entry: r.Sample("raft.fsm.apply"), fresh: r.Sample("rpc.consistentRead"),
		barrier: r.Sample("leader.barrier"), begun: r.Counter("raft.barrier"), verified: r.Counter("raft.verify_leader"), byOp: map[string]*telemetry.Sample{},
		panics: r.Counter("fsm.panics")}
	for _, c := range schema.Commands {
		for _, op := range c.Operations {
			d.byOp[op] = r.Sample("fsm."+c.Name, telemetry.Label{Name: "op", Value: op})
		}
		if d.operation(c.New()) == "" {
			d.apply[c.ID] = r.Sample("fsm." + c.Name)
		}
		if name := c.WriteMetric; name != "" {
			d.written[c.ID] = r.Sample(name)
		}
	}
	return d
}

// applied notes how long a command took in the state machine.
func (d *durations) applied(id byte, cmd state.Command, took time.Duration) {
	timer := d.apply[id]
	if timer == nil {
		timer = d.byOp[d.operation(cmd)]
	}
	timer.Duration(took)
	d.entry.Duration(took)
}

// gauges tells where this server is.
func (n *Node) gauges(emit telemetry.Emit) {
	leads := 0.0
	if n.Leads() {
		leads = 1
	}
	emit("server.isLeader", leads)
	emit("raft.applied_index", float64(n.raft.AppliedIndex()))
	emit("raft.last_index", float64(n.raft.LastIndex()))
}

// A lap tells the time between two moments.
type lap struct{ last time.Time }

// end tells how long it is since the last end, or since the begin.
func (l *lap) end() time.Duration {
	now := time.Now()
	took := now.Sub(l.last)
	l.last = now
	return took
}
