package store

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"github.com/tinylib/msgp/msgp"

	"lictor/internal/acl"
	"lictor/internal/auth/jwt"
	"lictor/internal/replicator"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/telemetry"
)

// A replica is a secondary datacenter with a fake RPC connection to its primary.
type replica struct {
	*fixture
	primary *fixture
	known   rpc.Registry[acl.Authorizer] // of the primary datacenter
	writes  atomic.Int64
	token   string
	before  func(method string) // runs before each RPC
	newer   bool                // the primary runs a newer version with additional fields
	body    []byte              // if not nil, replaces every row that the primary returns
	ahead   atomic.Int64        // clock skew ahead of the primary, in nanoseconds
}

// Apply implements state.Log and counts writes.
func (w *replica) Apply(ctx context.Context, cmd state.Command) (any, error) {
	w.writes.Add(1)
	return w.fixture.Log.Apply(ctx, cmd)
}

func (w *replica) ReadBarrier(ctx context.Context, opts state.ReadOptions) (state.ReadMeta, error) {
	return w.fixture.Log.ReadBarrier(ctx, opts)
}

func (w *replica) DB() *state.DB { return w.fixture.Log.DB() }

// Call implements rpc.Caller.
func (w *replica) Call(ctx context.Context, h rpc.Header, method string, args, reply any) error {
	if w.before != nil {
		w.before(method)
	}
	az, err := w.primary.resolver.Resolve(h.Token)
	if err != nil {
		return err
	}
	body, err := rpc.Append(nil, args)
	if err != nil {
		return err
	}
	answer, err := w.known.DispatchEncoded(ctx, az, method, body)
	if err != nil {
		return err
	}
	if err := rpc.Decode(answer, reply); err != nil {
		return err
	}
	if rows, ok := reply.(**replicator.Rows); ok && w.body != nil {
		for i := range (*rows).Rows {
			(*rows).Rows[i].Body = w.body
		}
	}
	if !w.newer {
		return nil
	}
	switch r := reply.(type) {
	case **replicator.Listing:
		for _, kind := range (*r).Kinds {
			for i := range kind.Stubs {
				kind.Stubs[i].Digest = append(kind.Stubs[i].Digest, 1)
			}
		}
	case **replicator.Rows:
		for i := range (*r).Rows {
			row := &(*r).Rows[i]
			row.Digest = append(row.Digest, 1)
			row.Body[0]++ // the number of fields
			row.Body = msgp.AppendInt(msgp.AppendString(row.Body, "New"), 1)
		}
	}
	return nil
}

func newReplica(t *testing.T) *replica {
	t.Helper()
	w := &replica{fixture: newSecondary(t), primary: newFixture(t), token: rootSecret}
	owner := &replicator.Primary[acl.Authorizer]{Log: w.primary.Log, Kinds: w.primary.Replicated(true), CheckAuthorizer: acl.Current}
	rpc.Handle(&w.known, replicator.ListMethod, owner.List)
	rpc.Handle(&w.known, replicator.FetchMethod, owner.Fetch)
	return w
}

// newSecondary returns a fixture for a secondary datacenter.
func newSecondary(t *testing.T) *fixture {
	t.Helper()
	log, err := state.NewLocal(1000, Tables()...)
	if err != nil {
		t.Fatal(err)
	}
	h := &fixture{T: t, Service: &Service{Log: log, Datacenter: "dc2", Primary: "dc1", TokenReplication: true, Enabled: true, Keys: jwt.Remembering()}}
	h.resolver = &Resolver{DB: log.DB, Datacenter: "dc2", Secondary: true, Context: t.Context()}
	if err := h.Initialize(t.Context(), rootSecret); err != nil {
		t.Fatal(err)
	}
	return h
}

// during runs the replicator while do runs and returns its status.
func (w *replica) during(do func()) replicator.Status {
	w.Helper()
	metrics, err := telemetry.New(telemetry.Config{Prefix: "consul"})
	if err != nil {
		w.Fatal(err)
	}
	kinds := w.Replicated(true)
	kinds[len(kinds)-1].(*replicator.Table[acl.Authorizer, Token]).Expired = func(t *Token) bool { return t.Expired(time.Now().Add(time.Duration(w.ahead.Load()))) }
	c := &replicator.Replicator[acl.Authorizer]{Log: w, Kinds: kinds, Caller: w, Logger: slog.New(slog.DiscardHandler), Metrics: metrics,
		Header: func() rpc.Header { return rpc.Header{Token: w.token} }}
	ctx, cancel := context.WithCancel(w.Context())
	done := make(chan struct{})
	go func() { c.Run(ctx); close(done) }()
	do()
	s := c.Status()
	cancel()
	<-done
	return s
}

// dump formats all replicated rows without their indexes.
func dump(h *fixture) string {
	h.Helper()
	var out []string
	tx := h.Log.DB().Read()
	for p := range Policies.All(tx) {
		out = append(out, fmt.Sprint(p.ID, p.Name, p.Rules))
	}
	for r := range Roles.All(tx) {
		grants, _ := json.Marshal(r.Grants)
		out = append(out, fmt.Sprint(r.ID, r.Name, string(grants)))
	}
	for t := range Tokens.All(tx) {
		if !t.Local {
			grants, _ := json.Marshal(t.Grants)
			out = append(out, fmt.Sprint(t.AccessorID, t.SecretID, t.Description, string(grants), t.ExpirationTime))
		}
	}
	return strings.Join(out, "\n")
}

// Replication batches writes, skips unchanged rows and converges after any change.
func TestCopies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newReplica(t)
		p := w.primary
		for i := range 300 {
			one := p.policy(fmt.Sprintf("p%03d", i), fmt.Sprintf("key \"%d\" { policy = \"write\" }", i))
			p.token(Token{Grants: Grants{Policies: []Link{{ID: one.ID}}}})
		}
		p.token(Token{Local: true})
		p.token(Token{AccessorID: "0000AAAA-0000-4000-8000-00000000000B"}) // letter case changes the sort order
		w.during(func() {
			time.Sleep(20 * time.Second)
			if got := w.writes.Load(); got > 8 {
				t.Errorf("%d writes for 600 rows", got)
			}
		})
		if dump(w.fixture) != dump(p) {
			t.Fatalf("here: %s\nthere: %s", dump(w.fixture), dump(p))
		}
		before := w.writes.Load()
		for range 3 { // three successive leaders
			if s := w.during(func() { time.Sleep(time.Hour) }); s.LastErrorMessage != "" || s.LastSuccess.IsZero() || slices.Contains(s.Indexes, 0) {
				t.Errorf("%+v", s)
			}
		}
		if after := w.writes.Load(); after != before {
			t.Errorf("%d writes without a change", after-before)
		}
		a, b := policyByName(p.Log.DB().Read(), "p000"), policyByName(p.Log.DB().Read(), "p001")
		w.during(func() {
			time.Sleep(time.Minute)
			for _, c := range []PolicyChange{{Policy{ID: a.ID, Name: "x", Rules: a.Rules}}, {Policy{ID: b.ID, Name: "p000", Rules: b.Rules}}, {Policy{ID: a.ID, Name: "p001", Rules: a.Rules}}} {
				if _, err := p.SetPolicy(t.Context(), p.root, &c); err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(10 * time.Second)
			if dump(w.fixture) != dump(p) {
				t.Error("two policies that have changed names are not what they are in the primary datacenter")
			}
		})
	})
}

// A renamed built-in policy keeps its name across leader changes and replication. Its other fields are unchanged.
func TestBuiltinPoliciesAreRenamed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newReplica(t)
		p := w.primary
		w.during(func() {
			time.Sleep(time.Minute)
			for i, name := range []string{"all", "read-all"} {
				b := builtin()[i]
				if _, err := p.SetPolicy(t.Context(), p.root, &PolicyChange{Policy{ID: b.ID, Name: name, Description: b.Description, Rules: b.Rules}}); err != nil {
					t.Fatal(err)
				}
				for _, bad := range []Policy{{ID: b.ID, Name: name, Rules: b.Rules, Datacenters: []string{"dc1"}}, {ID: b.ID, Name: name, Rules: `acl = "read"`}} {
					if _, err := p.SetPolicy(t.Context(), p.root, &PolicyChange{bad}); err == nil || !strings.Contains(err.Error(), "is not permitted") {
						t.Errorf("%+v: %v", bad, err)
					}
				}
			}
			p.policy(globalManagement, `acl = "read"`) // another policy takes the old name
			for _, h := range []*fixture{p, w.fixture} {
				if err := h.Initialize(t.Context(), rootSecret); err != nil { // as the next leader does
					t.Fatal(err)
				}
			}
			time.Sleep(time.Minute)
		})
		if got := Policies.Get(p.Log.DB().Read(), globalManagementID).Name; got != "all" {
			t.Errorf("it is %q again", got)
		}
		if dump(w.fixture) != dump(p) {
			t.Errorf("here: %s\nthere: %s", dump(w.fixture), dump(p))
		}
		if !w.resolve(rootSecret).Allow(acl.ACL, "", acl.Write) {
			t.Error("the token of all rights has lost them in the other datacenter")
		}
	})
}

// A token that is expired only by the local clock is skipped without blocking others, and is replicated once the clock is
// corrected.
func TestReplicationOfExpiredTokens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newReplica(t)
		w.ahead.Store(int64(9 * time.Hour))
		short, long := w.primary.token(Token{ExpirationTTL: 8 * time.Hour}), w.primary.token(Token{ExpirationTTL: 20 * time.Hour})
		has := func(token *Token) bool { return Tokens.Get(w.DB().Read(), token.AccessorID) != nil }
		w.during(func() {
			time.Sleep(time.Minute)
			if has(short) || !has(long) {
				t.Errorf("a token that is over is here: %v; another one: %v", has(short), has(long))
			}
			before := w.writes.Load()
			time.Sleep(2 * time.Hour)
			if after := w.writes.Load(); after != before {
				t.Errorf("%d writes without a change", after-before)
			}
			w.ahead.Store(0)
			time.Sleep(2 * time.Hour)
			if dump(w.fixture) != dump(w.primary) {
				t.Errorf("here: %s\nthere: %s", dump(w.fixture), dump(w.primary))
			}
		})
		if s := w.during(func() { time.Sleep(time.Minute) }); s.LastErrorMessage != "" {
			t.Errorf("%+v", s)
		}
	})
}

// Rows with unknown fields from a newer primary are written only once.
func TestReplicationFromNewerVersion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newReplica(t)
		w.newer = true
		w.primary.policy("p", "")
		w.during(func() { time.Sleep(time.Minute) })
		if dump(w.fixture) != dump(w.primary) {
			t.Fatalf("here: %s\nthere: %s", dump(w.fixture), dump(w.primary))
		}
		before := w.writes.Load()
		if s := w.during(func() { time.Sleep(time.Hour) }); s.LastErrorMessage != "" {
			t.Errorf("%+v", s)
		}
		if after := w.writes.Load(); after != before {
			t.Errorf("%d writes without a change", after-before)
		}
	})
}

// Encoded lengths from the primary are validated.
func TestReplicationRejectsBadLengths(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newReplica(t)
		w.primary.policy("p", "")
		w.body = append(msgp.AppendString([]byte{0x81}, "Datacenters"), 0xdd, 1, 0, 0, 0)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		if s := w.during(func() { time.Sleep(time.Minute) }); !strings.Contains(s.LastErrorMessage, "failed to decode replicated row") {
			t.Errorf("%+v", s)
		}
		if runtime.ReadMemStats(&after); after.TotalAlloc-before.TotalAlloc > 64<<20 {
			t.Errorf("%d MiB were made room for", (after.TotalAlloc-before.TotalAlloc)>>20)
		}
	})
}

// A token is never usable before its policies are replicated, because a missing policy might hold a deny.
func TestPoliciesReplicateBeforeTokens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newReplica(t)
		p := w.primary
		w.during(func() { time.Sleep(time.Minute) })
		allow, deny := p.policy("allow", `key_prefix "" { policy = "write" }`), p.policy("deny", `key "secret" { policy = "deny" }`)
		secret := p.token(Token{Grants: Grants{Policies: []Link{{ID: allow.ID}, {ID: deny.ID}}}}).SecretID
		left := 5
		w.before = func(method string) {
			if az, err := w.resolver.Resolve(secret); err == nil && az.Allow(acl.Key, "secret", acl.Write) {
				t.Error("the token may do what it may not in the primary datacenter")
			}
			if method != replicator.FetchMethod.Name || left == 0 {
				return
			}
			left--
			if _, err := p.SetPolicy(t.Context(), p.root, &PolicyChange{Policy{ID: deny.ID, Name: "deny", Description: fmt.Sprint(left), Rules: deny.Rules}}); err != nil {
				t.Error(err)
			}
		}
		w.during(func() { time.Sleep(time.Minute) })
		if dump(w.fixture) != dump(p) || left > 0 {
			t.Errorf("%d left; here: %s\nthere: %s", left, dump(w.fixture), dump(p))
		}
	})
}

// A local token survives an accessor or secret collision, and the status names the skipped global token.
func TestLocalTokensStay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newReplica(t)
		w.during(func() { time.Sleep(time.Minute) })
		w.root = w.resolve(rootSecret)
		mine := w.fixture.token(Token{Local: true, Description: "mine"})
		theirs := w.primary.token(Token{AccessorID: mine.AccessorID, Description: "theirs"})
		other := w.primary.token(Token{Description: "other"})
		s := w.during(func() { time.Sleep(time.Minute) })
		if !strings.Contains(s.LastErrorMessage, theirs.AccessorID) {
			t.Errorf("%+v", s)
		}
		tx := w.Log.DB().Read()
		if got := Tokens.Get(tx, mine.AccessorID); got.Description != "mine" || got.SecretID != mine.SecretID {
			t.Errorf("%+v", got)
		}
		if Tokens.Get(tx, other.AccessorID) == nil {
			t.Error("another token was not copied")
		}
		if _, err := w.resolver.Resolve(theirs.SecretID); err == nil {
			t.Error("the token of the primary datacenter is good")
		}
	})
}

// The redaction placeholder is never accepted as a secret.
func TestWithheldSecrets(t *testing.T) {
	w := newReplica(t)
	for _, secret := range []string{"", redactedSecret} {
		if _, err := newReplicateTokens([]*Token{{AccessorID: uuid.NewString(), SecretID: secret}}, nil); err == nil || !strings.Contains(err.Error(), "acl:write") {
			t.Errorf("a token with the secret %q: %v", secret, err)
		}
	}
	if _, err := w.Log.Apply(t.Context(), &ReplicateTokens{Set: []*Token{{AccessorID: uuid.NewString(), SecretID: redactedSecret, Grants: Grants{Policies: []Link{{ID: globalManagementID}}}}}}); err != nil {
		t.Fatal(err)
	}
	if _, err := w.resolver.Resolve(redactedSecret); err == nil {
		t.Error("a token is good that everybody knows")
	}
	reader := w.primary.policy("reader", `acl = "read"`)
	whose := w.primary.token(Token{Grants: Grants{Policies: []Link{{ID: reader.ID}}}})
	w.token = whose.SecretID
	_, err := replicator.FetchMethod.Call(t.Context(), w, rpc.Header{Token: w.token}, &replicator.FetchRequest{Kind: "acl-tokens", Keys: []string{AnonymousID}})
	if rpc.CodeOf(err) != rpc.PermissionDenied {
		t.Errorf("whole tokens for who may read: %v", err)
	}
	owner := &replicator.Primary[acl.Authorizer]{Log: w.primary.Log, Kinds: w.primary.Replicated(true), CheckAuthorizer: acl.Current}
	list, err := owner.List(t.Context(), acl.AllowAll(), &replicator.ListRequest{Kinds: []replicator.KindIndex{{Kind: "acl-policies"}}})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := owner.List(t.Context(), acl.DenyAll(), &replicator.ListRequest{Kinds: []replicator.KindIndex{{Kind: "acl-policies", Index: list.Kinds[0].Index}}}); rpc.CodeOf(err) != rpc.PermissionDenied {
		t.Errorf("who has guessed an index: %v", err)
	}
	gone, err := w.primary.resolver.Resolve(w.token)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := w.primary.DeleteToken(t.Context(), acl.AllowAll(), &ByID{whose.AccessorID}); err != nil {
		t.Fatal(err)
	}
	if _, err := owner.List(t.Context(), gone, &replicator.ListRequest{Kinds: []replicator.KindIndex{{Kind: "acl-policies"}}}); !errors.Is(err, acl.ErrOutdated) {
		t.Errorf("whose token ended meanwhile lists policies: %v", err)
	}
	if _, err := owner.Fetch(t.Context(), gone, &replicator.FetchRequest{Kind: "acl-policies", Keys: []string{reader.ID}}); !errors.Is(err, acl.ErrOutdated) {
		t.Errorf("whose token ended meanwhile has a policy: %v", err)
	}
}

// A secondary creates only local tokens, and only with token replication. Deleting its auth method keeps the tokens of the
// primary's method of the same name.
func TestTokensOfASecondary(t *testing.T) {
	h := newSecondary(t)
	root := acl.AllowAll()
	if _, err := h.SetToken(t.Context(), root, &TokenChange{Create: true}); err == nil || !strings.Contains(err.Error(), "primary datacenter") {
		t.Errorf("a global token: %v", err)
	}
	if _, err := h.Bootstrap(t.Context(), root, &Bootstrap{}); rpc.CodeOf(err) != rpc.PermissionDenied {
		t.Errorf("bootstrap: %v", err)
	}
	h.TokenReplication = false
	if _, err := h.SetToken(t.Context(), root, &TokenChange{Token: Token{Local: true}, Create: true}); !errors.Is(err, errNoLocal) {
		t.Errorf("a local token: %v", err)
	}
	if _, err := h.SetAuthMethod(t.Context(), root, &AuthMethodChange{AuthMethod{Name: "m", Type: "jwt"}}); !errors.Is(err, errNoLocal) {
		t.Errorf("an auth method: %v", err)
	}
	if _, err := h.Login(t.Context(), root, &Login{AuthMethod: "m"}); !errors.Is(err, errNoLocal) {
		t.Errorf("a login: %v", err)
	}
	h.TokenReplication = true
	mine, theirs := Token{AccessorID: uuid.NewString(), SecretID: uuid.NewString(), AuthMethod: "m", Local: true}, &Token{AccessorID: uuid.NewString(), SecretID: uuid.NewString(), AuthMethod: "m"}
	for _, cmd := range []state.Command{&SetAuthMethod{AuthMethod{Name: "m", Type: "jwt"}}, &SetToken{Token: mine, Create: true}, &ReplicateTokens{Set: []*Token{theirs}}} {
		if _, err := h.Log.Apply(t.Context(), cmd); err != nil {
			t.Fatal(err)
		}
	}
	if was, err := h.DeleteAuthMethod(t.Context(), root, &ByName{"m"}); err != nil || !was {
		t.Fatal(was, err)
	}
	tx := h.Log.DB().Read()
	if Tokens.Get(tx, mine.AccessorID) != nil || Tokens.Get(tx, theirs.AccessorID) == nil {
		t.Error("an auth method has taken with it what another one has made, or left what it has made itself")
	}
}

// A laggingLog is behind the leader until a read barrier is requested.
type laggingLog struct {
	state.Log
	behind    *state.DB
	refreshed bool
	failing   bool // there is no leader
}

func (l *laggingLog) ReadBarrier(ctx context.Context, opts state.ReadOptions) (state.ReadMeta, error) {
	if l.failing {
		<-ctx.Done()
		return state.ReadMeta{}, ctx.Err()
	}
	l.refreshed = true
	return l.Log.ReadBarrier(ctx, opts)
}

func (l *laggingLog) DB() *state.DB {
	if l.refreshed {
		return l.Log.DB()
	}
	return l.behind
}

// Every server recognizes a newly created local token, so neither its secret nor its updates are forwarded to the primary.
func TestNewLocalTokenOnFollower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newSecondary(t)
		h.root = acl.AllowAll()
		behind, err := state.NewLocal(1000, Tables()...)
		if err != nil {
			t.Fatal(err)
		}
		mine := h.token(Token{Local: true})
		follower := func() (*laggingLog, *Service, *rpc.Registry[acl.Authorizer]) {
			log := &laggingLog{Log: h.Log, behind: behind.DB()}
			s, r := &Service{Log: log, Datacenter: "dc2", Primary: "dc1", TokenReplication: true, Enabled: true}, new(rpc.Registry[acl.Authorizer])
			rpc.Handle(r, SetTokenMethod, s.SetToken)
			rpc.Handle(r, CloneTokenMethod, s.CloneToken)
			rpc.Handle(r, DeleteTokenMethod, s.DeleteToken)
			rpc.Handle(r, LogoutMethod, s.Logout)
			rpc.Handle(r, SetPolicyMethod, s.SetPolicy)
			rpc.Handle(r, DeletePolicyMethod, s.DeletePolicy)
			rpc.Handle(r, SetRoleMethod, s.SetRole)
			rpc.Handle(r, DeleteRoleMethod, s.DeleteRole)
			s.Own(r)
			return log, s, r
		}
		calls := map[string]any{SetTokenMethod.Name: &TokenChange{Token: Token{AccessorID: mine.AccessorID}}, CloneTokenMethod.Name: &Clone{AccessorID: mine.AccessorID},
			DeleteTokenMethod.Name: &ByID{ID: strings.ToUpper(mine.AccessorID)}, LogoutMethod.Name: &struct{}{}}
		for method, args := range calls {
			_, _, r := follower()
			if owned, err := r.RoutesToPrimary(t.Context(), rpc.Header{Token: mine.SecretID}, method, args); owned || err != nil {
				t.Errorf("%s goes to the primary datacenter: %v", method, err)
			}
		}
		if _, s, _ := follower(); !s.LocalSecret(t.Context(), mine.SecretID) {
			t.Error("the token travels")
		}
		log, s, _ := follower()
		log.failing = true
		if begin := time.Now(); s.LocalSecret(t.Context(), uuid.NewString()) || time.Since(begin) > barrierTimeout {
			t.Errorf("without a leader it took %v to find out", time.Since(begin))
		}
		s.TokenReplication = false
		if begin := time.Now(); s.LocalSecret(t.Context(), uuid.NewString()) || time.Since(begin) > 0 {
			t.Error("a leader is asked where there are no local tokens")
		}
	})
}

// A local token can link to a policy or role that was just created in the primary.
func TestTokenWaitsForReplicatedLinks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newReplica(t)
		w.root = acl.AllowAll()
		w.during(func() {
			time.Sleep(time.Minute)
			p := w.primary.policy("new", `key "a" { policy = "read" }`)
			role, err := w.primary.SetRole(t.Context(), w.primary.root, &RoleChange{Role{Name: "fresh", Grants: Grants{Policies: []Link{{ID: p.ID}}}}})
			if err != nil {
				t.Fatal(err)
			}
			made := w.fixture.token(Token{Local: true, Grants: Grants{Policies: []Link{{Name: "new"}}, Roles: []Link{{Name: "fresh"}}}})
			if made.Policies[0].ID != p.ID || made.Roles[0].ID != role.ID {
				t.Errorf("%+v", made)
			}
			for name, g := range map[string]Grants{"No such ACL policy with name \"none\"": {Policies: []Link{{Name: "none"}}}, "missing the node name": {NodeIdentities: []NodeIdentity{{}}}} {
				begin := time.Now()
				_, err = w.SetToken(t.Context(), w.root, &TokenChange{Token{Local: true, Grants: g}, true})
				if err == nil || !strings.Contains(err.Error(), name) || time.Since(begin) > replicationWait {
					t.Errorf("after %s: %v", time.Since(begin), err)
				}
			}
		})
	})
}
