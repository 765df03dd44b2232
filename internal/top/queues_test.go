package top

import (
	"context"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/tinylib/msgp/msgp"

	"lictor/internal/acl"
	"lictor/internal/foundation/fairqueue"
	"lictor/internal/foundation/telemetry"
)

func busyService(node string, peers ...Peer) *Service {
	backlog := func(secret, source string, lane fairqueue.Lane, n int) fairqueue.Backlog {
		return fairqueue.Backlog{Caller: fairqueue.Caller{Token: secret, Source: source, Lane: lane}, Requests: n, Longest: time.Duration(n) * time.Second}
	}
	accessors := map[string]string{"secret-a": "a", "secret-b": "b", "secret-own": "own"}
	return &Service{
		Meter: NewMeter(node, func(secret string) (string, string) { return accessors[secret], "job " + accessors[secret] }),
		Peers: func() []Peer { return peers },
		Queues: Queues{
			Work: func() []fairqueue.Backlog {
				return []fairqueue.Backlog{backlog("secret-a", "host", fairqueue.Requests, 50), backlog("secret-b", "host", fairqueue.Requests, 40),
					backlog("secret-deleted", "host", fairqueue.Watches, 3)}
			},
			Writes: func() []fairqueue.Backlog {
				return []fairqueue.Backlog{backlog("secret-own", "host", fairqueue.Requests, 6), backlog("", "", fairqueue.Exempt, 1)}
			},
		},
	}
}

// operatorOnly is the token "own", which lacks acl:read.
type operatorOnly struct{ acl.Authorizer }

func (operatorOnly) Accessor() string { return "own" }

func (operatorOnly) Allow(r acl.Resource, _ string, _ acl.Access) bool { return r == acl.Operator }

func TestQueuedWorkNamesOnlyReadableTokens(t *testing.T) {
	public := []Backlog{
		{"s1", "own", "job own", "host", "write", 6, 6000}, {"s1", Unknown, "", "host", "watch", 3, 3000}, {"s1", Internal, "", "", "write", 1, 1000}}
	for az, want := range map[acl.Authorizer][]Backlog{
		acl.AllowAll():              {{"s1", "a", "job a", "host", "request", 50, 50_000}, {"s1", "b", "job b", "host", "request", 40, 40_000}},
		operatorOnly{acl.DenyAll()}: {{"s1", Hidden, "", "host", "request", 90, 50_000}},
	} {
		report, err := busyService("s1").Top(t.Context(), az, &Query{})
		if want = append(want, public...); err != nil || !slices.Equal(report.Queued, want) || report.TotalQueued != 100 {
			t.Errorf("%T: got %+v of %d (%v), want %+v", az, report.Queued, report.TotalQueued, err, want)
		}
	}
}

func TestQueuedWorkOfMixedReleases(t *testing.T) {
	peer := func(name string, reply []byte) Peer {
		return Peer{Name: name, Call: func(context.Context, string, *Query) (r Report, err error) {
			_, err = r.UnmarshalMsg(reply)
			return r, err
		}}
	}
	local, err := busyService("s2").Top(t.Context(), acl.AllowAll(), &Query{Local: true})
	if err != nil {
		t.Fatal(err)
	}
	current, err := local.MarshalMsg(nil)
	if err != nil {
		t.Fatal(err)
	}
	before060 := msgp.AppendInt(msgp.AppendString(msgp.AppendMapHeader(nil, 1), "WindowSeconds"), 60)
	report, err := busyService("s1", peer("s2", current), peer("s3", before060)).Top(t.Context(), acl.AllowAll(), &Query{Limit: 2})
	if err != nil || report.TotalQueued != 200 || len(report.Queued) != 2 || report.Servers[2].Error != "" {
		t.Fatalf("got %+v, %v", report, err)
	}
	if a, b := report.Queued[0], report.Queued[1]; a.Token != "a" || b.Token != "a" || a.Server == b.Server {
		t.Errorf("want the largest backlog of each server, got %+v", report.Queued)
	}
}

func TestQueueGauges(t *testing.T) {
	got := map[string]float64{}
	busyService("s1").Queues.Gauges(func(name string, value float64, labels ...telemetry.Label) { got[name+" "+labels[0].Value] = value })
	want := map[string]float64{
		"queue.waiting request": 90, "queue.waiting watch": 3, "queue.waiting agent": 0, "queue.waiting write": 7,
		"queue.longest_wait request": 50_000, "queue.longest_wait watch": 3000, "queue.longest_wait agent": 0, "queue.longest_wait write": 6000,
	}
	if !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
