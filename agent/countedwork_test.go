//go:build !race

package agent

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"lictor/httpapi"
	"lictor/internal/enrollment"
	"lictor/internal/foundation/fairqueue"
	"lictor/internal/test/kit/busycaller"
	"lictor/kv"
)

// largeTable is the number of rows in each table of the large state.
const largeTable = 1024

// unqueuedRoutes lists the routes that TestEveryRouteCountsItsWork does not request, each with the reason.
var unqueuedRoutes = map[string]string{
	"PUT /v1/agent/leave":                "stops the agent",
	"PUT /v1/agent/restart":              "stops the agent",
	"PUT /v1/agent/reload":               "the agent's own work",
	"PUT /v1/agent/join/":                "would look up a host name",
	"GET /v1/agent/monitor":              "an endless stream that reads no state",
	"GET /v1/agent/metrics":              "grows with the metrics of the last interval, not with the state",
	"GET /v1/agent/metrics/stream":       "an endless stream that reads no state",
	"PUT /v1/kv-history/settings/":       "the FSM does the work, and it needs operator:write",
	"DELETE /v1/kv-history/settings/":    "the FSM does the work, and it needs operator:write",
	"GET /v1/watch":                      "an endless stream, so it is in expensiveRequests",
	"GET /v1/agent/at-rest":              "reads the data directory, and a seat must not wait for the disk",
	"PUT /v1/agent/at-rest/rotate":       "reads the data directory, and a seat must not wait for the disk",
	"POST /v1/operator/upgrade/finalize": "an operator's write, once for each upgrade",
	"GET /v1/snapshot":                   "backups must work under overload, and need acl:write",

	"PUT /v1/operator/cluster/rotate-gossip-key": "waits for gossip, and reads one row",
}

type workRequest struct{ method, target, body string }

// expensiveRequests must wait. The route table does not describe them, or they allocate too little for routeRequests to notice.
var expensiveRequests = []workRequest{
	{"GET", "/v1/kv/big?recurse", ""},
	{"GET", "/v1/watch?services", ""},
	{"GET", "/v1/kv-search/big?q=absent", ""},
	{"GET", "/v1/agent/checks?filter=Name==absent", ""},
	{"GET", "/v1/operator/server-checks", ""},
	{"GET", "/v1/operator/cluster", ""},
	{"GET", "/v1/operator/cluster/targets", ""},
	{"PUT", "/v1/txn", `[{"KV": {"Verb": "get-tree", "Key": "big"}}]`},
	{"PUT", "/v1/txn", `[{"KV": {"Verb": "set", "Key": "small"}}, {"KV": {"Verb": "get-tree", "Key": "big"}}]`},
	{"PUT", "/v1/config", `{"Kind": "proxy-defaults", "Name": "global", "Config": {"protocol": "http"}}`},
}

// routeRequests returns a request for each operation in the route table, and one for each flag of a read. Every name is "big".
func routeRequests() (all []workRequest) {
	values := strings.NewReplacer("{state}", "any", "{kind}", "service-resolver", "kind=big", "kind=", "to=big", "to=1", "by=big", "by=destination")
	placeholder := regexp.MustCompile(`\{\w+\}`)
	for _, e := range httpapi.Endpoints() {
		for _, method := range e.Methods {
			if unqueuedRoutes[method+" "+e.Path] != "" {
				continue
			}
			for _, o := range e.Operations[method] {
				target, flags := e.Path+o.Path+"?", []string{""}
				for _, p := range o.Params {
					if p.IsRequired {
						target += p.Name + "=big&"
					} else if p.Type == "flag" && method == "GET" {
						flags = append(flags, p.Name)
					}
				}
				for _, flag := range flags {
					all = append(all, workRequest{method, placeholder.ReplaceAllString(values.Replace(target), "big") + flag, ""})
				}
			}
		}
	}
	return all
}

// While a caller has no turn, each of its requests must either wait, or allocate about as much in a large state as in an empty one.
// The race detector changes allocations, so it excludes this file.
func TestEveryRouteCountsItsWork(t *testing.T) {
	s := newACLAgent(t)
	direct := httptest.NewServer(s.Handler()) // unlike the agent's listeners, it cancels a request as soon as its client closes
	defer direct.Close()
	dial := func(context.Context, string, string) (net.Conn, error) {
		return net.Dial("tcp", direct.Listener.Addr().String())
	}
	s.http = &http.Client{Transport: &http.Transport{DialContext: dial, MaxIdleConnsPerHost: 32, DisableCompression: true}}
	defer s.http.CloseIdleConnections()
	requests, baseline := routeRequests(), map[workRequest]allocations{}
	for _, r := range requests {
		baseline[r] = allocationsOf(func() { s.discard(timeoutCtx(t), r) })
	}
	session := s.fillLargeState()
	caller := fairqueue.Caller{Token: management, Source: "127.0.0.1"}
	busy := busycaller.New(t, s.views.Queue, caller)

	for _, r := range expensiveRequests {
		if !s.waits(busy, r) {
			t.Errorf("%v does not wait for its turn", r)
		}
	}
	var waited []workRequest
	for _, r := range requests {
		waits := false
		if used, grows := outgrows(baseline[r], func() bool { waits = s.waits(busy, r); return waits }); grows {
			t.Errorf("%v allocates %+v outside the queue, and %+v in an empty state: use scan.Run or compute", r, used, baseline[r])
		} else if waits {
			waited = append(waited, r)
		}
	}
	t.Logf("%d of %d requests waited", len(waited), len(requests))
	uncounted := func() bool { return len(slices.Collect(kv.Entries.All(s.server.Raft.DB().Read()))) == 0 }
	if _, grows := outgrows(allocations{}, uncounted); !grows {
		t.Error("the test does not notice a scan outside the queue")
	}

	// The busy caller's small requests succeed meanwhile.
	s.must("PUT", "/v1/session/renew/"+session, "")
	s.must("PUT", "/v1/agent/check/pass/service:local0", "")
	s.must("PUT", "/v1/kv/small", "x")
	s.must("GET", "/v1/acl/token/self", "")

	// A cached result does not exempt what a handler does with it.
	for _, target := range []string{"/v1/internal/ui/services/page?search=a+b+c", "/v1/query/big/execute"} {
		busy.Release()
		s.must("GET", target, "")
		if busy = busycaller.New(t, s.views.Queue, caller); !s.waits(busy, workRequest{"GET", target, ""}) {
			t.Errorf("%s does not wait with a cached result", target)
		}
	}
	busy.Release()
	s.checkUnwinding(slices.Concat(expensiveRequests, waited))
}

// A countdown is a context that ends after a number of calls of Err, which each checkpoint of the fair queue makes.
type countdown struct {
	context.Context
	cancel context.CancelFunc
	left   atomic.Int64
}

func (c *countdown) Err() error {
	if c.left.Add(-1) == 0 {
		c.cancel()
	}
	return c.Context.Err()
}

// checkUnwinding cancels each read at several checkpoints. It must leave no lock held and no partial result behind.
func (r *aclAgent) checkUnwinding(requests []workRequest) {
	serve := func(w workRequest, checkpoint int64) *httptest.ResponseRecorder {
		ctx := new(countdown)
		ctx.Context, ctx.cancel = context.WithCancel(timeoutCtx(r.t))
		defer ctx.cancel()
		ctx.left.Store(checkpoint)
		request, response := httptest.NewRequestWithContext(ctx, w.method, r.url(w.target), nil), httptest.NewRecorder()
		request.URL.RawQuery += "&index=1&wait=1ms" // a plain read would finish for the cache
		request.Header.Set("X-Consul-Token", management)
		r.Handler().ServeHTTP(response, request)
		return response
	}
	requests = slices.DeleteFunc(requests, func(w workRequest) bool { return w.method != "GET" || strings.HasPrefix(w.target, "/v1/watch") })
	volatile := regexp.MustCompile(`"\d{4}-\d\d-\d\dT[^"]*"|Index":\d+`)
	result := func(w workRequest) string {
		fields := strings.FieldsFunc(volatile.ReplaceAllString(serve(w, 0).Body.String(), ""), func(c rune) bool { return strings.ContainsRune(",[]{}", c) })
		slices.Sort(fields) // a prepared query shuffles its nodes
		return strings.Join(fields, ",")
	}
	plan := workRequest{"GET", "/v1/kv-history/plan/big?to=1&", ""}
	want := map[workRequest]string{plan: result(plan)} // it is not cached, and fails after a restore
	snapshot := r.must("GET", "/v1/snapshot", "")
	got, canceled := map[workRequest]string{}, 0
	for _, checkpoint := range []int64{1, 2, 3, 5, 8, 13} {
		for _, w := range requests {
			if strings.Contains(serve(w, checkpoint).Body.String(), context.Canceled.Error()) {
				canceled++
			}
		}
	}
	if canceled < len(requests) {
		r.t.Errorf("only %d evaluations of %d reads were canceled", canceled, len(requests))
	}
	for _, w := range requests {
		got[w] = result(w)
	}
	r.must("PUT", "/v1/snapshot", snapshot) // invalidates all cached results
	for _, w := range requests {
		if w != plan {
			want[w] = result(w)
		}
		if got[w] != want[w] {
			r.t.Errorf("%v after cancellations: %d bytes that differ from a new evaluation of %d", w, len(got[w]), len(want[w]))
		}
	}
}

func TestMethodChecksItsTokenAfterWaiting(t *testing.T) {
	s := newACLAgent(t)
	s.must("PUT", "/v1/kv/big", strings.Repeat("x", 2*fairqueue.FreeCost))
	secret, accessor := s.token(`key_prefix "" { policy = "read" }`, 0)
	busy := busycaller.New(t, s.views.Queue, fairqueue.Caller{Token: secret, Source: "127.0.0.1"})
	var revoker sync.WaitGroup
	done := make(chan struct{})
	defer revoker.Wait()
	defer close(done)
	revoker.Go(func() {
		defer busy.Release()
		if busy.WaitsBefore(done) {
			s.discard(t.Context(), workRequest{"DELETE", "/v1/acl/token/" + accessor, ""})
		}
	})
	if status, text := s.callAs(secret, "GET", "/v1/kv-search/?q=x", ""); status != http.StatusForbidden {
		t.Errorf("a token that was revoked during the wait got %d %.100s", status, text)
	}
}

type allocations struct{ objects, bytes uint64 }

func allocationsOf(fn func()) allocations {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	fn()
	runtime.ReadMemStats(&after)
	return allocations{after.Mallocs - before.Mallocs, after.TotalAlloc - before.TotalAlloc}
}

// outgrows reports whether work that does not wait allocates an object or a row's bytes for each row of a large table. Background
// work only adds allocations, so the cheapest run counts.
func outgrows(baseline allocations, work func() (waits bool)) (used allocations, grows bool) {
	for range 10 {
		waits := false
		used = allocationsOf(func() { waits = work() })
		if waits || (used.objects < baseline.objects+largeTable && used.bytes < baseline.bytes+largeTable*fairqueue.RowCost) {
			return used, false
		}
	}
	return used, true
}

// discard sends a request with the management token, and returns its status, or 0 if ctx is canceled first.
func (r *aclAgent) discard(ctx context.Context, w workRequest) int {
	request, err := http.NewRequestWithContext(ctx, w.method, r.url(w.target), strings.NewReader(w.body))
	if err != nil {
		r.t.Error(err)
		return 0
	}
	request.Header.Set("X-Consul-Token", management)
	resp, err := r.http.Do(request)
	if err == nil {
		defer resp.Body.Close()
		_, err = io.Copy(io.Discard, resp.Body)
	}
	if err != nil {
		if !errors.Is(err, context.Canceled) {
			r.t.Errorf("%v: %v", w, err)
		}
		return 0
	}
	return resp.StatusCode
}

// waits reports whether a request waits for its turn. If so, it must leave the queue when its client does.
func (r *aclAgent) waits(busy *busycaller.Caller, w workRequest) bool {
	ctx, cancel := context.WithCancel(timeoutCtx(r.t))
	done := make(chan struct{})
	go func() {
		defer close(done)
		r.discard(ctx, w)
	}()
	waits := busy.WaitsBefore(done)
	cancel()
	<-done
	r.eventually(w.target+" leaves the queue", func() bool { return !busy.Waits() })
	return waits
}

// fillLargeState fills the tables that applications can grow, and returns a session. The prefix, service and node "big" are large.
func (r *aclAgent) fillLargeState() (session string) {
	hosts := make([]enrollment.Host, largeTable)
	for i := range hosts {
		hosts[i] = enrollment.Host{Node: fmt.Sprint("n", i), Role: enrollment.RoleClient}
	}
	r.storeAgentCA(hosts...)
	imported := make([]string, largeTable)
	for i := range imported {
		imported[i] = fmt.Sprint("s", i)
	}
	importSecretService(r.t, r.server.Raft, imported...)
	r.must("PUT", "/v1/kv-history/settings/big", "{}")
	r.must("PUT", "/v1/catalog/register", `{"Node": "big", "Address": "127.0.0.1"}`)
	r.must("POST", "/v1/query", `{"Name": "big", "Service": {"Service": "big"}}`)
	fill := func(rows int, method, target, body string) {
		const writers = 32
		var group sync.WaitGroup
		for first := range writers {
			group.Go(func() {
				for i := first; i < rows; i += writers {
					w := workRequest{method, target, strings.ReplaceAll(body, "#", fmt.Sprint(i))}
					if status := r.discard(r.t.Context(), w); status != http.StatusOK {
						r.t.Errorf("%v: status %d", w, status)
						return
					}
				}
			})
		}
		group.Wait()
	}
	const fewest = fairqueue.FreeCost/fairqueue.RowCost + 1 // for rows that are slow to write
	fill(fewest, "PUT", "/v1/agent/service/register", `{"ID": "local#", "Name": "big", "Check": {"TTL": "1h"}}`)
	fill(largeTable, "PUT", "/v1/config", `{"Kind": "service-resolver", "Name": "s#"}`)
	fill(fewest, "PUT", "/v1/config", `{"Kind": "service-intentions", "Name": "s#", "Sources": [{"Name": "big", "Action": "allow"}]}`)
	fill(largeTable, "PUT", "/v1/txn", `[{"KV": {"Verb": "set", "Key": "big/#", "Value": "dg=="}},
		{"Node": {"Verb": "set", "Node": {"Node": "n#", "Address": "127.0.0.1"}}},
		{"Service": {"Verb": "set", "Node": "n#", "Service": {"ID": "big", "Service": "big"}}},
		{"Service": {"Verb": "set", "Node": "big", "Service": {"ID": "s#", "Service": "s#"}}},
		{"Check": {"Verb": "set", "Check": {"Node": "big", "CheckID": "c#", "Name": "c", "ServiceID": "s#", "Status": "passing"}}}]`)
	fill(largeTable, "PUT", "/v1/session/create", `{"Node": "big", "NodeChecks": []}`)
	fill(largeTable, "PUT", "/v1/acl/token", `{}`)
	fill(largeTable, "PUT", "/v1/acl/policy", `{"Name": "policy#"}`)
	fill(largeTable, "POST", "/v1/query", `{"Name": "q#", "Service": {"Service": "big"}}`)
	return r.fields(r.must("PUT", "/v1/session/create", `{"TTL": "1h"}`))["ID"].(string)
}
