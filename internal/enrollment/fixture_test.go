package enrollment

import (
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"lictor/catalog"
	"lictor/gossip"
	"lictor/internal/acl"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/foundation/pki"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/raftstore"
)

type fakePool struct {
	members map[string]gossip.Member
	keys    []string
	failing gossip.KeyringOperation
}

func (p *fakePool) Members() []gossip.Member { return slices.Collect(maps.Values(p.members)) }

func (p *fakePool) MembersNamed(name string) []gossip.Member {
	return slices.DeleteFunc(p.Members(), func(m gossip.Member) bool { return !strings.EqualFold(m.Name, name) })
}

func (p *fakePool) Servers() []gossip.Member {
	return slices.DeleteFunc(p.Members(), func(m gossip.Member) bool { return !m.IsServer() })
}

func (p *fakePool) Keys() []string { return slices.Clone(p.keys) }

func (p *fakePool) ForceLeave(_ context.Context, name string, _ bool) error {
	delete(p.members, name)
	return nil
}

func (p *fakePool) keyring(_ context.Context, _ acl.Authorizer, r *gossip.KeyringRequest) ([]gossip.KeyringResponse, error) {
	switch r.Operation {
	case p.failing:
		return nil, errors.New("no response")
	case gossip.InstallKey:
		p.keys = append(p.keys, r.Key)
	case gossip.UseKey:
		p.keys = distinct([]string{r.Key}, p.keys)
	case gossip.RemoveKey:
		p.keys = slices.DeleteFunc(p.keys, func(key string) bool { return key == r.Key })
	}
	return nil, nil
}

// A fixture is the leader of a cluster whose first server is s1 at 10.0.0.1.
type fixture struct {
	*Service
	t        *testing.T
	pool     *fakePool
	founding *Founding
	audited  []Attempt
	logged   bytes.Buffer
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func testAuthority() *Authority {
	return must(NewAuthority(Settings{Datacenter: "dc1", Domain: "consul.", ServerNames: []string{"lictor.example.com"}, Domains: []string{"example.com"}}))
}

func newLog() *state.Local {
	upgrade := []state.AnyTable{raftstore.RequiredFeatures, raftstore.FinalizedReleases}
	return must(state.NewLocal(1, slices.Concat(Tables(), aclstore.Tables(), catalog.Tables(), raftstore.Tables(), upgrade)...))
}

// newFixture returns a cluster without enrollment if founding is nil.
func newFixture(t *testing.T, founding *Founding) *fixture {
	f, log := &fixture{t: t, pool: &fakePool{members: map[string]gossip.Member{}}, founding: founding}, newLog()
	f.Service = New(Config{Log: log, Logger: slog.New(slog.NewTextHandler(&f.logged, nil)), Datacenter: "dc1", Domain: "consul.",
		LAN: f.pool, Keyring: f.pool.keyring, BootstrapACLs: (&aclstore.Service{Log: log}).Initialize, Voters: func() int { return 1 },
		CheckAdoption:   func(string) error { return nil },
		PrepareEviction: func(context.Context, string, string) error { return nil }, Evict: func(context.Context) error { return nil },
		Audit: func(a Attempt) { f.audited = append(f.audited, a) }})
	if founding != nil {
		f.pool.keys = []string{founding.GossipKey}
		f.ok(f.Found(t.Context(), founding))
		f.ok(f.call(f.founder()))
	}
	return f
}

func inCluster(t *testing.T, test func(f *fixture)) {
	synctest.Test(t, func(t *testing.T) { test(newFixture(t, must(NewFounding(testAuthority(), "s1")))) })
}

// An agent is a host with its saved response.
type agent struct {
	Response
	node, role, address, joinToken, key string
}

func (f *fixture) founder() *agent {
	return &agent{node: "s1", role: RoleServer, address: "10.0.0.1", Response: Response{AgentToken: f.founding.AgentToken}}
}

func (f *fixture) client(node, address string) *agent {
	return &agent{node: node, role: RoleClient, address: address, joinToken: f.founding.ClientToken}
}

func (f *fixture) server(node, address string) *agent {
	return &agent{node: node, role: RoleServer, address: address, joinToken: f.founding.ServerToken}
}

// call sends the agent's request, after the edits, and saves the response.
func (f *fixture) call(a *agent, edits ...func(*Request)) error {
	key, csr, err := NewKey()
	f.ok(err)
	r := &Request{Node: a.node, Datacenter: "dc1", Role: a.role, Address: a.address, HTTPSPort: 8501, CSR: csr, AgentToken: a.AgentToken}
	if a.joinToken != "" {
		r.JoinSecret = must(ParseJoinToken(a.joinToken)).Secret
	}
	if a.key != "" {
		f.ok(r.Prove(a.Certificate, a.key))
	}
	for _, edit := range edits {
		edit(r)
	}
	resp, err := f.Enroll(rpc.WithSource(f.t.Context(), a.address), nil, r)
	if err == nil {
		a.Response, a.key = *resp, key
	}
	return err
}

func (f *fixture) join(a *agent) *agent {
	f.t.Helper()
	f.ok(f.call(a))
	return a
}

func (f *fixture) setStatus(a *agent, status gossip.Status) {
	f.pool.members[a.node] = gossip.Member{Name: a.node, Addr: netip.MustParseAddr(a.address), Status: status, Recognized: true,
		Meta: gossip.Tags{Server: a.role == RoleServer}}
}

func (a *agent) leaf() *x509.Certificate { return must(pki.ParseCertificate(a.Certificate)) }

func (a *agent) has(name string) bool { return a.leaf().VerifyHostname(name) == nil }

func (a *agent) verifiedBy(t Trust) bool {
	chain := []*x509.Certificate{a.leaf()}
	for _, text := range a.Chain {
		chain = append(chain, must(pki.ParseCertificate(text)))
	}
	return VerifyServer(chain, "server.dc1.consul", t) == nil
}

func (f *fixture) tx() *state.Tx { return f.cfg.Log.DB().Read().Unwatched() }

func (f *fixture) hasToken(secret string) bool { return aclstore.FindSecret(f.tx(), secret) != nil }

func (f *fixture) token(r TokenRequest) CreatedToken {
	return must(f.CreateToken(f.t.Context(), acl.AllowAll(), &r))
}

func (f *fixture) remove(r RemoveRequest) error {
	return errOf(f.Remove(f.t.Context(), acl.AllowAll(), &r))
}

func (f *fixture) rotate(r RotateRequest) error {
	return errOf(f.RotateCA(f.t.Context(), acl.AllowAll(), &r))
}

func (f *fixture) rotateFully(serverNames ...string) {
	f.t.Helper()
	f.ok(f.rotate(RotateRequest{Step: StepTrust, ServerNames: serverNames}))
	f.ok(f.rotate(RotateRequest{Step: StepSwitch}))
	f.ok(f.rotate(RotateRequest{Step: StepFinish}))
}

func (f *fixture) save() []byte {
	var b bytes.Buffer
	must(f.cfg.Log.DB().Snapshot().WriteTo(&b))
	return b.Bytes()
}

func (f *fixture) restore(snapshot []byte) {
	log := newLog()
	f.ok(log.DB().Restore(bytes.NewReader(snapshot)))
	tx := log.DB().Write(1)
	Carrier{}.Carry(tx, f.tx())
	tx.Commit()
	f.cfg.Log = log
}

func errOf[T any](_ T, err error) error { return err }

func (f *fixture) ok(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *fixture) refused(err error, text string) {
	f.t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		f.t.Errorf("got the error %v, want one with %q", err, text)
	}
}

func (f *fixture) check(ok bool, format string, args ...any) {
	f.t.Helper()
	if !ok {
		f.t.Errorf(format, args...)
	}
}
