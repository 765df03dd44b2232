package state

// A Cascade reacts to one event in the transaction that emitted it, for example by deleting the sessions of a removed node.
// It ignores events that it does not know, and may emit further events. Like Command.Apply, it must be deterministic.
type Cascade func(tx *Tx, event any)

// Cascades are the event handlers of a state machine. Every handler receives every event once, in the order of emission.
// Handlers of the same event must not depend on each other's writes, so that their order does not matter.
type Cascades []Cascade

// An eventQueue holds the events of the current command.
type eventQueue struct {
	command   Command
	cascades  Cascades
	events    []any
	delivered int // number of events that the cascades have received
}

// Apply applies a command and then delivers its events, even if it fails.
func (c Cascades) Apply(tx *Tx, cmd Command) (any, error) {
	tx.writing().queue = eventQueue{command: cmd, cascades: c}
	result, err := cmd.Apply(tx)
	tx.Dispatch()
	return result, err
}

// Emit queues an event, such as a node's removal, for the cascades.
func (tx *Tx) Emit(event any) {
	q := &tx.writing().queue
	q.events = append(q.events, event)
}

// Dispatch delivers the pending events, including those that the cascades emit meanwhile, and returns them.
// A command calls it only if its next step must see their effects. A read transaction has no events.
func (tx *Tx) Dispatch() []any {
	if tx.edit == nil {
		return nil
	}
	q := &tx.edit.queue
	first := q.delivered
	for q.delivered < len(q.events) {
		event := q.events[q.delivered]
		q.delivered++
		for _, cascade := range q.cascades {
			cascade(tx, event)
		}
	}
	return q.events[first:]
}

// Events returns all events of the current command so far. The caller must not modify the slice.
func (tx *Tx) Events() []any { return tx.writing().queue.events }

// Command returns the command that Cascades.Apply is applying, or nil.
func (tx *Tx) Command() Command { return tx.writing().queue.command }
