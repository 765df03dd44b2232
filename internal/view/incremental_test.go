package view_test

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/foundation/fairqueue"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/test/kit/tier"
	"lictor/internal/view"
	"lictor/internal/view/list"
	"lictor/internal/view/rowset"
	"lictor/kv"
)

// hashPolicy denies one name in five, chosen by salt.
type hashPolicy struct {
	salt  string
	ended chan struct{}
}

func (p *hashPolicy) Allow(_ acl.Resource, name string, access acl.Access) bool {
	return access == acl.List || name == "web" || crc32.ChecksumIEEE([]byte(p.salt+name))%5 != 0
}
func (p *hashPolicy) ID() string             { return p.salt }
func (p *hashPolicy) Accessor() string       { return "" }
func (p *hashPolicy) Ended() <-chan struct{} { return p.ended }
func (p *hashPolicy) Left() time.Duration    { return 0 }
func (p *hashPolicy) Fresh() bool            { return true }

// A deployment is two servers with a client agent, and a client agent behind a server of another datacenter.
type deployment struct {
	t      *testing.T
	random *rand.Rand
	log    *state.Local
	policy atomic.Pointer[hashPolicy] // of every token but the anonymous one
	agents []*view.Views
	links  []*link
	checks []func(step string)
	saved  *state.Snapshot
}

const localClient = 2 // in agents

func newDeployment(t *testing.T, seed uint64) *deployment {
	d := &deployment{t: t, random: rand.New(rand.NewPCG(seed, 2))}
	d.log = succeed(state.NewLocal(10, append(kv.Tables(), catalog.Tables()...)...))
	d.changePolicy()
	add := func(c view.Config, servers ...*view.Views) *view.Views {
		if servers != nil {
			d.links = append(d.links, newLink(servers...))
			c.Source = d.links[len(d.links)-1]
		}
		v := view.New(c)
		t.Cleanup(v.Stop)
		d.agents = append(d.agents, v)
		return v
	}
	server := view.Config{Log: d.log, Datacenter: "dc1", Resolve: d.resolve}
	s1, s2 := add(server), add(server)
	add(view.Config{Datacenter: "dc1"}, s1, s2)
	relay := add(view.Config{Log: succeed(state.NewLocal(1)), Datacenter: "dc2"}, s1, s2)
	add(view.Config{Datacenter: "dc2"}, relay, relay)
	return d
}

func succeed[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func (d *deployment) resolve(_ context.Context, token string) (acl.Authorizer, error) {
	if token == "" {
		return acl.AllowAll(), nil
	}
	return d.policy.Load(), nil
}

func (d *deployment) changePolicy() {
	if old := d.policy.Swap(&hashPolicy{fmt.Sprint(d.random.Uint32()), make(chan struct{})}); old != nil {
		close(old.ended)
	}
}

func oneOf[T any](d *deployment, choices ...T) T { return choices[d.random.IntN(len(choices))] }

func (d *deployment) command() state.Command {
	node, id := fmt.Sprint(oneOf(d, "n", "n", "N"), d.random.IntN(12)), oneOf(d, "a", "ab", "B")
	key := fmt.Sprint(oneOf(d, "app/", "app/", "apq"), d.random.IntN(120))
	switch d.random.IntN(16) {
	case 0:
		return oneOf(d, &catalog.Deregister{Node: node}, &catalog.Deregister{Node: node, ServiceID: id}, &catalog.Deregister{Node: node, CheckID: id})
	case 1:
		return &kv.Delete{Key: key, Recurse: oneOf(d, true, false)}
	case 2, 3, 4, 5, 6, 7:
		return &kv.Put{Key: key, Flags: d.random.Uint64(), Value: make([]byte, d.random.IntN(9000))}
	}
	r := &catalog.Register{Node: node, Address: "10.0.0.1", SkipNodeUpdate: oneOf(d, true, true, false), NodeMeta: map[string]string{"rack": oneOf(d, "1", "2"), "os": "x"}}
	if oneOf(d, true, false) {
		r.Service = &catalog.Instance{ID: id, Service: oneOf(d, "web", "web", "Web", "web<2", "db"), Port: d.random.IntN(2),
			Tags: oneOf(d, nil, []string{"v1"}, []string{"v2", "", "v1", "v2"}), Connect: catalog.Connect{Native: oneOf(d, true, false)}}
	}
	if oneOf(d, true, true, false) {
		r.Checks = []*catalog.Check{{CheckID: oneOf(d, id, "shared"), ServiceID: oneOf(d, id, id, ""), Status: oneOf(d, "passing", "passing", "critical")}}
	}
	return r
}

func (d *deployment) write(n int) {
	for range n {
		d.log.Apply(d.t.Context(), d.command()) // some are invalid, and change nothing
	}
}

// disturb makes one random change to the state, the ACLs or the network.
func (d *deployment) disturb() string {
	switch d.random.IntN(8) {
	case 0:
		d.changePolicy()
		return "ACL change"
	case 1, 2:
		l := oneOf(d, d.links...)
		l.disconnect()
		synctest.Wait()
		d.write(d.random.IntN(10))
		l.legacy.Store(d.random.IntN(4) == 0)
		l.reconnect(d.random.IntN(2))
		return "reconnect"
	case 3:
		d.restore()
		return "restore"
	}
	d.write(1 + d.random.IntN(5))
	return "writes"
}

// restore goes back to the state before the previous restore.
func (d *deployment) restore() {
	db := d.log.DB()
	target := cmp.Or(d.saved, db.Snapshot())
	d.saved = db.Snapshot()
	file := succeed(os.Create(filepath.Join(d.t.TempDir(), "snapshot")))
	defer file.Close()
	succeed(target.WriteTo(file))
	succeed(d.log.Apply(d.t.Context(), &kv.Put{Key: "restore", Flags: d.random.Uint64()})) // a restore takes a log index
	succeed(state.Stamp(file, db.Read().Changed(kv.Entries.Name()), db.Read()))
	succeed(file.Seek(0, io.SeekStart))
	succeed(0, db.Restore(file))
}

func httpBody(r *view.Result, acceptGzip bool) []byte {
	var body bytes.Buffer
	compressed := false
	write := func(p rowset.Part) error { body.Write(p.Data); compressed = p.Gzip; return nil }
	succeed(0, r.Send(context.Background(), fairqueue.Caller{}, view.Format{Gzip: acceptGzip}, write))
	if compressed {
		return succeed(io.ReadAll(succeed(gzip.NewReader(&body))))
	}
	return body.Bytes()
}

// compare registers a list query, and checks that compare its results on the agents with a fresh evaluation.
func compare[A comparable, T rowset.Value, R any](d *deployment, q rpc.Query[A, R], definition list.Query[A, T, R], cases ...A) {
	for _, v := range d.agents {
		view.HandleList(v, q, definition)
	}
	for _, args := range cases {
		d.checks = append(d.checks, func(step string) {
			opts := &view.Options{Header: rpc.Header{Token: oneOf(d, "", "limited"), Datacenter: "dc1"}, Cached: oneOf(d, true, true, false)}
			fresh, _, err := definition.Evaluate(d.log.DB().Read(), succeed(d.resolve(d.t.Context(), opts.Token)), &args)
			want := succeed(json.Marshal(succeed(fresh, err)))
			_, filtered := definition.Split(fresh)
			for _, i := range []int{4, localClient, d.random.IntN(2)} {
				got := succeed(view.Read(d.t.Context(), d.agents[i], q, opts, args))
				// A change of hidden rows alone wakes no stream, so a cached result may have an older flag.
				if body := httpBody(got.Result, oneOf(d, true, false)); !bytes.Equal(body, want) || !opts.Cached && got.Result.Filtered() != filtered {
					d.t.Fatalf("%s, agent %d, %s %+v, %+v:\n got %.2000s\nwant %.2000s", step, i, q.Name, args, opts, body, want)
				}
			}
		})
	}
}

func TestIncrementalResultsEqualFreshEvaluation(t *testing.T) {
	tier.Slow(t)
	for seed := range uint64(3) {
		synctest.Test(t, func(t *testing.T) {
			d, rack := newDeployment(t, seed), catalog.PairsOf(map[string]string{"rack": "1"})
			s := &catalog.Service{Distance: func(_ *state.Tx, _, node string) (time.Duration, bool) {
				return time.Duration(crc32.ChecksumIEEE([]byte(node)) % 4), len(node) == 2
			}}
			compare(d, kv.ListQuery, (&kv.Service{}).List(), kv.List{Prefix: "app/"})
			compare(d, catalog.NodesQuery, s.Nodes(), catalog.Nodes{}, catalog.Nodes{NodeMeta: rack, Near: "n1"})
			compare(d, catalog.ServicesQuery, s.Services(), catalog.Services{}, catalog.Services{NodeMeta: rack, Filter: "ServicePort == 1"})
			compare(d, catalog.ServiceNodesQuery, s.ServiceNodes(), catalog.ServiceNodes{Service: "web", Tags: catalog.ListOf("v1")})
			compare(d, catalog.ServiceHealthQuery, s.ServiceHealth(), catalog.ServiceHealth{Service: "web"},
				catalog.ServiceHealth{Service: "web", Passing: true, Filter: "Service.Port == 1"}, catalog.ServiceHealth{Service: "web", Connect: true, NodeMeta: rack})
			compare(d, catalog.NodeChecksQuery, s.NodeChecks(), catalog.NodeChecks{Node: "n1"})
			compare(d, catalog.ServiceChecksQuery, s.ServiceChecks(), catalog.ServiceChecks{Service: "web"})
			compare(d, catalog.ChecksInStateQuery, s.ChecksInState(), catalog.ChecksInState{State: "any"},
				catalog.ChecksInState{State: "any", Filter: "Status == critical"}, catalog.ChecksInState{State: "passing", NodeMeta: rack})
			d.write(200)
			for i := range 50 {
				step := fmt.Sprintf("seed %d, step %d (%s)", seed, i, d.disturb())
				time.Sleep(4 * time.Second) // streams reconnect
				synctest.Wait()
				for _, check := range d.checks {
					check(step)
				}
			}
		})
	}
}

func TestChangeCostsOneRow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, definition := newDeployment(t, 0), (&kv.Service{}).List()
		var scanned atomic.Int64
		open := definition.Open
		definition.Open = func(q *kv.List) (*list.Source[*kv.Entry], error) {
			source := succeed(open(q))
			scan := source.Scan
			source.Scan = func(tx *state.Tx, span list.Span, yield list.Yield[*kv.Entry]) {
				scan(tx, span, func(key string, e *kv.Entry, err error) { scanned.Add(1); yield(key, e, err) })
			}
			return source, nil
		}
		compare(d, kv.ListQuery, definition, kv.List{})
		put := func(key string) {
			succeed(d.log.Apply(t.Context(), &kv.Put{Key: key, Value: []byte(strings.Repeat(fmt.Sprint(d.random.Uint64()), 10))}))
		}
		for i := range 5000 {
			put(fmt.Sprint(i))
		}
		for _, token := range []string{"", "limited"} {
			for _, agent := range []int{localClient, 4} {
				succeed(view.Read(t.Context(), d.agents[agent], kv.ListQuery, &view.Options{Header: rpc.Header{Token: token, Datacenter: "dc1"}, Cached: true}, kv.List{}))
			}
		}
		synctest.Wait()
		local := d.links[0]
		full := local.received.Load()
		for _, l := range d.links {
			l.received.Store(0)
		}
		put("web")
		synctest.Wait()
		for i, l := range d.links {
			if n := l.received.Swap(0); n == 0 || n > 1000 {
				t.Errorf("link %d carried %d bytes for one change", i, n)
			}
		}
		if n := scanned.Load(); n != 5001 {
			t.Errorf("evaluated %d rows for two tokens, want 5001", n)
		}

		local.disconnect()
		synctest.Wait()
		put("web")
		local.reconnect(1)
		time.Sleep(4 * time.Second)
		if n := local.received.Load(); local.resyncs.Load() != 2 || n > full/10 {
			t.Errorf("resuming on another server took %d of %d bytes and %d resyncs", n, full, local.resyncs.Load())
		}
		d.checks[0]("resumed")
	})
}

func TestOneOffLookupIsNotCached(t *testing.T) {
	d := newDeployment(t, 0)
	for _, v := range d.agents {
		view.HandleLookup(v, kv.GetQuery, (&kv.Service{}).Get)
	}
	succeed(d.log.Apply(t.Context(), &kv.Put{Key: "a", Value: []byte("1")}))
	for want := range int64(2) {
		got := value(succeed(view.Read(t.Context(), d.agents[localClient], kv.GetQuery, &view.Options{}, kv.Get{Key: "a"})))
		server, _ := d.agents[0].Size()
		client, _ := d.agents[localClient].Size()
		if got != "1" || server != want || client != 1 {
			t.Errorf("read %d: value %q, %d views on the server and %d on the client", want+1, got, server, client)
		}
	}
}

func TestWatchedResultSurvivesBetweenBlockingQueries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := start(t, view.Config{MaxBytes: 10000})
		defer b.views.Stop()
		b.put(t, "a", strings.Repeat("x", 20000))
		read := func() *view.Result {
			r := succeed(view.Read(t.Context(), b.views, kv.ListQuery, &view.Options{MinIndex: 1}, kv.List{})).Result
			httpBody(r, false)
			return r
		}
		if first := read(); read() != first {
			t.Error("the result was evaluated again")
		}
		time.Sleep(3 * time.Minute)
		if results, size := b.views.Size(); results != 0 || size != 0 {
			t.Errorf("%d results of %d bytes remain after the watcher left", results, size)
		}
	})
}

func TestStaleLookupDoesNotGoBack(t *testing.T) {
	current, lagging := start(t, view.Config{}), start(t, view.Config{})
	defer current.views.Stop()
	defer lagging.views.Stop()
	current.put(t, "a", "1")
	lagging.views.Log = restarted{lagging.log}
	l := newLink(current.views, lagging.views)
	agent := view.New(view.Config{Source: l, Datacenter: "dc1"})
	defer agent.Stop()
	view.HandleLookup(agent, kv.GetQuery, (&kv.Service{}).Get)
	for server := range 2 {
		l.switchTo(server)
		if got := value(succeed(view.Read(t.Context(), agent, kv.GetQuery, new(stale), kv.Get{Key: "a"}))); got != "1" {
			t.Errorf("server %d: got %q", server, got)
		}
	}
}

func TestUncachedLookupDoesNotOvertakeCachedResult(t *testing.T) {
	d := newDeployment(t, 0)
	var index uint64
	read := func() uint64 {
		return succeed(view.Read(t.Context(), d.agents[0], kv.GetQuery, &view.Options{}, kv.Get{Key: "missing"})).Result.Index()
	}
	// As for a missing key, the index rises without waking a watch. A second read caches its result during the first.
	nested := false
	view.HandleLookup(d.agents[0], kv.GetQuery, func(*state.Tx, acl.Authorizer, *kv.Get) ([]*kv.Entry, uint64, error) {
		if !nested {
			nested = true
			read()
		}
		index++
		return nil, index, nil
	})
	if first, next := read(), read(); next < first {
		t.Errorf("the index went back from %d to %d", first, next)
	}
}
