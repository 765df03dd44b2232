package state_test

import (
	"fmt"
	"slices"
	"testing"

	"lictor/internal/state"
)

// A commandFunc is a Command that is never encoded.
type commandFunc struct {
	state.Command
	apply func(tx *state.Tx)
}

func (c *commandFunc) Apply(tx *state.Tx) (any, error) {
	c.apply(tx)
	return nil, nil
}

func TestEveryCascadeReceivesEveryEventOnce(t *testing.T) {
	for _, reversed := range []bool{false, true} {
		var observed, emitted []any
		cascades := state.Cascades{
			func(_ *state.Tx, event any) { observed = append(observed, event) },
			func(tx *state.Tx, event any) {
				emitted = append(emitted, event)
				if n, ok := event.(int); ok {
					tx.Emit(fmt.Sprint("after ", n))
				}
			},
		}
		if reversed {
			slices.Reverse(cascades)
		}
		tx := newFixture(t).db.Write(1)
		_, _ = cascades.Apply(tx, &commandFunc{apply: func(tx *state.Tx) {
			tx.Emit(1)
			tx.Emit(2)
			tx.Dispatch()
			tx.Emit(3)
			if got := tx.Dispatch(); !slices.Equal(got, []any{3, "after 3"}) {
				t.Errorf("the second dispatch returned %v", got)
			}
			tx.Emit(4)
		}})
		want := []any{1, 2, "after 1", "after 2", 3, "after 3", 4, "after 4"}
		for _, got := range [][]any{observed, emitted, tx.Events()} {
			if !slices.Equal(got, want) {
				t.Errorf("reversed=%v: got %v, want %v", reversed, got, want)
			}
		}
		tx.Abort()
	}
}

func TestEventsOfAnAbortedTransactionAreDropped(t *testing.T) {
	db := newFixture(t).db
	tx := db.Write(1)
	tx.Emit("aborted")
	tx.Abort()
	tx = db.Write(2)
	defer tx.Abort()
	if events := tx.Events(); len(events) != 0 {
		t.Errorf("the next transaction has the events %v", events)
	}
}

func TestCommandWithoutEventsAllocatesNothing(t *testing.T) {
	tx := newFixture(t).db.Write(1)
	defer tx.Abort()
	cascades, cmd := state.Cascades{func(*state.Tx, any) {}}, &commandFunc{apply: func(*state.Tx) {}}
	if n := testing.AllocsPerRun(10, func() { _, _ = cascades.Apply(tx, cmd) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}
