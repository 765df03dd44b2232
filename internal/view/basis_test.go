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

func TestJudge(t *testing.T) {
	// result returns version seq of a server, with a value as of a Raft index.
	result := func(server, seq, applied uint64, value string) *Result {
		r := &Result{position: position{version: Version{server, seq}}, content: &content{value: value}, remote: &remoteOrigin{}}
		r.applied.Store(applied)
		r.size.Store(released) // it belongs to no cache
		return r
	}
	cached, dropped := result(1, 5, 10, "a"), result(1, 4, 9, "b")
	cached.remote.published, dropped.remote.published = true, true
	filled, denied := &snapshot{result: cached}, &snapshot{denial: &denial{}}
	stale, strict := basis{result: cached, applied: 10}, basis{result: cached, applied: 10, strict: true}
	overtaken := basis{result: dropped, applied: 9, strict: true}
	for name, c := range map[string]struct {
		from     basis
		response *Result
		now      *snapshot
		want     verdict
	}{
		"first response":                     {basis{}, result(1, 1, 1, "a"), &snapshot{}, replace},
		"stale response after a denial":      {basis{denial: denied.denial}, result(2, 1, 99, "a"), denied, undecided},
		"strict response after a denial":     {basis{denial: denied.denial, strict: true}, result(2, 1, 1, "a"), denied, replace},
		"denial while in flight":             {strict, result(2, 1, 99, "a"), denied, passThrough},
		"second denial while in flight":      {basis{denial: &denial{}, strict: true}, result(2, 1, 99, "a"), denied, passThrough},
		"unchanged, but dropped":             {overtaken, dropped, &snapshot{}, passThrough},
		"unchanged, but replaced":            {overtaken, dropped, filled, confirm},
		"same version":                       {stale, result(1, 5, 11, "a"), filled, confirm},
		"earlier version of the same server": {strict, result(1, 4, 11, "b"), filled, ignore},
		"higher Raft index":                  {stale, result(2, 1, 11, "b"), filled, replace},
		"lower Raft index":                   {stale, result(2, 1, 9, "b"), filled, undecided},
		"lower Raft index, same content":     {stale, result(2, 1, 9, "a"), filled, relabel},
		"lower Raft index, strict":           {strict, result(2, 1, 9, "b"), filled, replace},
		"lower Raft index, overtaken":        {overtaken, result(2, 1, 9, "b"), filled, ignore},
	} {
		if got := c.from.judge(c.response, c.now); got != c.want {
			t.Errorf("%s: verdict %d, want %d", name, got, c.want)
		}
	}
}
