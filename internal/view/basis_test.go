package view

import "testing"

// A response that passed a read barrier may lower the Raft index, but must not replace a result that arrived after its request.
func TestStrictResponseDoesNotSupersedeLaterResult(t *testing.T) {
	at := func(index uint64) *Result {
		r := &Result{}
		r.applied.Store(index)
		return r
	}
	held, legacy := at(10), at(0)
	for name, c := range map[string]struct {
		basis basis
		held  *Result
		want  bool
	}{
		"nothing arrived":                    {basis{result: held, applied: 10, strict: true}, held, true},
		"no read barrier":                    {basis{result: held, applied: 10}, held, false},
		"a newer result arrived":             {basis{result: held, applied: 10, strict: true}, at(11), false},
		"the result was confirmed later":     {basis{result: held, applied: 9, strict: true}, held, false},
		"nothing arrived, without an index":  {basis{result: legacy, strict: true}, legacy, true},
		"a result arrived, without an index": {basis{result: legacy, strict: true}, at(0), false},
	} {
		if got := c.basis.supersedes(c.held); got != c.want {
			t.Errorf("%s: supersedes = %t, want %t", name, got, c.want)
		}
	}
}
