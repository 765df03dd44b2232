package xds

import (
	"fmt"
	"runtime"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/foundation/fairqueue"
)

// takeAllTurns returns the turns of a queue, which last for maxTurn.
func takeAllTurns(t *testing.T, q startQueue) (turns []*turn) {
	for q.turns.TryAcquire(fairqueue.Caller{}, 1) {
		q.turns.Release(fairqueue.Caller{}, 1)
		taken, _ := q.enter(t.Context(), "", true)
		turns = append(turns, taken)
	}
	return turns
}

func TestReconnectingProxiesStartFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, started := newStartQueue(), make(chan string, 6)
		turns := takeAllTurns(t, q)
		for _, name := range []string{"new1", "new2", "new3", "old1", "old2", "old3"} {
			go func() {
				turn, _ := q.enter(t.Context(), name, name[0] == 'o')
				started <- name
				time.Sleep(time.Millisecond)
				turn.end()
			}()
			synctest.Wait()
		}
		turns[0].end()
		var got []string
		for range cap(started) {
			got = append(got, <-started)
		}
		if time.Sleep(maxTurn); !slices.Equal(got, []string{"old1", "old2", "old3", "new1", "new2", "new3"}) {
			t.Errorf("got the order %v", got)
		}
	})
}

func (a *testAgent) connectPod(service, version string) *modelEnvoy {
	e := newModelEnvoy(a.t, 40)
	e.id, e.node = service+"-"+version, "n"
	e.connect(a.server)
	e.answer(100)
	return e
}

func TestWaitingPodsHoldNoTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newTestAgent(t)
		a.setInstance("web", "v1", 21000)
		turns := takeAllTurns(t, a.server.starts)
		for n, turn := range turns {
			turn.end()
			a.setInstance("unsigned", fmt.Sprint(n), 21000)
			a.connectPod("unsigned", fmt.Sprint(n))
			a.connectPod("unregistered", fmt.Sprint(n))
		}
		if e := a.connectPod("web", "v1"); e.clusters["local_app"] == nil {
			t.Error("a pod waits behind those that have no certificate or registration")
		}
	})
}

func TestOnlyNewPodsWaitForATurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newTestAgent(t)
		a.setInstance("web", "v1", 21000)
		a.authorizeWith("authz")
		established := a.connectPod("web", "v1")
		takeAllTurns(t, a.server.starts)
		waiting, local := a.connectPod("web", "v1"), newModelEnvoy(t, 40)
		local.connect(a.server)
		a.put(`{"Kind": "proxy-defaults", "Name": "global", "Config": {"local_connect_timeout_ms": 9000}}`)
		for _, e := range []*modelEnvoy{established, waiting, local} {
			e.answer(100)
		}
		if timeout := established.clusters["local_app"].ConnectTimeout.Seconds; timeout != 9 || len(local.clusters) == 0 || len(waiting.clusters) > 0 {
			t.Errorf("the established pod has the timeout %d s, the agent's proxy %d clusters, and the new pod %d", timeout, len(local.clusters), len(waiting.clusters))
		}
		if waiting.run(2 * maxTurn); len(waiting.clusters) == 0 {
			t.Error("the new pod never gets its turn")
		}
	})
}

// On a follower, a turn takes several round trips to the leader. A reconnecting proxy misses denies until it has had one.
func TestDistantLeaderDelaysReconnectsLittle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, start := newStartQueue(), time.Now()
		var proxies sync.WaitGroup
		for n := range 160 * runtime.GOMAXPROCS(0) {
			proxies.Go(func() {
				turn, _ := q.enter(t.Context(), fmt.Sprint(n), true)
				time.Sleep(200 * time.Millisecond)
				turn.end()
			})
		}
		if proxies.Wait(); time.Since(start) > 2*time.Second {
			t.Errorf("the last proxy was configured after %s", time.Since(start))
		}
	})
}
