package raftstore

import (
	"time"

	"lictor/internal/foundation/telemetry"
	"lictor/internal/state"
)

// timers holds the package's metrics. The FSM timers are on the path of every write, which takes tens of microseconds in all. They
// cost each command about 60 ns: one observation and one clock reading, because the end of a command is the start of the next.
type timers struct {
	operation func(state.Command) string

	apply          [256]*telemetry.Sample       // time in the FSM, by command ID
	write          [256]*telemetry.Sample       // time of the whole write on the leader, by command ID
	byOp           map[string]*telemetry.Sample // replaces apply for commands with an operation
	persist        *telemetry.Sample
	entry          *telemetry.Sample  // time in the FSM, for all commands
	consistentRead *telemetry.Sample  // time to pass the read barrier
	barrier        *telemetry.Sample  // time for a new leader to catch up
	barriers       *telemetry.Counter // catch-ups started
	verified       *telemetry.Counter // leadership checks for consistent reads
	panics         *telemetry.Counter // recovered while applying a command
}

func newTimers(schema *Schema, r *telemetry.Registry) *timers {
	t := &timers{operation: schema.Operation, persist: r.Sample("fsm.persist"), entry: r.Sample("raft.fsm.apply"), consistentRead: r.Sample("rpc.consistentRead"),
		barrier: r.Sample("leader.barrier"), barriers: r.Counter("raft.barrier"), verified: r.Counter("raft.verify_leader"), byOp: map[string]*telemetry.Sample{},
		panics: r.Counter("fsm.panics")}
	for _, c := range schema.Commands {
		for _, op := range c.Operations {
			t.byOp[op] = r.Sample("fsm."+c.Name, telemetry.Label{Name: "op", Value: op})
		}
		if t.operation(c.New()) == "" {
			t.apply[c.ID] = r.Sample("fsm." + c.Name)
		}
		if name := c.WriteMetric; name != "" {
			t.write[c.ID] = r.Sample(name)
		}
	}
	return t
}

// observeApply records how long a command took in the FSM.
func (t *timers) observeApply(id byte, cmd state.Command, elapsed time.Duration) {
	timer := t.apply[id]
	if timer == nil {
		timer = t.byOp[t.operation(cmd)]
	}
	timer.Duration(elapsed)
	t.entry.Duration(elapsed)
}

// gauges emits the leadership status, the log indexes and the disk usage.
func (n *Node) gauges(emit telemetry.Emit) {
	isLeader := 0.0
	if n.IsLeader() {
		isLeader = 1
	}
	emit("server.isLeader", isLeader)
	emit("raft.applied_index", float64(n.raft.AppliedIndex()))
	emit("raft.last_index", float64(n.raft.LastIndex()))
	emit("raft.applied_age", float64(n.Status().Age.Milliseconds()))
	emit("raft.log.bytes", float64(n.store.Sizes.Between(0, n.raft.LastIndex())))
	if free, known := n.store.FreeSpace(); known {
		emit("raft.disk.free_bytes", float64(free))
		emit("raft.disk.needed_bytes", float64(n.store.NeededSpace()))
	}
	n.monitor.gauges(emit)
}

// A stopwatch measures consecutive intervals with one clock reading each.
type stopwatch struct{ last time.Time }

// lap returns the time since the previous call.
func (s *stopwatch) lap() time.Duration {
	now := time.Now()
	elapsed := now.Sub(s.last)
	s.last = now
	return elapsed
}
