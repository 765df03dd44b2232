package chaos

import (
	"fmt"

	"github.com/anishathalye/porcupine"
)

// A step is an operation in the Porcupine model of one key. Each value is written by exactly one operation, so a value identifies
// its ModifyIndex once a read has observed it.
//
// An indeterminate write that a read observed took effect before that read returned. An unobserved one matters in only one way: it
// can explain, once, a failed cas or an absent key. Unobserved writes are therefore left out of the history and consumed by the
// steps that need them. Otherwise Porcupine would try each one at every point up to the end of the history.
type step struct {
	*op
	expect  string // the value that a cas expects
	index   uint64 // ModifyIndex of the value written; 0 if no read observed it
	puts    int    // number of unobserved indeterminate puts that started before this step returned
	deletes int    // likewise for deletes
	swapped bool   // whether there is such a cas with the same expected index
}

// A register is the model's state of a key.
type register struct {
	value         string // "" if the key is absent; unobserved if the value is unknown
	index         uint64 // lower bound for the index of later writes
	puts, deletes int    // number of indeterminate writes consumed
}

const unobserved = "?"

func (r register) write(s *step, value string) []any {
	if s.index != 0 {
		if s.index <= r.index {
			return nil
		}
		r.index = s.index
	}
	r.value = value
	return []any{r}
}

// deleted returns the register after consuming an indeterminate delete, and reports whether that is possible.
func (r register) deleted(s *step) (register, bool) {
	ok := r.value != "" && r.deletes < s.deletes
	r.value, r.deletes = "", r.deletes+1
	return r, ok
}

// apply returns the possible states after a step, or nil if the step is impossible.
func (r register) apply(s *step) []any {
	matches := r.value == s.expect
	switch {
	case s.Kind == put:
		return r.write(s, s.Value)
	case s.Kind == remove:
		return r.write(s, "")
	case s.Kind == get && r.value == s.Value:
		return []any{r}
	case s.Kind == get:
		if d, ok := r.deleted(s); ok && s.Value == "" {
			return []any{d}
		}
		return nil
	case s.Outcome == completed && !s.Swapped:
		return r.failCAS(s, matches)
	case matches:
		return r.write(s, s.Value)
	}
	if d, ok := r.deleted(s); ok && s.expect == "" {
		return d.write(s, s.Value)
	}
	return nil
}

// failCAS returns the possible states after a cas that reported a mismatch.
func (r register) failCAS(s *step, matches bool) (next []any) {
	if !matches {
		return []any{r}
	}
	if d, ok := r.deleted(s); ok {
		next = append(next, d)
	}
	other := r
	other.value = unobserved
	if s.swapped {
		next = append(next, other)
	}
	if other.puts++; other.puts <= s.puts {
		next = append(next, other)
	}
	return next
}

var model = (&porcupine.NondeterministicModel{
	Init:              func() []any { return []any{register{}} },
	Step:              func(state, input, _ any) []any { return state.(register).apply(input.(*step)) },
	DescribeOperation: func(input, _ any) string { return input.(*step).String() },
	DescribeState:     func(state any) string { return fmt.Sprintf("%+v", state) },
}).ToModel()

func (s *step) String() string {
	text := fmt.Sprintf("%s(%s)", s.Kind, s.Value)
	switch s.Kind {
	case cas:
		text = fmt.Sprintf("cas(%q -> %s) %t", s.expect, s.Value, s.Swapped)
	case get:
		text = fmt.Sprintf("get = %q @%d", s.Value, s.Modify)
	}
	if s.Outcome == indeterminate {
		text += " open"
	}
	return text + " at " + s.Agent
}

// operations converts one key's writes, and its reads in the given mode, to Porcupine operations. The input is the whole step and
// there is no output.
func operations(h history, mode string) []porcupine.Operation {
	reads := observe(h)
	var all []porcupine.Operation
	var hidden history // indeterminate writes that no read observed
	for i := range h {
		o := &h[i]
		if o.Outcome == refused || !o.writes() && (o.Mode != mode || o.Outcome != completed) {
			continue
		}
		s, end := &step{op: o}, o.Return
		if o.Kind == cas && o.Expect != 0 {
			s.expect = reads.value[o.Expect]
		}
		if read, ok := reads.firstRead[o.Value]; ok && o.writes() && o.Value != "" {
			s.index = read.Modify
			if o.Outcome == indeterminate {
				end = read.Return
			}
		} else if o.Outcome == indeterminate {
			hidden = append(hidden, *o)
			continue
		}
		all = append(all, porcupine.Operation{ClientId: o.Client, Input: s, Call: o.Call, Return: end})
	}
	for _, o := range all {
		countHiddenWrites(o.Input.(*step), o.Return, hidden)
	}
	return all
}

// countHiddenWrites records in s the hidden writes that started before end.
func countHiddenWrites(s *step, end int64, hidden history) {
	for i := range hidden {
		o := &hidden[i]
		switch {
		case o.Call >= end:
		case o.Kind == put:
			s.puts++
		case o.Kind == remove:
			s.deletes++
		case o.Expect == s.Expect:
			s.swapped = true
		}
	}
}

// observations holds the results of the reads of one key.
type observations struct {
	value     map[uint64]string // value at each ModifyIndex
	firstRead map[string]op     // the first read to return each value
}

func observe(h history) observations {
	s := observations{map[uint64]string{}, map[string]op{}}
	for _, o := range h {
		if o.Kind != get || o.Outcome != completed || o.Value == "" {
			continue
		}
		s.value[o.Modify] = o.Value
		if first, ok := s.firstRead[o.Value]; !ok || o.Return < first.Return {
			s.firstRead[o.Value] = o
		}
	}
	return s
}
