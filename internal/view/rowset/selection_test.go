package rowset_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"lictor/internal/foundation/fairqueue"
	"lictor/internal/view/rowset"
	"lictor/kv"
)

func allowAll(rowset.Value) bool { return true }

func TestSelectionMatchesModel(t *testing.T) {
	for _, percent := range []uint64{5, 50, 95} {
		random := rand.New(rand.NewPCG(percent, 1))
		allow := func(v rowset.Value) bool { return v.(*kv.Entry).Flags%61 != 0 }
		matches := func(v rowset.Value) bool { return v.(*kv.Entry).Flags%100 < percent }
		seen := map[rowset.Value]bool{}
		selection := rowset.Selection{Filter: &rowset.Filter{Keep: func(_ *fairqueue.Work, v rowset.Value) (bool, error) {
			if seen[v] || !allow(v) {
				t.Fatalf("the filter saw key %s twice, or although it is hidden", v.(*kv.Entry).Key)
			}
			seen[v] = true
			return matches(v), nil
		}}}
		set, value := empty, make([]byte, 16<<10)
		for step := range 2000 {
			for range random.IntN(5) {
				edit := put(&kv.Entry{Key: fmt.Sprint(random.IntN(100)), Flags: random.Uint64(), Value: value[:random.IntN(len(value))]})
				switch random.IntN(30) {
				case 0:
					edit = rowset.Edit{Range: rowset.Prefix(edit.From[:1])}
				case 1:
					edit.Rows[0].Excluded = rowset.ErrNoMatch
					edit.Rows[0].Value.(*kv.Entry).Flags = 1
				}
				set = set.Update(edit)
			}
			selection = must(selection.Next(nil, set, allow))
			want := slices.Collect(set.All())
			hidden := slices.ContainsFunc(want, func(r *rowset.Row) bool { return !allow(r.Value) })
			want = slices.DeleteFunc(want, func(r *rowset.Row) bool { return !allow(r.Value) || !matches(r.Value) })
			same := slices.EqualFunc(slices.Collect(selection.Rows.All()), want, func(a, b *rowset.Row) bool { return a.Value == b.Value })
			if !same || selection.Rows.Total() != len(want) || selection.Hidden() != hidden {
				t.Fatalf("%d%%, step %d: %d rows, hidden=%t; want %d, %t", percent, step, selection.Rows.Total(), selection.Hidden(), len(want), hidden)
			}
		}
	}
}

func TestSelectionReturnsFilterError(t *testing.T) {
	want := errors.New("invalid row")
	selection := rowset.Selection{Filter: &rowset.Filter{Keep: func(*fairqueue.Work, rowset.Value) (bool, error) { return false, want }}}
	if _, err := selection.Next(nil, filled(3), allowAll); !errors.Is(err, want) {
		t.Errorf("got %v, want %v", err, want)
	}
}

func TestWorkEndsWhenCallerLeaves(t *testing.T) {
	set := filled(3000)
	var rescan rowset.Edit
	for r := range set.All() {
		rescan.Rows = append(rescan.Rows, &rowset.Row{Key: r.Key, Value: r.Value})
	}
	for name, run := range map[string]func(*fairqueue.Work){
		"select":  func(w *fairqueue.Work) { must(rowset.Selection{}.Next(w, set, allowAll)) },
		"compare": func(w *fairqueue.Work) { set.UpdateFor(w, rescan) },
	} {
		ctx, cancel := context.WithCancel(t.Context())
		err := fairqueue.New(1).Do(ctx, fairqueue.Caller{}, func(w *fairqueue.Work) error {
			cancel()
			run(w)
			return nil
		})
		if !errors.Is(err, context.Canceled) {
			t.Errorf("%s: got %v, want a cancellation", name, err)
		}
	}
}
