package replicator

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/rpc"
	"lictor/internal/state"
)

// A record is a test row. Row serves because it has a generated encoding; Digest stands for a field that is not replicated.
type record = Row

func recordKey(r *record) string { return r.Key }

// Tokens refer to policies, so policies are replicated first.
var (
	policies = state.NewTable("policies", recordKey)
	tokens   = state.NewTable("tokens", recordKey)
)

// A change writes and deletes records.
type change struct {
	state.Row // nil: state.Local does not encode commands
	table     *state.Table[record]
	set       []*record
	deleted   []string
}

func (c *change) Apply(tx *state.Tx) (any, error) {
	for _, r := range c.set {
		c.table.Insert(tx, r)
	}
	for _, key := range c.deleted {
		if r := c.table.Get(tx, key); r != nil {
			c.table.Delete(tx, r)
		}
	}
	return nil, nil
}

// authorize lets the token "list" only list rows, and "partial" read every row but "secret".
func authorize(token string, r *record, whole bool) error {
	if token == "root" || token == "list" && !whole || token == "partial" && (r == nil || r.Key != "secret") {
		return nil
	}
	return rpc.Errorf(rpc.PermissionDenied, "Permission denied")
}

var primarySource = Source{RolePrimary, "dc1"}

// A pair is a primary and a secondary datacenter.
type pair struct {
	*testing.T
	primary, secondary *state.Local
	server             *Primary[string]
	replicator         *Replicator[string]
	guard              *Guard

	mu         sync.Mutex // guards the following fields
	token      string
	origin     *Origin // of the primary
	beforeCall func(method string) error
	commands   []string // applied in the secondary, as "table+written-deleted"
}

// withPair runs a test in fake time.
func withPair(t *testing.T, test func(p *pair)) {
	synctest.Test(t, func(t *testing.T) {
		p := &pair{T: t, token: "root", beforeCall: func(string) error { return nil }}
		p.primary, p.secondary = p.newLog(), p.newLog()
		kinds := []Kind[string]{p.kind(policies), p.kind(tokens)}
		p.server = &Primary[string]{Log: p.primary, Kinds: kinds, CheckAuthorizer: func(string) error { return nil }}
		p.server.Origin = func(*state.Tx) (o *Origin) { p.locked(func() { o = p.origin }); return o }
		p.guard = &Guard{Log: p.secondary, Logger: slog.New(slog.DiscardHandler)}
		p.replicator = &Replicator[string]{Log: p.secondary, Kinds: kinds, Caller: p, Logger: slog.New(slog.DiscardHandler),
			Header: func() (h rpc.Header) { p.locked(func() { h.Token = p.token }); return h }}
		p.replicator.CheckOrigin = func(ctx context.Context, o *Origin) error { return p.guard.Check(ctx, primarySource, o) }
		test(p)
	})
}

func (p *pair) check(err error) {
	p.Helper()
	if err != nil {
		p.Fatal(err)
	}
}

func (p *pair) locked(f func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	f()
}

func (p *pair) newLog() *state.Local {
	log, err := state.NewLocal(10, policies, tokens, origins)
	p.check(err)
	return log
}

func (p *pair) kind(table *state.Table[record]) Kind[string] {
	return &Table[string, record]{
		Name: table.Name(), Rows: table, Key: recordKey, Label: recordKey, Authorize: authorize,
		Replicates: func(r *record) bool { return !strings.HasPrefix(r.Key, "local") },
		Expired:    func(r *record) bool { return r.Key == "expired" },
		Normalize:  func(r record) record { r.Digest = nil; return r },
		Command: func(set []*record, deleted []string) (state.Command, error) {
			p.locked(func() { p.commands = append(p.commands, fmt.Sprintf("%s+%d-%d", table.Name(), len(set), len(deleted))) })
			return &change{table: table, set: set, deleted: deleted}, nil
		},
	}
}

// Call delivers the secondary's RPCs to the primary.
func (p *pair) Call(ctx context.Context, h rpc.Header, method string, args, reply any) (err error) {
	if p.locked(func() { err = p.beforeCall(method) }); err != nil {
		return err
	}
	if method == ListMethod.Name {
		*reply.(**Listing), err = p.server.List(ctx, h.Token, args.(*ListRequest))
	} else {
		*reply.(**Rows), err = p.server.Fetch(ctx, h.Token, args.(*FetchRequest))
	}
	return err
}

// start replicates until the test ends.
func (p *pair) start() {
	go p.replicator.Run(p.Context())
	advance(5 * time.Second)
}

func advance(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// set writes a record, or deletes it if value is empty.
func (p *pair) set(log *state.Local, table *state.Table[record], key, value string) {
	c := &change{table: table, set: []*record{{Key: key, Body: []byte(value), Digest: fmt.Appendf(nil, "%p", log)}}}
	if value == "" {
		c = &change{table: table, deleted: []string{key}}
	}
	if _, err := log.Apply(p.Context(), c); err != nil {
		p.Error(err)
	}
}

func contents(log *state.Local, table *state.Table[record]) map[string]string {
	all := map[string]string{}
	for r := range table.All(log.DB().Read()) {
		all[r.Key] = string(r.Body)
	}
	return all
}

func (p *pair) wantConverged() {
	p.Helper()
	for _, table := range []*state.Table[record]{policies, tokens} {
		if got, want := contents(p.secondary, table), contents(p.primary, table); !maps.Equal(got, want) {
			p.Fatalf("%s: got %.20v, want %.20v", table.Name(), got, want)
		}
	}
}

func (p *pair) wantCommands(want string) {
	p.Helper()
	var got string
	if p.locked(func() { got = strings.Join(p.commands, " ") }); got != want {
		p.Errorf("commands: got %q, want %q", got, want)
	}
}
