package fairqueue

import (
	"context"
	"math/rand/v2"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

const mib = 1 << 20

// stall starts a message whose client never reads. The channel has its grant once it is admitted.
func stall(t *testing.T, b *Budget, c Caller, size int, key any) chan *Grant {
	admitted := make(chan *Grant, 1)
	go func() {
		if g, err := b.Send(t.Context(), c, size, key); err == nil {
			g.Settle(copies * size)
			admitted <- g
		}
	}()
	synctest.Wait()
	return admitted
}

func TestBudgetAdmission(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, heavy, light := newBudget(minCeiling), Caller{Token: "heavy"}, Caller{Token: "light"}
		for _, c := range []struct {
			name     string
			caller   Caller
			size     int
			key      any
			admitted bool
		}{
			{"larger than the ceiling", heavy, 500 * mib, "a", true},
			{"below the ceiling", heavy, 23 * mib, nil, true},
			{"reaches the ceiling", heavy, 10 * mib, nil, true},
			{"above the ceiling", heavy, 5 * mib, "b", false},
			{"shared", heavy, 500 * mib, "a", true},
			{"smaller", heavy, mib, nil, true},
			{"shared with a waiting heavy caller", light, 5 * mib, "b", true},
			{"fills the reserve", light, 10 * mib, nil, true},
			{"no reserve", Caller{}, mib, nil, false},
			{"small", heavy, FreeBytes, nil, true},
			{"DNS", Caller{Lane: Agents}, 10 * mib, nil, true},
		} {
			if got := len(stall(t, b, c.caller, c.size, c.key)) == 1; got != c.admitted {
				t.Errorf("%s: admitted is %v", c.name, got)
			}
		}
	})
}

func TestLightestCallerGoesFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, heavy := newBudget(minCeiling), Caller{Token: "heavy"}
		first := <-stall(t, b, heavy, 24*mib, nil)
		<-stall(t, b, heavy, 24*mib, nil)
		<-stall(t, b, Caller{Token: "reserve"}, 24*mib, nil)
		earlier, later := stall(t, b, heavy, 24*mib, nil), stall(t, b, Caller{}, 24*mib, nil)
		first.Release()
		if synctest.Wait(); len(earlier) != 0 || len(later) != 1 {
			t.Errorf("admitted %d of the heavy caller and %d of the light one", len(earlier), len(later))
		}
	})
}

func TestEvaluationWaitsForItsCallersReplies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, busy := New(1), Caller{Token: "busy"}
		held := <-stall(t, q.Memory, busy, 24*mib, nil)
		for range 3 {
			stall(t, q.Memory, busy, 24*mib, nil)
		}
		if all := q.Backlogs(); len(all) != 1 || all[0].Caller != busy || all[0].Requests != 2 {
			t.Errorf("backlogs: %v", all)
		}
		done := make(chan error, 2)
		for _, c := range []Caller{busy, {Token: "other"}} {
			go func() { done <- q.Do(t.Context(), c, func(w *Work) error { w.Count(2 * FreeCost); return nil }) }()
		}
		if synctest.Wait(); len(done) != 1 || q.starts[Requests].used != 0 {
			t.Errorf("%d evaluations ran, and %d hold a start permit", len(done), q.starts[Requests].used)
		}
		held.Release()
		if synctest.Wait(); len(done) != 2 {
			t.Error("the evaluation still waits")
		}
	})
}

// Each request uploads and then sends while it holds the upload. synctest reports a deadlock.
func TestBudgetIsBoundedAndEveryRequestEnds(t *testing.T) {
	for seed := range uint64(20) {
		synctest.Test(t, func(t *testing.T) {
			b := newBudget(minCeiling)
			var requests sync.WaitGroup
			for i := range uint64(200) {
				random := rand.New(rand.NewPCG(seed, i))
				pause := func() {
					time.Sleep(time.Duration(random.IntN(1000)))
					b.mu.Lock()
					defer b.mu.Unlock()
					if limit := int64(10 * mib); max(b.used[sending], b.used[receiving]) > b.ceiling+limit || b.reserved > b.reserve+limit {
						t.Errorf("seed %d: %v bytes in use, and %d of the reserve", seed, b.used, b.reserved)
					}
				}
				requests.Go(func() {
					c, size := Caller{Token: strconv.Itoa(random.IntN(1 + int(seed%4)))}, (1+random.IntN(5))*mib
					ctx, cancel := context.WithCancel(t.Context())
					defer cancel()
					if i%5 == 0 {
						time.AfterFunc(time.Duration(random.IntN(5000)), cancel)
					}
					u := b.Upload(c, size)
					defer u.Release()
					for received := 0; received <= size; received += mib / 2 {
						if pause(); !u.TryGrow(received) && u.Wait(ctx) != nil {
							return
						}
					}
					g, _ := b.Send(ctx, c, size, [2]int{size, random.IntN(20)})
					defer g.Release()
					g.Settle(copies * size)
					pause()
				})
			}
			if requests.Wait(); b.used != (usage{}) || b.reserved != 0 || b.promised != 0 || len(b.accounts)+len(b.shared)+len(b.waiting) != 0 {
				t.Errorf("seed %d: the idle budget is %+v", seed, b)
			}
		})
	}
}
