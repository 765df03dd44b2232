package dnsserver

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/view"
)

// slowLookup delays service lookups, as rpc_hold_timeout does.
type slowLookup struct {
	Lookup
	delay time.Duration
}

func (l slowLookup) Service(ctx context.Context, scope *Scope, q ServiceRequest) (Result[[]Instance], error) {
	select {
	case <-time.After(l.delay):
		return l.Lookup.Service(ctx, scope, q)
	case <-ctx.Done():
		return Result[[]Instance]{}, ctx.Err()
	}
}

func TestTCPIdleTimeExcludesLookup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := testServer(t, slowLookup{sampleCatalog(), 2 * time.Second}, nil)
		client, server := net.Pipe()
		defer client.Close()
		s.running.Add(1)
		go s.serveTCP(t.Context(), server)
		time.Sleep(tcpTimeout - time.Second)
		conn := dns.Conn{Conn: client}
		if err := conn.WriteMsg(question("web.service.consul", "A")); err != nil {
			t.Fatal(err)
		}
		if r, err := conn.ReadMsg(); err != nil || len(r.Answer) != 2 {
			t.Errorf("got %v, %v", r, err)
		}
	})
}

func TestRecursorsWorkWithoutCatalog(t *testing.T) {
	recursor, _ := upstream(t, dns.RcodeSuccess)
	m := sampleCatalog()
	s := testServer(t, m, func(s *Settings) { s.Recursors = []string{recursor} })
	for _, err := range []error{state.ErrNoLeader, rpc.Errorf(rpc.PermissionDenied, "ACL not found")} {
		m.change(func() { m.fail = err })
		if r := ask(t, s, question("1.0.77.10.in-addr.arpa", "PTR"), false); len(r.Answer) != 1 {
			t.Errorf("%v: got %v", err, r)
		}
	}
	s.Resolve = func(context.Context, string) (acl.Authorizer, error) {
		t.Error("a forwarded query waits for ACL token resolution")
		return nil, state.ErrNoLeader
	}
	expectRecords(t, s, "example.com", "A", "A example.com. 60 IN A 192.0.2.1")
}

func TestQueryIsNotHeldWithoutServers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := testServer(t, slowLookup{sampleCatalog(), 7 * time.Second}, nil)
		s.HasServers = func() bool { return false }
		start := time.Now()
		if r := ask(t, s, question("web.service.consul", "A"), false); r.Rcode != dns.RcodeServerFailure || time.Since(start) > 0 {
			t.Errorf("after %s: %v", time.Since(start), r)
		}
	})
}

// remoteDatacenter is a view.Source that fails with err once down is closed.
type remoteDatacenter struct {
	views *view.Views
	down  chan struct{}
	err   error
}

func (d *remoteDatacenter) Fetch(ctx context.Context, q *view.Request) (*view.Response, error) {
	select {
	case <-d.down:
		return nil, d.err
	default:
		return d.views.Answer(ctx, q.Header, q)
	}
}

func (d *remoteDatacenter) Subscribe(ctx context.Context, q *view.Request, deliver func(*view.Response) error) error {
	p, err := d.Fetch(ctx, q)
	if err != nil {
		return err
	}
	if err := deliver(p); err != nil {
		return err
	}
	<-d.down
	return d.err
}

func TestDatacenterThatLeftIsNotServedStale(t *testing.T) {
	unreachable := rpc.Errorf(rpc.NoDatacenter, "Remote DC has no server currently reachable (dc2)")
	for failure, want := range map[error]int{rpc.ErrNoDatacenter: dns.RcodeNameError, unreachable: dns.RcodeSuccess} {
		synctest.Test(t, func(t *testing.T) {
			log, err := state.NewLocal(10, catalog.Tables()...)
			if err != nil {
				t.Fatal(err)
			}
			service := &catalog.Service{Log: log, Datacenter: "dc2"}
			if _, err := service.Register(t.Context(), acl.AllowAll(), &catalog.Register{Node: "n1", Address: "10.0.0.1"}); err != nil {
				t.Fatal(err)
			}
			dc2 := &remoteDatacenter{view.New(view.Config{Log: log, Datacenter: "dc2"}), make(chan struct{}), failure}
			agent := view.New(view.Config{Source: dc2, Datacenter: "dc1", HoldTimeout: 7 * time.Second})
			for _, v := range []*view.Views{dc2.views, agent} {
				defer v.Stop()
				view.Handle(v, catalog.NodeQuery, service.Node)
			}
			s := testServer(t, FromViews(agent, "n1", nil), nil)
			const name = "n1.node.dc2.consul"
			expectRecords(t, s, name, "A", "A "+name+". 0 IN A 10.0.0.1")
			close(dc2.down)
			time.Sleep(5 * time.Second)
			expectRecords(t, s, name, "A", "A "+name+". 0 IN A 10.0.0.1")
			time.Sleep(5 * time.Second)
			if r := ask(t, s, question(name, "A"), false); r.Rcode != want {
				t.Errorf("%v: got %v", failure, r)
			}
		})
	}
}
