package testcluster

import (
	"strings"
	"testing"
	"time"

	"lictor/internal/test/kit/tier"
)

// rebuild is a production server, a snapshot of it, and a client whose retry_join also has the address of the next server.
type rebuild struct {
	*Cluster
	old, client, next *Node
	snapshot          string
}

func runRebuilds(t *testing.T, want string, scenarios map[string]func(*rebuild)) {
	t.Parallel()
	for name, scenario := range scenarios {
		t.Run(name, func(t *testing.T) {
			Run(t, 0, 0, "", func(c *Cluster) {
				r := &rebuild{Cluster: c, old: c.addJoining("s1", true, "bootstrap_expect = 1"), client: c.addJoining("c1", false, "", 1, 3, 4)}
				r.client.putEventually("/v1/kv/cluster", "old")
				c.Sleep(30 * time.Second)
				r.snapshot = r.old.Get("/v1/snapshot")
				scenario(r)
				if !r.old.running {
					r.old.Start()
				}
				if c.Sleep(2 * time.Minute); !r.client.readsFrom(want) {
					c.Errorf("the client is not in the %s cluster", want)
				}
				c.checkNoneExited()
			})
		})
	}
}

func (r *rebuild) startNext() {
	r.next = r.addJoining("n1", true, "bootstrap_expect = 1")
	r.next.putEventually("/v1/kv/cluster", "new")
}

func (r *rebuild) restore() {
	if r.Sleep(time.Second); r.next == nil {
		r.startNext()
	}
	r.next.putEventually("/v1/snapshot", r.snapshot)
	r.next.putEventually("/v1/kv/cluster", "new")
}

func (r *rebuild) awaitClientIn(cluster string) {
	r.Eventually("the client is in the "+cluster+" cluster", func() bool { return r.client.readsFrom(cluster) })
	r.Sleep(5 * time.Second)
}

func (r *rebuild) failOver() {
	r.old.Kill()
	r.restore()
	r.awaitClientIn("new")
	if !strings.Contains(r.client.log.String(), "staying in a cluster that was rebuilt") {
		r.Error("the decision is not logged")
	}
}

func TestClientStaysInRebuiltCluster(t *testing.T) {
	tier.Long(t)
	runRebuilds(t, "new", map[string]func(*rebuild){
		"rebuilt before the failure is detected": (*rebuild).failOver,
		"restored after the client has joined": func(r *rebuild) {
			r.old.Kill()
			r.startNext()
			r.awaitClientIn("new")
			r.restore()
		},
		"client restarts while both run": func(r *rebuild) {
			r.failOver()
			r.client.Crash()
			r.old.Start()
			r.Sleep(10 * time.Second)
			r.client.Start()
		},
		"restarts and a new leader before the decision": func(r *rebuild) {
			r.old.Kill()
			r.Sleep(time.Minute)
			r.client.Crash()
			r.restore()
			second := r.addJoining("n2", true, "", 3)
			r.addJoining("n3", true, "", 3)
			r.Sleep(time.Minute)
			second.Crash()
			second.Start()
			r.next.Kill()
			r.client.Start()
			r.awaitClientIn("new")
		},
	})
}

func TestClientReturnsFromCopy(t *testing.T) {
	tier.Long(t)
	strayToStaging := func(r *rebuild) {
		r.restore()
		r.Sleep(10 * time.Second)
		r.old.Kill()
		r.awaitClientIn("new")
	}
	runRebuilds(t, "old", map[string]func(*rebuild){
		"staging copy": strayToStaging,
		"staging copy, refreshed and restarted": func(r *rebuild) {
			strayToStaging(r)
			r.restore()
			for _, n := range []*Node{r.next, r.client} {
				n.Crash()
				n.Start()
			}
			r.awaitClientIn("new")
		},
		"last contact unknown": func(r *rebuild) {
			r.client.Crash()
			r.restore()
			r.old.Kill()
			r.client.Start()
			r.awaitClientIn("new")
		},
		"the copy starts again after a failback": func(r *rebuild) {
			r.failOver()
			r.next.Kill()
			r.old.Start()
			r.awaitClientIn("old")
			r.next.Start()
		},
		"the operator goes back": func(r *rebuild) {
			r.failOver()
			r.client.Quit()
			r.client.RetryJoin = []string{r.old.Addr}
			r.client.Start()
		},
	})
}
