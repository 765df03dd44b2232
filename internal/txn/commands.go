package txn

import (
	"errors"

	"lictor/internal/quota"
	"lictor/internal/session"
	"lictor/internal/state"
)

//go:generate go tool msgp -o commands_gen.go -tests=false -io=false

// Apply is the command for a transaction that writes.
type Apply struct {
	Ops  Ops
	Seen uint64 // see session.Acquire
}

// Isolated marks the command as one whose writes are rolled back if it fails.
func (*Apply) Isolated() {}

// Apply runs the operations in order, each seeing the writes of earlier ones, and returns an output. If any operation fails, it
// returns a *Failure that lists all failures.
func (a *Apply) Apply(tx *state.Tx) (any, error) {
	r := runner{tx: tx, seen: a.Seen, keys: quota.Keys.Begin(tx), instances: quota.Instances.Begin(tx)}
	r.applyAll(a.Ops)
	if r.retry {
		return nil, errRetry
	}
	if len(r.errors) > 0 {
		return nil, &Failure{Errors: r.errors, refusal: r.refusal}
	}
	if err := r.checkQuotas(a.Ops); err != nil {
		return nil, err
	}
	return r.output, nil
}

// errRetry means that a lock delay may have started after the leader checked for one.
var errRetry = errors.New("key changed during lock acquisition")

// A Failure lists the failed operations of a transaction that was rolled back.
type Failure struct {
	Errors  []OpError
	refusal error // of a quota, if that is the cause
}

func (*Failure) Error() string { return "the transaction failed" }

// A runner executes the operations of one transaction.
type runner struct {
	output
	tx          *state.Tx
	seen        uint64
	errors      []OpError
	refusal     error // of a quota, if one of the errors is that
	retry       bool
	delayedKeys map[string]bool // keys whose lock delay starts in this transaction

	keys, instances quota.Budget
}

func (r *runner) applyAll(ops Ops) {
	r.results = make([]Result, 0, len(ops))
	for i := range ops {
		if err := r.apply(&ops[i]); err != nil {
			r.errors = append(r.errors, newOpError(i, err))
		}
	}
}

func (r *runner) apply(op *Op) error {
	switch {
	case op.KV != nil:
		return r.applyKV(op.KV)
	case op.Node != nil:
		return r.cascade(r.applyNode(op.Node))
	case op.Service != nil:
		return r.cascade(r.applyService(op.Service))
	case op.Check != nil:
		return r.cascade(r.applyCheck(op.Check))
	case op.Session != nil:
		session.Remove(r.tx, op.Session.Session.ID)
		return r.cascade(nil)
	}
	return nil
}

// cascade delivers the events of an operation, so that the next one sees the invalidated sessions. It returns err unchanged.
func (r *runner) cascade(err error) error {
	for _, event := range r.tx.Dispatch() {
		if e, ok := event.(session.Invalidated); ok && e.LockDelay > 0 {
			for _, key := range e.Keys {
				r.markDelayed(key)
			}
		}
	}
	return err
}

func (r *runner) markDelayed(key string) {
	if r.delayedKeys == nil {
		r.delayedKeys = map[string]bool{}
	}
	r.delayedKeys[key] = true
}
