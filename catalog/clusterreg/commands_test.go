package clusterreg

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/quota"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// A registrar is a Service over an in-memory log.
type registrar struct {
	*testing.T
	*Service
}

// cascadingLog runs Cascade after each command, as a server does.
type cascadingLog struct{ *state.Local }

type cascading struct{ state.Command }

func (l cascadingLog) Apply(ctx context.Context, cmd state.Command) (any, error) {
	return l.Local.Apply(ctx, cascading{cmd})
}

func (c cascading) Apply(tx *state.Tx) (any, error) {
	result, err := c.Command.Apply(tx)
	for _, e := range tx.Events() {
		Cascade(tx, e)
	}
	return result, err
}

func newRegistrar(t *testing.T) registrar {
	local, err := state.NewLocal(1, slices.Concat(catalog.Tables(), Tables(), []state.AnyTable{quota.Table})...)
	if err != nil {
		t.Fatal(err)
	}
	log, logger := cascadingLog{local}, slog.New(slog.DiscardHandler)
	entries := &catalog.Service{Log: log, Datacenter: "dc1", RunsExternalChecks: func() bool { return true }}
	return registrar{t, &Service{Log: log, Catalog: entries, Restores: NewRestores(),
		TTLs: NewTTLs(TTLConfig{Log: log, Logger: logger}), Duplicates: &Duplicates{DB: log.DB(), Logger: logger}}}
}

func ttlCheck(id, status string) *catalog.CheckDefinition {
	return &catalog.CheckDefinition{ID: id, Name: id, TTL: catalog.Duration(time.Minute), Status: status}
}

func tcpCheck(id, target string) *catalog.CheckDefinition {
	return &catalog.CheckDefinition{ID: id, Name: id, TCP: target, Interval: catalog.Duration(time.Second), Status: catalog.Passing}
}

func webAt(address string, checks ...*catalog.CheckDefinition) *Register {
	return NewRegister(&catalog.ServiceDefinition{ID: "web-1", Name: "web", Address: address, Checks: checks}, false)
}

func (g registrar) tx() *state.Tx { return g.Log.DB().Read().Unwatched() }

func (g registrar) instance() *catalog.Instance { return catalog.FindInstance(g.tx(), Node, "web-1") }

// register requires a registration to have an error code, or to succeed if it is "".
func (g registrar) register(r *Register, want rpc.Code) {
	g.Helper()
	_, err := g.Register(g.Context(), acl.AllowAll(), r)
	if (err == nil) != (want == "") || (err != nil && rpc.CodeOf(err) != want) {
		g.Fatalf("got the error %v, want the code %q", err, want)
	}
}

func (g registrar) apply(cmd state.Command) {
	g.Helper()
	if _, err := g.Log.Apply(g.Context(), cmd); err != nil {
		g.Fatal(err)
	}
}

func (g registrar) drain() {
	g.apply(&catalog.SetMaintenance{Node: Node, ServiceID: "web-1", Service: "web", Enable: true})
}

// expect compares the instance's address and check statuses, and requires exactly one definition for each check.
func (g registrar) expect(want string) {
	g.Helper()
	got, defined := []string{g.instance().Address}, 0
	for c := range catalog.ChecksOf(g.tx(), g.instance()) {
		if c.Type == catalog.TypeMaintenance {
			got = append(got, "drained")
			continue
		}
		got = append(got, fmt.Sprint(c.CheckID, "=", c.Status))
		defined++
	}
	if all := len(slices.Collect(Definitions(g.tx()))); strings.Join(got, " ") != want || all != defined {
		g.Errorf("got %v with %d definitions, want %s", got, all, want)
	}
}

func TestRegisteringAgainKeepsStatusAndOtherChecks(t *testing.T) {
	g := newRegistrar(t)
	g.register(webAt("a", ttlCheck("x", catalog.Warning), ttlCheck("y", catalog.Warning)), "")
	g.register(NewCheckRegister(ttlCheck("z", catalog.Passing), g.instance()), "")
	g.drain()
	g.register(webAt("a", ttlCheck("x", catalog.Passing), tcpCheck("y", "a:1")), "")
	g.expect("a drained x=warning y=passing z=passing")

	replacing := webAt("a", ttlCheck("x", ""))
	replacing.ReplaceChecks = true
	g.register(replacing, "")
	g.expect("a drained x=warning")
}

func TestRefusedRegistrationChangesNothing(t *testing.T) {
	g := newRegistrar(t)
	g.register(webAt("a", ttlCheck("x", "")), "")
	g.register(NewRegister(&catalog.ServiceDefinition{ID: "WEB-1", Name: "api", Address: "a"}, true), rpc.Conflict)
	g.register(NewRegister(&catalog.ServiceDefinition{ID: "web-2", Name: "web", Address: "b", Check: ttlCheck("X", "")}, false), rpc.Conflict)
	g.register(NewCheckRegister(ttlCheck("y", ""), &catalog.Instance{ID: "web-2", Service: "web"}), rpc.NotFound)
	g.expect("a x=critical")
}

func TestTakeover(t *testing.T) {
	type checks = []*catalog.CheckDefinition
	passing, critical := ttlCheck("x", catalog.Passing), ttlCheck("x", catalog.Critical)
	for _, test := range []struct {
		name    string
		holder  checks
		drained bool
		want    string
	}{
		{"passing", checks{passing}, false, "a x=passing"},
		{"warning", checks{ttlCheck("x", catalog.Warning)}, false, "a x=warning"},
		{"drained but passing", checks{passing}, true, "a drained x=passing"},
		{"no checks", nil, false, "a"},
		{"drained without checks", nil, true, "b drained x=warning"},
		{"critical", checks{critical}, false, "b x=warning"},
		{"critical and drained", checks{critical}, true, "b drained x=warning"},
		{"another check is critical", checks{passing, ttlCheck("y", "")}, false, "b x=warning y=critical"},
		{"other checks pass", checks{critical, tcpCheck("db", "db:1"), tcpCheck("old", "a:1"), ttlCheck("y", catalog.Passing)}, false,
			"b db=critical x=warning y=critical"},
	} {
		t.Run(test.name, func(t *testing.T) {
			g := newRegistrar(t)
			g.register(webAt("a", test.holder...), "")
			if test.drained {
				g.drain()
			}
			want := rpc.Code("")
			if test.want[0] == 'a' {
				want = rpc.Conflict
			}
			g.register(webAt("b", ttlCheck("x", catalog.Warning)), want)
			g.expect(test.want)
		})
	}
}

// Entries of release 0.3.0 have no Takeover, and must fail as they did. So must a takeover whose holder has recovered.
func TestApplyNeedsCurrentEvidenceForTakeover(t *testing.T) {
	g := newRegistrar(t)
	g.register(webAt("a", ttlCheck("x", "")), "")
	row := catalog.FindCheck(g.tx(), Node, "x")
	for _, evidence := range []*CheckVersion{nil, {CheckID: "x", ModifyIndex: row.ModifyIndex - 1}, {CheckID: "gone"}} {
		r := webAt("b")
		r.Takeover = evidence
		if _, err := g.Log.Apply(t.Context(), r); rpc.CodeOf(err) != rpc.Conflict {
			t.Errorf("with %+v: got %v, want a conflict", evidence, err)
		}
	}
	g.apply(&catalog.UpdateChecks{Results: []catalog.CheckResult{row.Result(catalog.Passing, "")}})
	forged := webAt("b")
	forged.Takeover = &CheckVersion{CheckID: "x", ModifyIndex: catalog.FindCheck(g.tx(), Node, "x").ModifyIndex}
	g.register(forged, rpc.Conflict)
	g.expect("a x=passing")
}

func TestDigestsEndWithTheirInstance(t *testing.T) {
	g := newRegistrar(t)
	r := NewRegister(&catalog.ServiceDefinition{ID: "web-1", Name: "web", Address: "a", Tags: []string{"replica"}, EnableTagOverride: true}, false)
	g.register(r, "")
	promoted := *g.instance()
	promoted.Tags = []string{"primary"}
	g.apply(&catalog.Register{Node: Node, SkipNodeUpdate: true, Service: &promoted})
	g.register(r, "")
	if got, stored := g.instance().Tags[0], digests.Get(g.tx(), "web-1") != nil; got != "primary" || !stored {
		t.Errorf("got the tag %s, digest stored=%v", got, stored)
	}
	g.apply(&catalog.Deregister{Node: Node, ServiceID: "web-1"})
	if digests.Get(g.tx(), "web-1") != nil {
		t.Error("the digest outlived its instance")
	}
}
