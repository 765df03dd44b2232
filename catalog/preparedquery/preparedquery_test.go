package preparedquery

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"lictor/catalog"
	"lictor/catalog/coordinate"
	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/session"
	"lictor/internal/state"
	"lictor/kv"
)

func newManager(t testing.TB) *Manager {
	t.Helper()
	tables := slices.Concat(kv.Tables(), coordinate.Tables(), catalog.Tables(), session.Tables(), Tables())
	local, err := state.NewLocal(1, tables...)
	if err != nil {
		t.Fatal(err)
	}
	local.Cascades = state.Cascades{session.Cascade, Cascade}
	k := &Manager{Log: local, Catalog: &catalog.Service{Log: local, Datacenter: "dc1"}, Datacenter: "dc1"}
	for _, node := range []string{"n1", "n2"} {
		r := &catalog.Register{Node: node, Address: "10.0.0.1", Service: &catalog.Instance{ID: "web", Service: "web", Tags: []string{"all", node}}}
		if _, err := k.Catalog.Register(t.Context(), acl.AllowAll(), r); err != nil {
			t.Fatal(err)
		}
	}
	return k
}

func (k *Manager) add(t testing.TB, q Query) string {
	t.Helper()
	id, err := k.Create(t.Context(), acl.AllowAll(), &Set{Query: q})
	if err != nil {
		t.Fatal(err)
	}
	return id
}

func (k *Manager) run(t *testing.T, name string) *Response {
	t.Helper()
	r, _, err := k.Execute(k.Log.DB().Read(), acl.AllowAll(), &Execute{Name: name})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestTheLongestTemplateWinsAfterTheExactName(t *testing.T) {
	k := newManager(t)
	template := func(name, service string) Query {
		return Query{Name: name, Template: Template{Type: PrefixMatch}, Service: Service{Service: service}}
	}
	k.add(t, template("", "any ${name.full}"))
	k.add(t, template("a-", "a ${name.prefix}|${name.suffix}"))
	k.add(t, template("a-b-", "ab ${name.suffix}"))
	k.add(t, Query{Name: "a-b-exact", Service: Service{Service: "exact"}})
	for name, want := range map[string]string{
		"x": "any x", "a-x": "a a-|x", "A-b-x": "ab x", "a-b-EXACT": "exact", "a-b": "a a-|b",
	} {
		if got := k.run(t, name); got == nil || got.Service != want {
			t.Errorf("%s: got %+v, want %s", name, got, want)
		}
	}
}

func TestRequiredAndNegatedTags(t *testing.T) {
	k := newManager(t)
	k.add(t, Query{Name: "q", Service: Service{Service: "web", Tags: []string{"ALL", "!n1"}}})
	if r := k.run(t, "q"); len(r.Nodes) != 1 || r.Nodes[0].Node.Node != "n2" {
		t.Errorf("got %d nodes", len(r.Nodes))
	}
}

func TestQueryIsDeletedWithItsSession(t *testing.T) {
	k := newManager(t)
	ctx := t.Context()
	if _, err := k.Log.Apply(ctx, &session.Create{Session: session.Session{ID: "s", Node: "n1"}}); err != nil {
		t.Fatal(err)
	}
	id := k.add(t, Query{Session: "s", Service: Service{Service: "web"}})
	if _, err := k.Log.Apply(ctx, &catalog.Deregister{Node: "n1"}); err != nil {
		t.Fatal(err)
	}
	if r := k.run(t, id); r != nil {
		t.Errorf("the query is still there: %+v", r)
	}
}

func TestInvalidQueries(t *testing.T) {
	k := newManager(t)
	for want, q := range map[string]Query{
		"NearestN: -1 is invalid":                       {Name: "x", Service: Service{Service: "x", Failover: Failover{NearestN: -1}}},
		`DNS.TTL: "-1s"`:                                {Name: "x", Service: Service{Service: "x"}, DNS: DNS{TTL: "-1s"}},
		`DNS.TTL: "abc"`:                                {Name: "x", Service: Service{Service: "x"}, DNS: DNS{TTL: "abc"}},
		`Token: "<hidden>"`:                             {Name: "x", Token: redactedToken, Service: Service{Service: "x"}},
		"Name: 1025 bytes exceeds the limit of 1024":    {Name: strings.Repeat("x", 1025), Service: Service{Service: "x"}},
		"Template.Regexp: 1025 bytes exceeds the limit": {Name: "x", Template: Template{PrefixMatch, strings.Repeat("x", 1025), false}, Service: Service{Service: "x"}},
		"parse error at 1:3":                            {Name: "x", Template: Template{Type: PrefixMatch}, Service: Service{Service: "${foo}"}},
	} {
		if _, err := k.Create(t.Context(), acl.AllowAll(), &Set{Query: q}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
	if _, err := k.Create(t.Context(), acl.DenyAll(), &Set{Query: Query{Name: "x", Service: Service{Service: "x"}}}); !errors.As(err, new(*acl.Denial)) {
		t.Errorf("got %v", err)
	}
}

// fakeRemotes has two datacenters, of which only dc3 has instances.
type fakeRemotes struct {
	searched []string
	tokens   []string
	limits   []int
}

func (*fakeRemotes) Nearest() []string { return []string{"dc2", "dc3"} }

func (w *fakeRemotes) Search(_ context.Context, dc, token string, s *Search) (*Response, error) {
	w.searched, w.tokens, w.limits = append(w.searched, dc), append(w.tokens, token), append(w.limits, s.Limit)
	r := &Response{Service: s.Service.Service, Datacenter: dc, DNS: s.DNS}
	if dc == "dc3" {
		r.Nodes = []*catalog.Entry{{}}
	}
	return r, nil
}

func TestFailover(t *testing.T) {
	k, w := newManager(t), &fakeRemotes{}
	k.Remotes = w
	failover := Failover{NearestN: 1, Datacenters: []string{"dc9", "dc1", "dc2", "dc3"}}
	k.add(t, Query{Name: "none", Token: "its own", DNS: DNS{TTL: "7s"}, Service: Service{Service: "none", Failover: failover}})
	k.add(t, Query{Name: "here", Service: Service{Service: "web", Failover: failover}})
	k.add(t, Query{Name: "plain", Service: Service{Service: "none"}})
	k.add(t, Query{Name: "to ${name.suffix}", Template: Template{Type: PrefixMatch}, Service: Service{Service: "none",
		Failover: Failover{Targets: []Target{{Datacenter: "dc2"}}}}})
	execute := func(name string) *Response {
		t.Helper()
		*w = fakeRemotes{}
		r, err := k.ExecuteFailover(t.Context(), acl.AllowAll(), &FailoverRequest{Execute: Execute{Name: name}, Token: "the caller's", Limit: 3})
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	if r := k.run(t, "none"); !r.FailsOver || k.run(t, "plain").FailsOver {
		t.Error("FailsOver does not match the query's failover settings")
	}
	if r := execute("none"); r.Datacenter != "dc3" || r.Failovers != 2 || r.DNS.TTL != "7s" || !slices.Equal(w.searched, []string{"dc2", "dc3"}) ||
		w.tokens[0] != "its own" || w.limits[1] != 3 {
		t.Errorf("got %+v, searched %+v", r, w)
	}
	if r := execute("here"); r.Datacenter != "dc1" || len(r.Nodes) != 2 || w.searched != nil {
		t.Errorf("got %+v, searched %v", r, w.searched)
	}
	if r := execute("plain"); r.Datacenter != "dc1" || len(r.Nodes) != 0 || w.searched != nil {
		t.Errorf("got %+v, searched %v", r, w.searched)
	}
	if r := execute("to ${name.suffix}x"); r.Datacenter != "dc2" || r.Failovers != 1 || w.tokens[0] != "the caller's" {
		t.Errorf("got %+v, searched %+v", r, w)
	}
	if r := execute("nobody knows"); r != nil {
		t.Errorf("got %+v", r)
	}
}

func TestFailoverOutage(t *testing.T) {
	unreachable, limited := rpc.Errorf(rpc.NoDatacenter, "unreachable"), rpc.Errorf(rpc.Limited, "overloaded")
	for name, c := range map[string]struct {
		targets []error // nil responds without instances
		outage  bool
	}{
		"no targets":           {nil, false},
		"all are unavailable":  {[]error{unreachable, limited, state.ErrNoLeader}, true},
		"one has left":         {[]error{unreachable, rpc.ErrNoDatacenter}, true},
		"all have left":        {[]error{rpc.ErrNoDatacenter}, false},
		"one has no instances": {[]error{unreachable, nil, unreachable}, false},
		"one finds it invalid": {[]error{unreachable, rpc.Errorf(rpc.Invalid, "no service name")}, false},
		"one denies access":    {[]error{acl.ErrNotFound, unreachable}, false},
	} {
		_, _, outage := searchEach(t.Context(), c.targets, func(_ context.Context, err error) (*Response, error) { return &Response{}, err })
		if (outage != nil) != c.outage {
			t.Errorf("%s: the outage is %v", name, outage)
		}
	}
}

// An unresponsive datacenter delays the next one by a second, and does not delay a later result.
func TestUnresponsiveDatacenters(t *testing.T) {
	for name, c := range map[string]struct {
		nodes map[string]int           // instances per datacenter; -1 means an error
		after map[string]time.Duration // response time per datacenter
		found string
		tried int
		took  time.Duration
	}{
		"all answer":       {map[string]int{"c": 1}, nil, "c", 3, 0},
		"one is silent":    {map[string]int{"b": 1}, map[string]time.Duration{"a": time.Hour}, "b", 2, time.Second},
		"two are silent":   {map[string]int{"c": 1}, map[string]time.Duration{"a": time.Hour, "b": time.Hour}, "c", 3, 2 * time.Second},
		"one is slow":      {map[string]int{"a": 1}, map[string]time.Duration{"a": 1500 * time.Millisecond}, "a", 3, 1500 * time.Millisecond},
		"nobody has it":    {nil, map[string]time.Duration{"c": 3 * time.Second}, "c", 3, 3 * time.Second},
		"the last one has": {map[string]int{"a": -1, "b": -1, "c": 1}, nil, "c", 3, 0},
		"nobody answers":   {map[string]int{"a": -1, "b": -1, "c": -1}, nil, "", 3, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				start := time.Now()
				r, tried, _ := searchEach(t.Context(), []string{"a", "b", "c"}, func(ctx context.Context, dc string) (*Response, error) {
					select {
					case <-time.After(c.after[dc]):
					case <-ctx.Done():
						return nil, ctx.Err()
					}
					if c.nodes[dc] < 0 {
						return nil, errors.New("unreachable")
					}
					return &Response{Datacenter: dc, Nodes: make([]*catalog.Entry, c.nodes[dc])}, nil
				})
				found := ""
				if r != nil {
					found = r.Datacenter
				}
				if took := time.Since(start); found != c.found || tried != c.tried || took != c.took {
					t.Errorf("%q, %d tried, after %s", found, tried, took)
				}
			})
		})
	}
}

func TestSearchForAnotherDatacenter(t *testing.T) {
	k := newManager(t)
	r, err := k.Search(t.Context(), acl.AllowAll(), &Search{Service: Service{Service: "web"}, DNS: DNS{TTL: "5s"}, Limit: 1})
	if err != nil || len(r.Nodes) != 1 || r.Datacenter != "dc1" || r.Service != "web" || r.DNS.TTL != "5s" {
		t.Errorf("got %+v, %v", r, err)
	}
	if r, err := k.Search(t.Context(), acl.DenyAll(), &Search{Service: Service{Service: "web"}}); err != nil || len(r.Nodes) > 0 || !r.Filtered {
		t.Errorf("a token without permissions gets %+v, %v", r, err)
	}
	if _, err := k.Search(t.Context(), acl.AllowAll(), &Search{}); err == nil {
		t.Error("no service was found")
	}
}

func FuzzTemplate(f *testing.F) {
	f.Add("${match(1)}-${name.full}", "a-b")
	f.Add(`${!(1 < 2) || match(0) == "a" ? "${name.full}" : 1}`, "a")
	f.Add("$${x} ${bad(}", "")
	f.Fuzz(func(t *testing.T, text, name string) {
		s := scope{full: name, matches: []string{name}, remaining: maxRendered}
		out, err := s.interpolate(text)
		if err == nil && !strings.Contains(text, "${") && out != text || len(out) > len(text)+maxRendered {
			t.Errorf("%q became %q", text, out)
		}
		q := Query{Name: name, Template: Template{Type: PrefixMatch, Regexp: text}, Service: Service{Service: text, Tags: []string{"${match(0)}", text}}}
		if q.validate() == nil && q.compile() == nil && !q.UsesConditions() { // a condition can fail for some names
			if _, err := q.render(name+"x", ""); err != nil && !strings.Contains(err.Error(), "more than") {
				t.Errorf("%q is a template, but not for a name that is longer: %v", text, err)
			}
		}
	})
}
