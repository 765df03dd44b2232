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
	"lictor/internal/foundation/telemetry"
	"lictor/internal/replicator"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// A replica is a secondary datacenter with a fake RPC connection to its primary.
type replica struct {
	*fixture
	primary  *fixture
	registry rpc.Registry[acl.Authorizer] // of the primary datacenter
	writes   atomic.Int64
	token    string
	before   func(method string) // runs before each RPC
	newer    bool                // the primary runs a newer version with additional fields
	body     []byte              // if not nil, replaces every row that the primary returns
	skew     atomic.Int64        // clock skew ahead of the primary, in nanoseconds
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
	endpoint, err := w.registry.Find(method)
	if err != nil {
		return err
	}
	decoded, err := endpoint.DecodeArgs(body)
	if err != nil {
		return err
	}
	result := endpoint.NewReply()
	if err := endpoint.Run(ctx, az, decoded, result); err != nil {
		return err
	}
	response, err := rpc.Append(nil, result)
	if err != nil {
		return err
	}
	if err := rpc.Decode(response, reply); err != nil {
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

func noOrigin(*state.Tx) *replicator.Origin { return nil }

func newReplica(t *testing.T) *replica {
	t.Helper()
	w := &replica{fixture: newSecondary(t), primary: newFixture(t), token: rootSecret}
	primary := &replicator.Primary[acl.Authorizer]{Log: w.primary.Log, Kinds: w.primary.Replicated(true), CheckAuthorizer: acl.Current, Origin: noOrigin}
	rpc.Handle(&w.registry, replicator.ListMethod, primary.List)
	rpc.Handle(&w.registry, replicator.FetchMethod, primary.Fetch)
	return w
}

// newSecondary returns a fixture for a secondary datacenter.
func newSecondary(t *testing.T) *fixture {
	t.Helper()
	log, err := state.NewLocal(1000, Tables()...)
	if err != nil {
		t.Fatal(err)
	}
	h := &fixture{T: t, Service: &Service{Log: log, InitialSecret: noSecret, Datacenter: "dc2", Primary: "dc1", TokenReplication: true, Enabled: true, Keys: jwt.SharedKeys()}}
	h.resolver = &Resolver{DB: log.DB, Datacenter: "dc2", Secondary: true, Context: t.Context()}
	if err := h.Initialize(t.Context(), rootSecret); err != nil {
		t.Fatal(err)
	}
	return h
}

// replicate runs the replicator while do runs and returns its status.
func (w *replica) replicate(do func()) replicator.Status {
	w.Helper()
	metrics, err := telemetry.New(telemetry.Config{Prefix: "consul"})
	if err != nil {
		w.Fatal(err)
	}
	kinds := w.Replicated(true)
	kinds[len(kinds)-1].(*replicator.Table[acl.Authorizer, Token]).Expired = func(t *Token) bool { return t.Expired(time.Now().Add(time.Duration(w.skew.Load()))) }
	c := &replicator.Replicator[acl.Authorizer]{Log: w, Kinds: kinds, Caller: w, Logger: slog.New(slog.DiscardHandler), Metrics: metrics,
		Header: func() rpc.Header { return rpc.Header{Token: w.token} }, CheckOrigin: func(context.Context, *replicator.Origin) error { return nil }}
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
func TestReplicationConverges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newReplica(t)
		p := w.primary
		for i := range 300 {
			policy := p.policy(fmt.Sprintf("p%03d", i), fmt.Sprintf("key \"%d\" { policy = \"write\" }", i))
			p.token(Token{Grants: Grants{Policies: []Link{{ID: policy.ID}}}})
		}
		p.token(Token{Local: true})
		p.token(Token{AccessorID: "0000AAAA-0000-4000-8000-00000000000B"}) // letter case changes the sort order
		w.replicate(func() {
			time.Sleep(20 * time.Second)
			if got := w.writes.Load(); got > 8 {
				t.Errorf("%d writes for 600 rows", got)
			}
		})
		if dump(w.fixture) != dump(p) {
			t.Fatalf("secondary: %s\nprimary: %s", dump(w.fixture), dump(p))
		}
		before := w.writes.Load()
		for range 3 { // three successive leaders
			if s := w.replicate(func() { time.Sleep(time.Hour) }); s.LastErrorMessage != "" || s.LastSuccess.IsZero() || slices.Contains(s.Indexes, 0) {
				t.Errorf("%+v", s)
			}
		}
		if after := w.writes.Load(); after != before {
			t.Errorf("%d writes without a change", after-before)
		}
		a, b := policyByName(p.Log.DB().Read(), "p000"), policyByName(p.Log.DB().Read(), "p001")
		w.replicate(func() {
			time.Sleep(time.Minute)
			for _, c := range []PolicyChange{{Policy{ID: a.ID, Name: "x", Rules: a.Rules}}, {Policy{ID: b.ID, Name: "p000", Rules: b.Rules}}, {Policy{ID: a.ID, Name: "p001", Rules: a.Rules}}} {
				if _, err := p.SetPolicy(t.Context(), p.root, &c); err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(10 * time.Second)
			if dump(w.fixture) != dump(p) {
				t.Error("policies that swapped names differ from the primary datacenter")
			}
		})
	})
}

// A renamed built-in policy keeps its name across leader changes and replication. Its other fields are unchanged.
func TestBuiltinPoliciesAreRenamed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newReplica(t)
		p := w.primary
		w.replicate(func() {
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
			t.Errorf("policy name reverted to %q", got)
		}
		if dump(w.fixture) != dump(p) {
			t.Errorf("secondary: %s\nprimary: %s", dump(w.fixture), dump(p))
		}
		if !w.resolve(rootSecret).Allow(acl.ACL, "", acl.Write) {
			t.Error("the management token lost acl:write in the secondary datacenter")
		}
	})
}

// A token that is expired only by the local clock is skipped without blocking others, and is replicated once the clock is
// corrected.
func TestReplicationOfExpiredTokens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newReplica(t)
		w.skew.Store(int64(9 * time.Hour))
		short, long := w.primary.token(Token{ExpirationTTL: 8 * time.Hour}), w.primary.token(Token{ExpirationTTL: 20 * time.Hour})
		has := func(token *Token) bool { return Tokens.Get(w.DB().Read(), token.AccessorID) != nil }
		w.replicate(func() {
			time.Sleep(time.Minute)
			if has(short) || !has(long) {
				t.Errorf("expired token replicated: %v, want false; valid token replicated: %v, want true", has(short), has(long))
			}
			before := w.writes.Load()
			time.Sleep(2 * time.Hour)
			if after := w.writes.Load(); after != before {
				t.Errorf("%d writes without a change", after-before)
			}
			w.skew.Store(0)
			time.Sleep(2 * time.Hour)
			if dump(w.fixture) != dump(w.primary) {
				t.Errorf("secondary: %s\nprimary: %s", dump(w.fixture), dump(w.primary))
			}
		})
		if s := w.replicate(func() { time.Sleep(time.Minute) }); s.LastErrorMessage != "" {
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
		w.replicate(func() { time.Sleep(time.Minute) })
		if dump(w.fixture) != dump(w.primary) {
			t.Fatalf("secondary: %s\nprimary: %s", dump(w.fixture), dump(w.primary))
		}
		before := w.writes.Load()
		if s := w.replicate(func() { time.Sleep(time.Hour) }); s.LastErrorMessage != "" {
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
		if s := w.replicate(func() { time.Sleep(time.Minute) }); !strings.Contains(s.LastErrorMessage, "failed to decode replicated row") {
			t.Errorf("%+v", s)
		}
		if runtime.ReadMemStats(&after); after.TotalAlloc-before.TotalAlloc > 64<<20 {
			t.Errorf("allocated %d MiB", (after.TotalAlloc-before.TotalAlloc)>>20)
		}
	})
}

// A token is never usable before its policies are replicated, because a missing policy might hold a deny.
func TestPoliciesReplicateBeforeTokens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newReplica(t)
		p := w.primary
		w.replicate(func() { time.Sleep(time.Minute) })
		allow, deny := p.policy("allow", `key_prefix "" { policy = "write" }`), p.policy("deny", `key "secret" { policy = "deny" }`)
		secret := p.token(Token{Grants: Grants{Policies: []Link{{ID: allow.ID}, {ID: deny.ID}}}}).SecretID
		remaining := 5
		w.before = func(method string) {
			if az, err := w.resolver.Resolve(secret); err == nil && az.Allow(acl.Key, "secret", acl.Write) {
				t.Error("the token was usable before its deny policy was replicated")
			}
			if method != replicator.FetchMethod.Name || remaining == 0 {
				return
			}
			remaining--
			if _, err := p.SetPolicy(t.Context(), p.root, &PolicyChange{Policy{ID: deny.ID, Name: "deny", Description: fmt.Sprint(remaining), Rules: deny.Rules}}); err != nil {
				t.Error(err)
			}
		}
		w.replicate(func() { time.Sleep(time.Minute) })
		if dump(w.fixture) != dump(p) || remaining > 0 {
			t.Errorf("%d updates remaining; secondary: %s\nprimary: %s", remaining, dump(w.fixture), dump(p))
		}
	})
}

// A local token survives an accessor or secret collision, and the status names the skipped global token.
func TestLocalTokenSurvivesCollision(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newReplica(t)
		w.replicate(func() { time.Sleep(time.Minute) })
		w.root = w.resolve(rootSecret)
		local := w.fixture.token(Token{Local: true, Description: "mine"})
		global := w.primary.token(Token{AccessorID: local.AccessorID, Description: "theirs"})
		other := w.primary.token(Token{Description: "other"})
		s := w.replicate(func() { time.Sleep(time.Minute) })
		if !strings.Contains(s.LastErrorMessage, global.AccessorID) {
			t.Errorf("%+v", s)
		}
		tx := w.Log.DB().Read()
		if got := Tokens.Get(tx, local.AccessorID); got.Description != "mine" || got.SecretID != local.SecretID {
			t.Errorf("%+v", got)
		}
		if Tokens.Get(tx, other.AccessorID) == nil {
			t.Error("the token without a collision was not replicated")
		}
		if _, err := w.resolver.Resolve(global.SecretID); err == nil {
			t.Error("the colliding global token was accepted")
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
		t.Error("the redaction placeholder was accepted as a secret")
	}
	reader := w.primary.policy("reader", `acl = "read"`)
	readerToken := w.primary.token(Token{Grants: Grants{Policies: []Link{{ID: reader.ID}}}})
	w.token = readerToken.SecretID
	_, err := replicator.FetchMethod.Call(t.Context(), w, rpc.Header{Token: w.token}, &replicator.FetchRequest{Kind: "acl-tokens", Keys: []string{AnonymousID}})
	if rpc.CodeOf(err) != rpc.PermissionDenied {
		t.Errorf("fetching tokens with only acl:read: %v", err)
	}
	primary := &replicator.Primary[acl.Authorizer]{Log: w.primary.Log, Kinds: w.primary.Replicated(true), CheckAuthorizer: acl.Current, Origin: noOrigin}
	list, err := primary.List(t.Context(), acl.AllowAll(), &replicator.ListRequest{Kinds: []replicator.KindIndex{{Kind: "acl-policies"}}})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := primary.List(t.Context(), acl.DenyAll(), &replicator.ListRequest{Kinds: []replicator.KindIndex{{Kind: "acl-policies", Index: list.Kinds[0].Index}}}); rpc.CodeOf(err) != rpc.PermissionDenied {
		t.Errorf("list with the current index and no permissions: %v", err)
	}
	revoked, err := w.primary.resolver.Resolve(w.token)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := w.primary.DeleteToken(t.Context(), acl.AllowAll(), &ByID{readerToken.AccessorID}); err != nil {
		t.Fatal(err)
	}
	if _, err := primary.List(t.Context(), revoked, &replicator.ListRequest{Kinds: []replicator.KindIndex{{Kind: "acl-policies"}}}); !errors.Is(err, acl.ErrOutdated) {
		t.Errorf("list with a deleted token: got %v, want ErrOutdated", err)
	}
	if _, err := primary.Fetch(t.Context(), revoked, &replicator.FetchRequest{Kind: "acl-policies", Keys: []string{reader.ID}}); !errors.Is(err, acl.ErrOutdated) {
		t.Errorf("fetch with a deleted token: got %v, want ErrOutdated", err)
	}
}

// A secondary creates only local tokens, and only with token replication. Deleting its auth method keeps the tokens of the
// primary's method of the same name.
func TestSecondaryCreatesOnlyLocalTokens(t *testing.T) {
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
	local, global := Token{AccessorID: uuid.NewString(), SecretID: uuid.NewString(), AuthMethod: "m", Local: true}, &Token{AccessorID: uuid.NewString(), SecretID: uuid.NewString(), AuthMethod: "m"}
	for _, cmd := range []state.Command{&SetAuthMethod{AuthMethod{Name: "m", Type: "jwt"}}, &SetToken{Token: local, Create: true}, &ReplicateTokens{Set: []*Token{global}}} {
		if _, err := h.Log.Apply(t.Context(), cmd); err != nil {
			t.Fatal(err)
		}
	}
	if existed, err := h.DeleteAuthMethod(t.Context(), root, &ByName{"m"}); err != nil || !existed {
		t.Fatal(existed, err)
	}
	tx := h.Log.DB().Read()
	if Tokens.Get(tx, local.AccessorID) != nil || Tokens.Get(tx, global.AccessorID) == nil {
		t.Error("deleting the auth method must delete its local token and retain the replicated global token")
	}
}

// A laggingLog is behind the leader until a read barrier is requested.
type laggingLog struct {
	state.Log
	stale     *state.DB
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
	return l.stale
}

// Every server recognizes a newly created local token, so neither its secret nor its updates are forwarded to the primary.
func TestNewLocalTokenOnFollower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newSecondary(t)
		h.root = acl.AllowAll()
		stale, err := state.NewLocal(1000, Tables()...)
		if err != nil {
			t.Fatal(err)
		}
		local := h.token(Token{Local: true})
		follower := func() (*laggingLog, *Service, *rpc.Registry[acl.Authorizer]) {
			log := &laggingLog{Log: h.Log, stale: stale.DB()}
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
		calls := map[string]any{SetTokenMethod.Name: &TokenChange{Token: Token{AccessorID: local.AccessorID}}, CloneTokenMethod.Name: &Clone{AccessorID: local.AccessorID},
			DeleteTokenMethod.Name: &ByID{ID: strings.ToUpper(local.AccessorID)}, LogoutMethod.Name: &struct{}{}}
		for method, args := range calls {
			_, _, r := follower()
			if e, err := r.Find(method); err != nil || e.ToPrimary(t.Context(), rpc.Header{Token: local.SecretID}, args) {
				t.Errorf("%s is forwarded to the primary datacenter: %v", method, err)
			}
		}
		if _, s, _ := follower(); !s.LocalSecret(t.Context(), local.SecretID) {
			t.Error("the secret of a local token was not recognized as local")
		}
		log, s, _ := follower()
		log.failing = true
		if begin := time.Now(); s.LocalSecret(t.Context(), uuid.NewString()) || time.Since(begin) > barrierTimeout {
			t.Errorf("LocalSecret without a leader returned true or was too slow (%v)", time.Since(begin))
		}
		s.TokenReplication = false
		if begin := time.Now(); s.LocalSecret(t.Context(), uuid.NewString()) || time.Since(begin) > 0 {
			t.Error("LocalSecret must return false immediately when local tokens are disabled")
		}
	})
}

// A local token can link to a policy or role that was just created in the primary.
func TestTokenWaitsForReplicatedLinks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newReplica(t)
		w.root = acl.AllowAll()
		w.replicate(func() {
			time.Sleep(time.Minute)
			p := w.primary.policy("new", `key "a" { policy = "read" }`)
			role, err := w.primary.SetRole(t.Context(), w.primary.root, &RoleChange{Role{Name: "fresh", Grants: Grants{Policies: []Link{{ID: p.ID}}}}})
			if err != nil {
				t.Fatal(err)
			}
			token := w.fixture.token(Token{Local: true, Grants: Grants{Policies: []Link{{Name: "new"}}, Roles: []Link{{Name: "fresh"}}}})
			if token.Policies[0].ID != p.ID || token.Roles[0].ID != role.ID {
				t.Errorf("%+v", token)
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
