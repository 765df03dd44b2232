package quota

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

const (
	alice = "aaaaaaaa-0000-0000-0000-000000000000"
	bob   = "bbbbbbbb-0000-0000-0000-000000000000"
)

var read, write, blocking = Demand{Read: true}, Demand{Write: true}, Demand{Read: true, Blocking: true}

type fixture struct {
	*testing.T
	*Limiter
	log bytes.Buffer
}

func withLimiter(t *testing.T, test func(f *fixture)) {
	synctest.Test(t, func(t *testing.T) {
		db, err := state.Open(Table, Keys.Accounts, Instances.Accounts)
		if err != nil {
			t.Fatal(err)
		}
		f := &fixture{T: t}
		f.Limiter = NewLimiter(db, NewTally(slog.New(slog.NewTextHandler(&f.log, nil)), nil))
		test(f)
	})
}

func (f *fixture) set(q Quota) {
	if q.Mode == "" {
		q.Mode = Enforce
	}
	tx := f.db.Write(f.db.Applied() + 1)
	Table.Insert(tx, &q)
	tx.Commit()
}

// token is an authorizer without permissions.
type token string

func (token) Allow(acl.Resource, string, acl.Access) bool { return false }
func (token) ID() string                                  { return "none" }
func (t token) Accessor() string                          { return string(t) }

var tenantTraits rpc.Traits

func (f *fixture) admit(accessor string, d Demand) (*Permit, error) {
	return f.Admit(context.Background(), &Request{Demand: d, Traits: &tenantTraits, Authorizer: token(accessor)})
}

// expect sends 100 requests and checks how many are admitted.
func (f *fixture) expect(accessor string, d Demand, want int) (permits []*Permit) {
	f.Helper()
	for range 100 {
		if p, err := f.admit(accessor, d); err == nil {
			permits = append(permits, p)
		} else if !IsTokenRefusal(err) {
			f.Fatalf("unrecognized refusal: %v", err)
		}
	}
	if len(permits) != want {
		f.Errorf("token %q, %+v: admitted %d requests, want %d", accessor, d, len(permits), want)
	}
	return permits
}

func TestRatesApplyPerTokenAndFollowChanges(t *testing.T) {
	withLimiter(t, func(f *fixture) {
		r := &Request{Demand: read, Traits: &tenantTraits, Authorizer: token(alice)}
		if n := testing.AllocsPerRun(10, func() { f.Admit(context.Background(), r) }); n != 0 || f.Active() {
			t.Errorf("%v allocations without quotas", n)
		}
		f.set(Quota{Name: "default", MaxReadRate: 10, MaxWriteRate: 0.5})
		f.set(Quota{Name: "alice", AccessorID: strings.ToUpper(alice), MaxWriteRate: 20})
		f.expect(bob, read, 10)
		f.expect("", read, 10)
		f.expect(anonymousID, read, 0)
		f.expect(alice, read, 100) // her own quota replaces the default
		f.expect(alice, write, 20)
		f.expect(bob, write, 1)
		time.Sleep(time.Second)
		f.expect(bob, write, 0)
		time.Sleep(time.Second)
		f.expect(bob, write, 1)
		f.expect(bob, read, 10) // the burst is one second

		f.expect(alice, write, 20)
		f.set(Quota{Name: "alice", AccessorID: alice, MaxWriteRate: 2})
		time.Sleep(time.Second)
		f.expect(alice, write, 2)
	})
}

func TestRefusedRequestCountsForNoQuota(t *testing.T) {
	withLimiter(t, func(f *fixture) {
		f.set(Quota{Name: "a-reads", AccessorID: alice, MaxReadRate: 10})
		f.set(Quota{Name: "b-blocking", AccessorID: alice, MaxBlockingQueries: 3})
		permits := f.expect(alice, blocking, 3)
		permits[0].Release()
		f.expect(alice, blocking, 1)
		f.expect(alice, read, 6)
	})
}

func TestReportModeCountsAndLogs(t *testing.T) {
	withLimiter(t, func(f *fixture) {
		f.set(Quota{Name: "trial", Mode: Report, MaxReadRate: 10})
		f.expect(alice, read, 100)
		time.Sleep(time.Second)
		if s := f.Statuses()[0]; s.Exceeded != 90 || s.Usage.ReadRate != 20 || s.Utilization != 2 {
			t.Errorf("status %+v", s)
		}
		if log := f.log.String(); strings.Count(log, "\n") != 1 || !strings.Contains(log, alice) {
			t.Errorf("log: %s", log)
		}
		time.Sleep(7 * time.Minute)
		if s := f.Statuses()[0]; s.Exceeded != 0 || s.Utilization != 0 {
			t.Errorf("status after a pause: %+v", s)
		}
	})
}

func TestFullLimiter(t *testing.T) {
	withLimiter(t, func(f *fixture) {
		f.maxTracked = 3
		f.set(Quota{Name: "default", MaxReadRate: 5, MaxBlockingQueries: 1})
		f.set(Quota{Name: "alice", AccessorID: alice, MaxReadRate: 7})
		for i := range f.maxTracked {
			f.expect(fmt.Sprint(i), Demand{Read: true, Blocking: i == 0}, []int{1, 5, 5}[i])
		}
		f.expect(bob, read, 100) // not refused for the requests of others
		f.expect(alice, read, 7)
		time.Sleep(2 * time.Second)
		f.expect(bob, read, 5)
		f.expect("0", blocking, 0) // a token with an open query was not evicted
		if len(f.tokens) != 2 {
			t.Errorf("%d tokens are tracked", len(f.tokens))
		}
	})
}

func TestValidate(t *testing.T) {
	for want, q := range map[string]Quota{
		"MaxKeys must be":       {MaxKeys: -1},
		"MaxReadRate must be":   {MaxReadRate: math.NaN()},
		"the name must":         {Name: "a/b", MaxKeys: 1},
		"Mode must":             {Mode: "warn", MaxKeys: 1},
		"at least one":          {KeyPrefix: "a"},
		"one quota for each":    {MaxKeys: 1, MaxReadRate: 1},
		"KeyPrefix applies":     {KeyPrefix: "a", MaxInstances: 1},
		"a slash":               {KeyPrefix: "/a", MaxKeys: 1},
		"ServicePrefix applies": {ServicePrefix: "a", MaxKeys: 1},
		"AccessorID applies":    {AccessorID: alice, MaxKeys: 1},
		"AccessorID must":       {AccessorID: "alice", MaxReadRate: 1},
	} {
		if q.Name == "" {
			q.Name = "q"
		}
		if q.Mode == "" {
			q.Mode = Enforce
		}
		if err := q.Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: got %v, want %q", q, err, want)
		}
	}
}
