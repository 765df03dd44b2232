package join

import (
	"math/rand/v2"
	"testing"
	"time"
)

func TestDecide(t *testing.T) {
	const lost = "no server"
	var (
		planned   = progress{scheduled: true}
		joined    = progress{joined: true}
		retrying  = progress{joined: true, scheduled: true}
		exhausted = progress{attempts: len(previousDelays)}
	)
	copied := func(age, silence time.Duration) situation {
		return situation{away: true, progress: progress{found: true, asked: true, copies: []clusterCopy{{age: age, silence: silence}}}}
	}
	for _, c := range []struct {
		name string
		from Source
		s    situation
		want action
	}{
		{"a restart in place trusts its servers", Handoff, situation{}, joinAny},
		{"a renewal takes no unknown servers", Enrollment, situation{server: true}, joinSafe},

		{"serf rejoins first", Previous, situation{members: 1}, schedule},
		{"split groups merge", Previous, situation{progress: planned, members: 2}, joinAny},
		{"missing members are dropped in the end", Previous, situation{progress: exhausted, members: 2}, forget},
		{"a lone agent keeps trying", Previous, situation{progress: exhausted, members: 1}, schedule},
		{"a planned attempt is made", Previous, situation{progress: progress{attempts: 99, scheduled: true}, members: 2}, joinAny},

		{"startup joins any cluster", RetryJoin, situation{unmet: lost}, joinAny},
		{"a restarted client keeps two pools apart", RetryJoin, situation{unmet: lost, moved: true}, wait},
		{"it has found its current cluster", RetryJoin, situation{moved: true}, rest},
		{"its current cluster is down", RetryJoin, situation{unmet: lost, moved: true, overdue: previousHeadStart}, joinAny},
		{"it waits only once", RetryJoin, situation{progress: progress{attempts: 1}, unmet: lost, moved: true}, joinAny},
		{"a healthy server repeats no discovery", RetryJoin, situation{progress: joined, server: true}, rest},
		{"a join with itself does not count", RetryJoin, situation{progress: joined, server: true, unmet: lost}, schedule},
		{"retries back off", RetryJoin, situation{progress: retrying, server: true, unmet: lost, overdue: -time.Second}, wait},
		{"a client finds replaced servers", RetryJoin, situation{progress: retrying, unmet: lost, members: 3, draw: 0.9}, joinSafe},
		{"clients of a large pool take turns", RetryJoin, situation{progress: retrying, unmet: lost, members: 100, draw: 0.9}, wait},
		{"servers do not", RetryJoin, situation{progress: retrying, server: true, unmet: lost, members: 100, draw: 0.9}, joinSafe},
		{"the servers are back", RetryJoin, situation{progress: retrying}, rest},

		{"a client is in its own cluster", Former, situation{}, rest},
		{"it has joined another", Former, situation{away: true}, askOrigin},
		{"so has a large pool", Former, situation{away: true, members: 5000, draw: 0.5}, schedule},
		{"the cluster is unrelated", Former, situation{progress: progress{asked: true}, away: true}, schedule},
		{"it searches", Former, situation{progress: planned, away: true}, findFormer},
		{"a restore may have finished meanwhile", Former, situation{progress: progress{attempts: 1, found: true}, away: true, members: 5000, draw: 0.5}, askOrigin},
		{"it returns", Former, situation{progress: progress{found: true, asked: true}, away: true}, goBack},
		{"the cluster was rebuilt during the outage", Former, copied(time.Minute, time.Hour), stay},
		{"a staging copy was made earlier", Former, copied(time.Hour, time.Minute), goBack},
		{"the copy's age is unknown", Former, copied(-1, time.Hour), goBack},
		{"the client's clock was set back", Former, copied(time.Minute, -time.Hour), goBack},
		{"all clocks were set back", Former, copied(-time.Hour, -time.Minute), goBack},
		{"an operator has joined it meanwhile", Former, situation{progress: planned}, rest},
		{"a cutover to Consul is final", Former, situation{progress: planned, away: true, consul: true}, forget},
	} {
		if got := decide(c.from, c.s); got != c.want {
			t.Errorf("%s: action %d, want %d", c.name, got, c.want)
		}
		if c.s.leaving = true; decide(c.from, c.s) != stop {
			t.Errorf("%s: a leaving agent does not stop", c.name)
		}
	}
}

func TestClientJoinRateIsIndependentOfPoolSize(t *testing.T) {
	const rounds = 100
	rng := rand.New(rand.NewPCG(1, 1))
	for _, members := range []int{1, 3, 100, 20_000} {
		joins := 0
		for range rounds * members {
			if decide(RetryJoin, situation{progress: progress{joined: true, scheduled: true}, unmet: "no server", members: members, draw: rng.Float64()}) == joinSafe {
				joins++
			}
		}
		if want := rounds * min(members, clientJoinRate); joins < want*3/4 || joins > want*5/4 {
			t.Errorf("%d clients join %d times in %d rounds, want about %d", members, joins, rounds, want)
		}
	}
}
