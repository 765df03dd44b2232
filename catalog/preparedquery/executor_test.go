package preparedquery

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"lictor/catalog"
	"lictor/catalog/coordinate"
	"lictor/internal/acl"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/foundation/reason"
	"lictor/internal/rpc"
	"lictor/internal/session"
	"lictor/internal/state"
	"lictor/internal/view"
	"lictor/kv"
)

// A cluster is a server with ACLs, and the view.Source of its client agents. It needs a synctest bubble. Each of the tokens
// "caller" and "stored" has one policy, which allows all reads at first.
type cluster struct {
	*testing.T
	*Manager
	server      *view.Views
	evaluations atomic.Int64 // of any query that has its own token
	received    atomic.Int64 // bytes, by all agents
	requests    atomic.Int64 // for InstancesQuery

	mu      sync.Mutex // guards the fields below
	lacks   error      // if set, the response to InstancesQuery and OriginQuery
	down    bool
	streams []context.CancelFunc
}

const readAll = `node_prefix "" { policy = "read" }` + "\n" + `service_prefix "" { policy = "read" }` + "\n"

func newCluster(t *testing.T) *cluster {
	log, err := state.NewLocal(1, slices.Concat(kv.Tables(), coordinate.Tables(), catalog.Tables(), session.Tables(), aclstore.Tables(), Tables())...)
	if err != nil {
		t.Fatal(err)
	}
	c := &cluster{T: t, Manager: &Manager{Log: log, Catalog: &catalog.Service{Log: log, Datacenter: "dc1"}, Datacenter: "dc1"}}
	resolver := &aclstore.Resolver{DB: log.DB, Datacenter: "dc1", Secondary: true, Context: t.Context()}
	c.Resolve = func(tx *state.Tx, token string) (acl.Authorizer, uint64, error) {
		c.evaluations.Add(1)
		return resolver.Within(tx, token)
	}
	c.server = c.newViews(view.Config{Log: log, Resolve: func(_ context.Context, token string) (acl.Authorizer, error) { return resolver.Resolve(token) }})
	for _, token := range []string{"caller", "stored"} {
		c.setRules(token, readAll)
		c.setToken(token)
	}
	return c
}

func (c *cluster) newViews(config view.Config) *view.Views {
	config.Datacenter = "dc1"
	v := view.New(config)
	c.Cleanup(v.Stop)
	view.Handle(v, ExecuteQuery, c.Execute)
	view.HandleList(v, InstancesQuery, c.Instances())
	view.Handle(v, OriginQuery, c.Origin)
	return v
}

func (c *cluster) newAgent() *Executor { return &Executor{Views: c.newViews(view.Config{Source: c})} }

// admit returns the error for a request, and otherwise a context that change cancels.
func (c *cluster) admit(ctx context.Context, q *view.Request) (context.Context, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if q.Query == InstancesQuery.Name {
		c.requests.Add(1)
	}
	if c.down {
		return nil, errors.New("servers unreachable")
	}
	if c.lacks != nil && q.Query != ExecuteQuery.Name {
		return nil, c.lacks
	}
	ctx, cancel := context.WithCancel(ctx)
	c.streams = append(c.streams, cancel)
	return ctx, nil
}

// restart ends all streams, and sets how the server responds from now on.
func (c *cluster) restart(lacks error, down bool) {
	c.mu.Lock()
	c.lacks, c.down = lacks, down
	for _, cancel := range c.streams {
		cancel()
	}
	c.mu.Unlock()
	time.Sleep(5 * time.Second) // agents reconnect
}

func (c *cluster) Fetch(ctx context.Context, q *view.Request) (*view.Response, error) {
	ctx, err := c.admit(ctx, q)
	if err != nil {
		return nil, err
	}
	return c.server.Answer(ctx, q.Header, q)
}

func (c *cluster) Subscribe(ctx context.Context, q *view.Request, deliver func(*view.Response) error) error {
	ctx, err := c.admit(ctx, q)
	if err != nil {
		return err
	}
	return c.server.Stream(ctx, q.Header, q, func(r *view.Response) error {
		encoded, _ := r.MarshalMsg(nil)
		c.received.Add(int64(len(encoded)))
		return deliver(r)
	})
}

func (c *cluster) apply(command state.Command) {
	c.Helper()
	if _, err := c.Log.Apply(c.Context(), command); err != nil {
		c.Fatal(err)
	}
	synctest.Wait()
}

func (c *cluster) setRules(token, rules string) {
	c.apply(&aclstore.SetPolicy{Policy: aclstore.Policy{ID: token, Name: token, Rules: rules}})
}

func (c *cluster) setToken(token string) {
	grants := aclstore.Grants{Policies: []aclstore.Link{{ID: token}}}
	c.apply(&aclstore.ReplicateTokens{Set: []*aclstore.Token{{AccessorID: token, SecretID: token, Grants: grants}}})
}

func (c *cluster) define(q Query) {
	q.ID = "id of " + q.Name
	c.apply(&Set{Query: q})
}

// register writes an instance with a check on node n, whose address is 10.0.0.n.
func (c *cluster) register(n int, service, status string, labels ...string) {
	c.Helper()
	meta := map[string]string{"label": strings.Join(labels, "")}
	r := &catalog.Register{Node: fmt.Sprint("Node", n), Address: fmt.Sprintf("10.0.%d.%d", n/256, n%256), NodeMeta: meta,
		Service: &catalog.Instance{ID: service, Service: service, Tags: labels, Meta: meta, Port: 80},
		Check:   &catalog.Check{CheckID: service, Name: service, ServiceID: service, Status: status}}
	r.Service.Connect.Native = n%2 == 0
	if _, err := c.Catalog.Register(c.Context(), acl.AllowAll(), r); err != nil {
		c.Fatal(err)
	}
	synctest.Wait()
}

func (c *cluster) move(n int, x float64) {
	at := &coordinate.Coordinate{Vec: []float64{x, 0, 0, 0, 0, 0, 0, 0}}
	c.apply(&coordinate.BatchUpdate{Entries: []*coordinate.Entry{{Node: fmt.Sprint("Node", n), Coord: at}}})
}

func (c *cluster) cached(x *Executor, e Execute) (*Response, error) {
	opts := &view.Options{Header: rpc.Header{Token: "caller"}, ReadOptions: state.ReadOptions{Consistency: state.Stale}, Cached: true}
	found, err := x.Execute(c.Context(), opts, e)
	synctest.Wait()
	return found.Response, err
}

// expect checks the nodes of a cached execution of the query web.
func (c *cluster) expect(x *Executor, want string) {
	c.Helper()
	r, err := c.cached(x, Execute{Name: "web", Agent: "Node0"})
	if err != nil {
		c.Fatal(err)
	}
	var nodes []string
	for _, e := range r.Nodes {
		nodes = append(nodes, e.Node.Node)
	}
	if got := strings.Join(nodes, " "); got != want {
		c.Fatalf("got %q, want %q", got, want)
	}
}

// describe returns all that a caller can learn from an execution.
func describe(r *Response, err error) string {
	if err != nil || r == nil {
		return fmt.Sprint(err)
	}
	nodes, _ := json.Marshal(append([]*catalog.Entry{}, r.Nodes...))
	header := *r
	header.Nodes = nil
	return fmt.Sprintf("%+v %s", header, nodes)
}

func pick[T any](rng *rand.Rand, options ...T) T { return options[rng.IntN(len(options))] }

func randomQuery(rng *rand.Rand, name string) Query {
	meta := []map[string]string{nil, nil, nil, {"label": "a"}}
	q := Query{Name: name, Token: pick(rng, "", "stored"), DNS: DNS{TTL: pick(rng, "", "5s")}, Service: Service{
		Service: pick(rng, "web", "web", "db"), OnlyPassing: rng.IntN(3) == 0, Connect: rng.IntN(5) == 0, Peer: pick(rng, "", "", "", "", "peer"),
		Near: pick(rng, "", NearAgent, NearIP, "node2"), Tags: pick(rng, nil, nil, []string{"A"}, []string{"!a"}),
		IgnoreCheckIDs: pick(rng, nil, []string{"web"}), NodeMeta: pick(rng, meta...), ServiceMeta: pick(rng, meta...),
		Failover: Failover{NearestN: rng.IntN(2)}}}
	if name != "web" {
		q.Template.Type, q.Service.Service = PrefixMatch, pick(rng, "${name.full}", "${agent.segment}", "db")
	}
	return q
}

func (c *cluster) randomWrite(rng *rand.Rand) {
	n, name, token := rng.IntN(6), pick(rng, "web", "web", "we", "w", ""), pick(rng, "caller", "stored")
	switch rng.IntN(14) {
	case 0, 1:
		c.define(randomQuery(rng, name))
	case 2:
		c.apply(&Delete{ID: "id of " + name})
	case 3:
		c.setRules(token, readAll+pick(rng, "", fmt.Sprintf(`node "Node%d" { policy = "deny" }`, n), `service "db" { policy = "deny" }`))
	case 4:
		if c.setToken("stored"); rng.IntN(4) == 0 {
			c.apply(&aclstore.DeleteTokens{AccessorIDs: []string{"stored"}})
		}
	case 5:
		c.apply(&catalog.Deregister{Node: fmt.Sprint("Node", n)})
	case 6, 7, 8:
		c.move(n, float64(rng.IntN(4)))
	default:
		c.register(n, pick(rng, "web", "web", "db"), pick(rng, catalog.Passing, catalog.Passing, catalog.Warning, catalog.Critical),
			pick(rng, nil, []string{"a"}, []string{"b"})...)
	}
}

// An agent's cached executions follow every write, and equal a fresh evaluation of ExecuteQuery.
func TestStreamedExecutionEqualsFreshOne(t *testing.T) {
	requests := []Execute{
		{Name: "web", Agent: "Node0"}, {Name: "WEB", Agent: "node1", IP: "10.0.0.3"}, {Name: "web", Agent: "Node0", Near: "Node4"},
		{Name: "web", Agent: "Node0", Near: NearIP, IP: "10.0.0.1", Connect: true}, {Name: "web-x", Agent: "Node5", Segment: "web"},
	}
	for seed := range uint64(3) {
		synctest.Test(t, func(t *testing.T) {
			c, rng, sorted := newCluster(t), rand.New(rand.NewPCG(seed, 0)), 0
			agent := c.newAgent()
			for step := range 300 {
				c.randomWrite(rng)
				for _, e := range requests {
					tx := c.Log.DB().Read()
					caller, _, _ := c.Resolve(tx, "caller")
					want, _, wantErr := c.Execute(tx, caller, &e)
					got, err := c.cached(agent, e)
					if origin, _, _ := c.Origin(tx, caller, &e); origin.Hidden && err == nil && wantErr == nil {
						got, want = unsorted(got), unsorted(want) // coordinates do not wake a stream of ExecuteQuery
					}
					if describe(got, err) != describe(want, wantErr) {
						t.Fatalf("seed %d, step %d, %+v:\n got %s\nwant %s", seed, step, e, describe(got, err), describe(want, wantErr))
					}
					if want != nil && want.Sorted {
						sorted++
					}
				}
			}
			if sorted < 20 {
				t.Errorf("seed %d: only %d results were sorted", seed, sorted)
			}
		})
	}
}

func unsorted(r *Response) *Response {
	c := *r
	c.Sorted, c.Ranks = false, nil
	c.Nodes = slices.SortedFunc(slices.Values(r.Nodes), func(a, b *catalog.Entry) int { return strings.Compare(a.Node.Node, b.Node.Node) })
	return &c
}

func TestAgentsShareOneEvaluationAndReceiveDeltas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const agents = 5
		c := newCluster(t)
		for n := range 200 {
			c.register(n, "web", catalog.Passing)
			c.move(n, float64(n))
		}
		c.define(Query{Name: "web", Token: "stored", Service: Service{Service: "web", Near: NearAgent}})
		for n := range agents {
			if r, err := c.cached(c.newAgent(), Execute{Name: "web", Agent: fmt.Sprint("Node", n)}); err != nil || len(r.Nodes) != 200 {
				t.Fatal(describe(r, err))
			}
		}
		edited := Query{Name: "web", Token: "stored", Service: Service{Service: "web", Near: NearAgent}, DNS: DNS{TTL: "5s"}}
		c.received.Store(0)
		c.define(edited)
		c.setRules("stored", readAll+`node "Node150" { policy = "deny" }`)
		if size := c.received.Load() / agents; size > 2048 {
			t.Errorf("changes to the query and its token took %d bytes per agent", size)
		}
		for name, write := range map[string]func(){
			"check":      func() { c.register(100, "web", catalog.Critical) },
			"coordinate": func() { c.move(101, 0.5) },
		} {
			c.evaluations.Store(0)
			c.received.Store(0)
			write()
			if n, size := c.evaluations.Load(), c.received.Load()/agents; n != 1 || size == 0 || size > 1024 {
				t.Errorf("%s: %d evaluations and %d bytes per agent, want 1 and at most 1024", name, n, size)
			}
		}
	})
}

func TestUnrelatedWritesWakeNoQuery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.register(0, "web", catalog.Passing)
		c.register(1, "db", catalog.Passing)
		template := Query{Name: "geo-", Token: "stored", Template: Template{Type: PrefixMatch}, Service: Service{Service: "${name.suffix}"}}
		c.define(template)
		c.define(Query{Name: "web", Token: "stored", Service: Service{Service: "web"}})
		id := c.add(t, Query{Name: "by-id", Service: Service{Service: "web"}})
		tx, az := c.Log.DB().Read(), acl.AllowAll()
		_, _, err := c.Get(tx, az, &Get{id})
		for _, name := range []string{"web", "geo-web", id, "missing"} {
			_, _, explainErr := c.Explain(tx, az, &Explain{Name: name})
			_, _, executeErr := c.Execute(tx, az, &Execute{Name: name})
			_, _, instancesErr := c.Instances().Evaluate(tx, az, &Instances{Name: name})
			_, _, originErr := c.Origin(tx, az, &Execute{Name: name})
			err = errors.Join(err, explainErr, executeErr, instancesErr, originErr)
		}
		if err != nil {
			t.Fatal(err)
		}
		template.Name = "other-"
		for _, write := range []func(){
			func() { c.define(Query{Name: "web2", Service: Service{Service: "web"}}) },
			func() { c.define(template) },
			func() { c.register(1, "db", catalog.Critical) },
			func() { c.move(0, 1) },
			func() { c.setRules("caller", "") },
			func() { c.apply(&session.Create{Session: session.Session{ID: "s", Node: "Node0"}}) },
		} {
			if write(); tx.Watch().Fired() {
				t.Fatalf("the write at index %d fired a watch", c.Log.DB().Applied())
			}
		}
	})
}

func TestOriginHidesNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		for n := range 2 {
			c.register(n, "web", catalog.Passing)
			c.move(n, 1)
		}
		c.setRules("stored", readAll+`node "Node1" { policy = "deny" }`)
		c.define(Query{Name: "own", Token: "stored", Service: Service{Service: "web", Near: NearAgent}})
		c.define(Query{Name: "fixed", Token: "stored", Service: Service{Service: "web", Near: "Node0"}})
		c.define(Query{Name: "plain", Service: Service{Service: "web", Near: NearAgent}})
		for e, want := range map[Execute]string{
			{Name: "own", Agent: "Node0"}:               "Node0",
			{Name: "own", Agent: "Node1"}:               "",
			{Name: "own", Near: "Node1"}:                "",
			{Name: "own", Near: NearIP, IP: "10.0.0.0"}: "",
			{Name: "fixed"}:                             "",
			{Name: "plain", Agent: "Node0"}:             "",
		} {
			if o, _, err := c.Origin(c.Log.DB().Read(), acl.DenyAll(), &e); err != nil || o.Node != want || (o.Coord != nil) != (want != "") {
				t.Errorf("%+v: got %+v, %v; want node %q", e, o, err, want)
			}
		}
	})
}

var errConsulServers = reason.With(rpc.Errorf(rpc.NotImplemented, "this needs Lictor servers"), reason.NeedsLictor)

func TestServersWithoutInstancesQuery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		agent := c.newAgent()
		c.register(0, "web", catalog.Passing)
		c.register(1, "web", catalog.Passing)
		c.define(Query{Name: "web", Token: "stored", Service: Service{Service: "web"}})
		c.restart(errConsulServers, false)
		c.expect(agent, "Node0 Node1")
		c.setRules("stored", readAll+`node "Node1" { policy = "deny" }`)
		c.expect(agent, "Node0")
		if n := c.requests.Load(); n != 1 {
			t.Errorf("%d requests for the missing query, want 1", n)
		}

		c.restart(errConsulServers, true)
		time.Sleep(probeInterval)
		c.expect(agent, "Node0") // the probe fails

		c.restart(nil, false)
		time.Sleep(probeInterval)
		c.expect(agent, "Node0")
		if old, _ := agent.hasOldServers(""); old {
			t.Error("the agent has not noticed the upgrade")
		}
		c.restart(nil, true)
		c.expect(agent, "Node0")

		c.restart(errConsulServers, false) // a rollback
		c.setRules("stored", readAll)
		c.expect(agent, "Node0 Node1")
	})
}

func TestSubscribe(t *testing.T) {
	for _, lacks := range []error{nil, errConsulServers} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t)
			c.restart(lacks, false)
			agent, results := c.newAgent(), make(chan *Response, 10)
			go func() {
				_ = Subscribe(t.Context(), agent.Views, view.Options{Header: rpc.Header{Token: "caller"}}, Execute{Name: "web", Connect: true},
					func(r *Response) { results <- r })
			}()
			latest := func() (r *Response) {
				for synctest.Wait(); len(results) > 0; {
					r = <-results
				}
				return r
			}
			c.define(Query{Name: "web", Service: Service{Service: "web", Near: NearAgent}})
			c.register(0, "web", catalog.Passing)
			c.register(1, "web", catalog.Passing) // not in the mesh
			if r := latest(); r == nil || len(r.Nodes) != 1 {
				t.Fatalf("got %s, want one instance", describe(r, nil))
			}
			if c.move(0, 1); latest() != nil {
				t.Error("a coordinate was delivered to a caller that does not sort")
			}
		})
	}
}
