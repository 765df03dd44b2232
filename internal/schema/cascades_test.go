package schema

import (
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"lictor/catalog"
	"lictor/catalog/clusterreg"
	"lictor/catalog/preparedquery"
	"lictor/catalog/timeline"
	"lictor/internal/acl"
	"lictor/internal/session"
	"lictor/internal/state"
	"lictor/internal/txn"
	"lictor/raftstore"
)

func newCascadingLog(t *testing.T, handlers state.Cascades) *state.Local {
	log, err := state.NewLocal(1, Tables()...)
	if err != nil {
		t.Fatal(err)
	}
	log.Cascades = handlers
	return log
}

func clusterRegistration(id string) *clusterreg.Register {
	check := clusterreg.Check{Row: catalog.Check{Node: clusterreg.Node, CheckID: id, ServiceID: id, Status: catalog.Passing},
		Definition: clusterreg.Definition{CheckID: id}}
	return &clusterreg.Register{Instance: catalog.Instance{ID: id, Service: id}, Checks: []clusterreg.Check{check}}
}

// randomCascadingCommand returns a command that starts cascades: sessions depend on checks, and checks and queries on sessions.
func randomCascadingCommand(r *rand.Rand) state.Command {
	pick := func(from ...string) string { return from[r.IntN(len(from))] }
	node, id, sessionID := pick("n1", "n1", "n2"), pick("a", "b", "c"), pick("s1", "s2", "s3", "s4")
	check := func() catalog.Check {
		c := catalog.Check{Node: node, CheckID: pick("a", "b", "c"), Status: pick(catalog.Passing, catalog.Passing, catalog.Critical)}
		if r.IntN(2) == 0 {
			c.Type, c.Definition.SessionName = "session", pick("s1", "s2", "s3", "s4")
		}
		return c
	}
	switch r.IntN(12) {
	case 0:
		return &catalog.Deregister{Node: pick(node, clusterreg.Node), CheckID: pick("", id, id, id)}
	case 1:
		return clusterRegistration(id)
	case 2, 3, 4, 5:
		return &session.Create{Session: session.Session{ID: sessionID, Name: sessionID, Node: node, NodeChecks: []string{id}}}
	case 6:
		return &preparedquery.Set{Query: preparedquery.Query{ID: id, Session: sessionID}}
	case 7:
		ops := txn.Ops{
			{Check: &txn.CheckOp{Verb: pick(txn.Set, txn.Delete), Check: check()}},
			{Check: &txn.CheckOp{Verb: txn.Set, Check: check()}},
			{Session: &txn.SessionOp{Session: session.Session{ID: sessionID}}},
			{Service: &txn.ServiceOp{Verb: txn.Delete, Node: clusterreg.Node, Service: catalog.Instance{ID: id}}},
		}
		r.Shuffle(len(ops), func(i, j int) { ops[i], ops[j] = ops[j], ops[i] })
		return &txn.Apply{Ops: ops}
	}
	return &catalog.Register{Node: node, Address: "a", Service: &catalog.Instance{ID: id, Service: id}, Checks: []*catalog.Check{new(check()), new(check())}}
}

// cascadeDigest applies random commands, and hashes everything that cascades write after each.
func cascadeDigest(t *testing.T, db *state.DB, apply func(state.Command)) string {
	apply(&timeline.Configure{Settings: timeline.Settings{Enabled: true, MaxAge: time.Hour, MaxBytes: 40_000}})
	r, digest := rand.New(rand.NewPCG(1, 2)), sha256.New()
	for range 2000 {
		apply(randomCascadingCommand(r))
		tx := db.Read().Unwatched()
		page, _, err := timeline.List(tx, acl.AllowAll(), &timeline.Request{})
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range page.Events {
			fmt.Fprintln(digest, e.Index, e.Type, e.Node, e.ServiceID, e.CheckID, e.From, e.To)
		}
		fmt.Fprintln(digest, timeline.ReadStatus(tx).Recorded, timeline.ReadStatus(tx).Bytes)
		for s := range session.Sessions.All(tx) {
			fmt.Fprintln(digest, "session", s.ID)
		}
		for q := range preparedquery.Queries.All(tx) {
			fmt.Fprintln(digest, "query", q.ID)
		}
		for d := range clusterreg.Definitions(tx) {
			fmt.Fprintln(digest, "definition", d.CheckID)
		}
	}
	return fmt.Sprintf("%x", digest.Sum(nil)[:8])
}

func TestCascadesInAnyOrderReplayAsReleased(t *testing.T) {
	const released = "58ec361d1c824251" // cascadeDigest at release 0.3.0
	reversed := cascades()
	slices.Reverse(reversed)
	for name, handlers := range map[string]state.Cascades{"listed": cascades(), "reversed": reversed} {
		log := newCascadingLog(t, handlers)
		got := cascadeDigest(t, log.DB(), func(cmd state.Command) { _, _ = log.Apply(t.Context(), cmd) }) // some commands must fail
		if got != released {
			t.Errorf("%s order: digest %s, want %s", name, got, released)
		}
	}
}

func TestTransactionDeletesCheckDefinitionOnceFinalized(t *testing.T) {
	for release, want := range map[string]int{"0.3.0": 1, "0.4.0": 0} {
		log := newCascadingLog(t, cascades())
		remove := txn.Op{Service: &txn.ServiceOp{Verb: txn.Delete, Node: clusterreg.Node, Service: catalog.Instance{ID: "web"}}}
		for _, cmd := range []state.Command{&raftstore.FinalizeUpgrade{Version: release}, clusterRegistration("web"), &txn.Apply{Ops: txn.Ops{remove}}} {
			if _, err := log.Apply(t.Context(), cmd); err != nil {
				t.Fatal(err)
			}
		}
		if got := len(slices.Collect(clusterreg.Definitions(log.DB().Read()))); got != want {
			t.Errorf("finalized for %s: %d definitions remain, want %d", release, got, want)
		}
	}
}
