package raftstore

import (
	"os"
	"strings"
	"testing"
	"time"

	"lictor/internal/state"
)

// statusColumns are the columns of the decision table.
var statusColumns = []struct {
	name string
	Status
}{
	{"Leader", Status{Replayed: true, Leading: true, KnownLeader: true}},
	{"Follower", Status{Replayed: true, KnownLeader: true, HearsLeader: true}},
	{"No leader", Status{Replayed: true, Silence: time.Minute, Age: time.Minute}},
	{"Restarted", Status{Phase: Returning, KnownLeader: true, HearsLeader: true}},
	{"Restarted, no leader", Status{Silence: time.Minute, Age: time.Minute}},
	{"Returning", Status{Phase: Returning, Replayed: true, KnownLeader: true, HearsLeader: true, Age: time.Minute}},
	{"Stalled", Status{Phase: Stalled, Replayed: true, HearsLeader: true, Age: time.Minute}},
	{"Stalled, no leader", Status{Phase: Stalled, Replayed: true, Silence: time.Minute, Age: time.Minute}},
	{"Degraded leader", Status{Replayed: true, KnownLeader: true, HearsLeader: true, LeaderDegraded: true}},
}

func readNeed(mode state.Consistency, maxStale time.Duration, caller state.Caller) Need {
	return Need{ReadOptions: state.ReadOptions{Consistency: mode, MaxStale: maxStale, Caller: caller}}
}

// needRows are the rows of the decision table.
var needRows = []struct {
	name string
	Need
}{
	{"Default read, own agent", readNeed(state.Default, 0, state.OwnAgent)},
	{"Default read, other agent", readNeed(state.Default, 0, state.OtherAgent)},
	{"Default read, fail fast", readNeed(state.Default, 0, state.FailFast)},
	{"Stale read, own agent", readNeed(state.Stale, 0, state.OwnAgent)},
	{"Stale read, other agent", readNeed(state.Stale, 0, state.OtherAgent)},
	{"Stale read, fail fast", readNeed(state.Stale, 0, state.FailFast)},
	{"`max_stale=1s`, own agent", readNeed(state.Stale, time.Second, state.OwnAgent)},
	{"`max_stale=1s`, other agent", readNeed(state.Stale, time.Second, state.OtherAgent)},
	{"`max_stale=1s`, fail fast", readNeed(state.Stale, time.Second, state.FailFast)},
	{"Admit another agent's read or snapshot", Need{Use: UseAdmission}},
	{"Blocking query or stream", Need{Use: UseWatch}},
	{"Forward a read", Need{Use: UseForwarding}},
	{"Token", Need{Use: UseToken}},
	{"Token for a diagnosis", Need{Use: UseDiagnosis}},
	{"Permissions, after a failed barrier", Need{Use: UsePermissions}},
	{"Agent write, after a failed barrier", Need{Use: UseAgentWrite, Waited: time.Second}},
	{"External checks", Need{Use: UseChecks}},
	{"Replace a live leader", Need{Use: UseElection}},
}

// The expected decisions are the table in the manual.
func TestDecisionTable(t *testing.T) {
	page, err := os.ReadFile("../docs/internals/raft.md")
	if err != nil {
		t.Fatal(err)
	}
	requireRow := func(cells []string) {
		if row := "| " + strings.Join(cells, " | ") + " |"; !strings.Contains(string(page), "\n"+row+"\n") {
			t.Errorf("raft.md differs from the code:\n%s", row)
		}
	}
	header := []string{"Need"}
	for _, s := range statusColumns {
		header = append(header, s.name)
	}
	requireRow(header)
	names := map[Action]string{Serve: "serve", Confirm: "confirm", Wait: "wait", Forward: "forward", PreviewLog: "preview", Refuse: "refuse"}
	for _, n := range needRows {
		cells := []string{n.name}
		for _, s := range statusColumns {
			cells = append(cells, names[s.Decide(n.Need)])
		}
		requireRow(cells)
	}
}

func TestNoStatusServesAnUnsafeRead(t *testing.T) {
	for bits := range 3 << 6 {
		bit := func(i int) bool { return bits>>i&1 == 1 }
		s := Status{Phase: Phase(bits >> 6), Replayed: bit(0), Leading: bit(1), KnownLeader: bit(2), HearsLeader: bit(3),
			Silence: time.Duration(bits>>4&1) * time.Minute, Age: time.Duration(bits>>4&3) * time.Minute}
		for _, n := range needRows {
			strict := n.Use == UseRead && n.Consistency != state.Stale
			tooOld := n.MaxStale > 0 && s.Age > n.MaxStale
			fromSnapshot := !s.Replayed && (n.Use == UseRead || n.Use == UseToken || n.Use == UseDiagnosis || n.Use == UsePermissions)
			if (strict || tooOld || fromSnapshot) && s.Decide(n.Need) == Serve {
				t.Errorf("%s is served in %+v", n.name, s)
			}
		}
	}
}
