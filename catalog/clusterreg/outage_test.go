package clusterreg

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"lictor/catalog"
	"lictor/internal/state"
)

// An outage begins at second 0, after a minute without faults. All checks have a TTL of 30 s and are deregistered after a minute.
// Those of the instance under test get their last heartbeat at second 0, through agent a.
type outage struct {
	name         string
	checks       int      // of the instance under test, beyond the first
	leaderDown   int      // seconds without a quorum
	aDown, bDown int      // seconds without reports from each agent
	bRestarts    bool     // every second
	liveVia      []string // agents that forward a heartbeat of another instance every 20 s

	expires, deregistered int // seconds; 0 means not within outageLength
}

const outageLength = 400

// The cases follow the table in DESIGN.md.
func TestOutages(t *testing.T) {
	const always = outageLength
	for _, o := range []outage{
		{name: "no outage", expires: 30, deregistered: 90},
		{name: "short pause", leaderDown: 4, expires: 34, deregistered: 94},
		{name: "lost quorum", leaderDown: 20, expires: 56, deregistered: 116},
		{name: "another agent dies", bDown: always, expires: 45, deregistered: 105},
		{name: "another agent keeps restarting", bRestarts: true, expires: 119, deregistered: 179},
		{name: "no agent", aDown: always, bDown: always},
		{name: "agents return", aDown: 100, bDown: 100, expires: 136, deregistered: 196},
		{name: "own agent dies", aDown: always, expires: 45},
		{name: "load balancer dies", checks: massSilence - 1, expires: 30},
		{name: "many checks die behind a working load balancer", checks: massSilence - 1, liveVia: []string{"b"}, expires: 30, deregistered: 90},
		{name: "heartbeats without reports", aDown: always, bDown: always, liveVia: []string{"a"}, expires: 63},
	} {
		t.Run(o.name, func(t *testing.T) { synctest.Test(t, o.run) })
	}
}

// A quorumLog fails read barriers during a period.
type quorumLog struct {
	state.Log
	lost, regained time.Time
}

func (l quorumLog) ReadBarrier(ctx context.Context, o state.ReadOptions) (state.ReadMeta, error) {
	result, err := l.Log.ReadBarrier(ctx, o)
	if now := time.Now(); now.After(l.lost) && now.Before(l.regained) {
		err = state.ErrNoLeader
	}
	return result, err
}

// start registers the instances "dead" and "live", and runs the TTLs until the test ends.
func (o outage) start(t *testing.T) *TTLs {
	r, begin := newRegistrar(t), time.Now().Add(time.Minute)
	for id, count := range map[string]int{"dead": 1 + o.checks, "live": len(o.liveVia)} {
		d := &catalog.ServiceDefinition{ID: id, Name: "web", Address: "192.0.2.1"}
		for n := range count {
			c := ttlCheck(fmt.Sprint(id, n), catalog.Passing)
			c.TTL, c.DeregisterCriticalServiceAfter = catalog.Duration(30*time.Second), catalog.Duration(time.Minute)
			d.Checks = append(d.Checks, c)
		}
		request := NewRegister(d, false)
		if err := r.prepare(request); err != nil {
			t.Fatal(err)
		}
		if _, err := r.Service.Log.Apply(t.Context(), request); err != nil {
			t.Fatal(err)
		}
	}
	ttls := NewTTLs(TTLConfig{Log: quorumLog{r.Service.Log, begin, begin.Add(time.Duration(o.leaderDown) * time.Second)},
		Logger: r.TTLs.Logger, DiscardOutput: func() bool { return false },
		Members: func() []Member { return []Member{{Name: "a", Alive: true}, {Name: "b", Alive: true}} }})
	go ttls.Run(t.Context())
	synctest.Wait()
	return ttls
}

// send sends the reports and heartbeats of one second.
func (o outage) send(t *testing.T, ttls *TTLs, second int) {
	for name, down := range map[string]int{"a": o.aDown, "b": o.bDown} {
		report := &Report{Agent: name, Epoch: 1}
		if name == "b" && o.bRestarts {
			report.Epoch += uint64(max(second, 0))
		}
		if second <= 0 || second > down {
			_, _ = (&Service{TTLs: ttls}).Report(t.Context(), nil, report)
		}
	}
	if second%20 != 0 {
		return
	}
	beat := func(id, via string) {
		if err := ttls.heartbeat(t.Context(), &Heartbeat{CheckID: id, Status: catalog.Passing, Agent: via}); err != nil {
			t.Fatal(err)
		}
	}
	for n, via := range o.liveVia {
		beat(fmt.Sprint("live", n), via)
	}
	for n := 0; second <= 0 && n <= o.checks; n++ {
		beat(fmt.Sprint("dead", n), "a")
	}
}

func (o outage) run(t *testing.T) {
	ttls := o.start(t)
	var expires, deregistered int
	for second := -60; second < outageLength && deregistered == 0; second++ {
		tx := ttls.Log.DB().Read().Unwatched()
		if c := catalog.FindCheck(tx, Node, "live0"); c != nil && c.Status != catalog.Passing {
			t.Fatalf("the live instance is %s at %d s", c.Status, second)
		}
		switch c := catalog.FindCheck(tx, Node, "dead0"); {
		case c == nil:
			deregistered = second
		case c.Status == catalog.Critical && expires == 0:
			expires = second
		}
		o.send(t, ttls, second)
		time.Sleep(time.Second)
		synctest.Wait()
	}
	if max(expires-o.expires, o.expires-expires, deregistered-o.deregistered, o.deregistered-deregistered) > 2 {
		t.Errorf("expired at %d s and deregistered at %d s, want %d s and %d s", expires, deregistered, o.expires, o.deregistered)
	}
}
