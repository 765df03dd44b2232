package raftstore

import (
	"slices"
	"testing"
	"time"

	"lictor/raftstore/storage"
)

func TestOutperformingTakesHealthyQuorum(t *testing.T) {
	probed := func(times int, report ProbeReport, prompt bool, err error) (h peerHealth) {
		for range times {
			h = h.after(report, prompt, err)
		}
		return h
	}
	blame := map[string]string{"a": reasonNetwork}
	agrees := ProbeReport{CanLead: true, Healthy: []string{"b"}, Degraded: blame}
	down, good := probed(3, ProbeReport{}, false, errUnreachable), probed(3, agrees, true, nil)
	three, five := storage.NewMembership(1, configurationOf("a", "b", "c")), storage.NewMembership(1, configurationOf("a", "b", "c", "d", "e"))
	for name, c := range map[string]struct {
		view    peerView
		members *storage.Membership
		want    bool
	}{
		"unreachable":          {peerView{"a": down, "c": good}, three, true},
		"slow disk":            {peerView{"a": probed(3, ProbeReport{SlowDisk: true}, true, nil), "c": good}, three, true},
		"two failures":         {peerView{"a": probed(2, ProbeReport{}, false, errUnreachable), "c": good}, three, false},
		"recovered":            {peerView{"a": down.after(ProbeReport{}, false, nil), "c": good}, three, false},
		"all unreachable":      {peerView{"a": down, "c": down}, three, false},
		"all short of CPU":     {peerView{"a": down, "c": probed(3, agrees, false, nil)}, three, false},
		"older release":        {peerView{"a": down, "c": probed(3, ProbeReport{}, true, nil)}, three, false},
		"only one link fails":  {peerView{"a": down, "c": probed(3, ProbeReport{CanLead: true, Healthy: []string{"a", "b"}}, true, nil)}, three, false},
		"self is unreachable":  {peerView{"a": down, "c": probed(3, ProbeReport{CanLead: true, Degraded: blame}, true, nil)}, three, false},
		"a non-voter agrees":   {peerView{"a": down, "d": good}, three, false},
		"two of five voters":   {peerView{"a": down, "c": good}, five, false},
		"three of five voters": {peerView{"a": down, "c": good, "d": good, "e": down}, five, true},
	} {
		if got := c.view.outperforms("b", "a", c.members); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

func TestReplacementsBackOffUntilLeaderIsStable(t *testing.T) {
	var b replacementBackoff
	var minutes []int
	now, term := time.Unix(0, 0), uint64(2)
	for ; now.Unix() < 3*3600; now = now.Add(10 * time.Second) {
		if b.observe(now, true); b.allow(now, term) {
			minutes, term = append(minutes, int(now.Unix()/60)), term+1
		}
	}
	if want := []int{0, 0, 1, 5, 21, 81, 141}; !slices.Equal(minutes, want) {
		t.Errorf("replaced after %v minutes, want %v", minutes, want)
	}
	now = now.Add(stableLeaderTime)
	if b.observe(now, false); !b.allow(now, term) {
		t.Error("a stable leader did not reset the backoff")
	}
}

func TestServerLearnsThatItIsDegraded(t *testing.T) {
	probed := func(report ProbeReport, err error) peerHealth { return peerHealth{}.after(report, true, err) }
	blames := probed(ProbeReport{CanLead: true, Degraded: map[string]string{"a": reasonNetwork}}, nil)
	for name, c := range map[string]struct {
		other peerHealth
		want  string
	}{
		"agrees":                {blames, reasonNetwork},
		"disagrees":             {probed(ProbeReport{CanLead: true, Healthy: []string{"a"}}, nil), ""},
		"is unreachable":        {probed(ProbeReport{}, errUnreachable), ""},
		"runs an older release": {probed(ProbeReport{}, nil), reasonNetwork},
	} {
		if got := (peerView{"b": blames, "c": c.other}).reported("a"); got != c.want {
			t.Errorf("the third server %s: got %q, want %q", name, got, c.want)
		}
	}
}
