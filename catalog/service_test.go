package catalog

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"lictor/internal/acl"
	"lictor/internal/state"
)

var allow = acl.AllowAll()

func TestDenyAllChangesAndRevealsNothing(t *testing.T) {
	s := newStore(t)
	s.register(registration("n", "w", "web", check("c", Passing, "w")))
	before := s.dump()
	ctx := context.Background()
	for desc, err := range map[string]error{
		"register a node":          errOf(s.Register(ctx, acl.DenyAll(), &Register{Node: "m", Address: "a"})),
		"register nothing":         errOf(s.Register(ctx, acl.DenyAll(), &Register{})),
		"change a node":            errOf(s.Register(ctx, acl.DenyAll(), &Register{Node: "n", Address: "b"})),
		"register a service":       errOf(s.Register(ctx, acl.DenyAll(), ptr(registration("n", "x", "x")))),
		"register a check":         errOf(s.Register(ctx, acl.DenyAll(), &Register{Node: "n", SkipNodeUpdate: true, Check: check("d", Passing, "")})),
		"register a service check": errOf(s.Register(ctx, acl.DenyAll(), &Register{Node: "n", SkipNodeUpdate: true, Check: check("d", Passing, "w")})),
		"deregister a node":        errOf(s.Deregister(ctx, acl.DenyAll(), &Deregister{Node: "n"})),
		"deregister a service":     errOf(s.Deregister(ctx, acl.DenyAll(), &Deregister{Node: "n", ServiceID: "w"})),
		"deregister a check":       errOf(s.Deregister(ctx, acl.DenyAll(), &Deregister{Node: "n", CheckID: "c"})),
		"deregister nothing":       errOf(s.Deregister(ctx, acl.DenyAll(), &Deregister{})),
	} {
		if denied := new(acl.Denial); !errors.As(err, &denied) {
			t.Errorf("%s: got %v", desc, err)
		}
	}
	if s.dump() != before {
		t.Error("something was changed")
	}
	for _, q := range allQueries() {
		value, _, err := q.run(s, s.log.DB().Read(), acl.DenyAll())
		b, _ := json.Marshal(value)
		if denied := new(acl.Denial); !errors.As(err, &denied) && strings.Contains(string(b), "web") {
			t.Errorf("%s shows %s", q.name, b)
		}
	}
}

func errOf[T any](_ T, err error) error { return err }

func TestPermissions(t *testing.T) {
	ctx := context.Background()
	web, node := allowPrefix(acl.Service, "web"), allowPrefix(acl.Node, "n")
	for _, c := range []struct {
		desc    string
		az      acl.Authorizer
		request Register
		fails   string
	}{
		{"node as it is", token(), Register{Node: "n", Address: "10.0.0.1"}, ""},
		{"node changed", token(web), Register{Node: "n", Address: "10.0.0.2"}, `node:write' on "n"`},
		{"node changed", token(node), Register{Node: "n", Address: "10.0.0.2"}, ""},
		{"service on a node that stays", token(web), registration("n", "web2", "web"), ""},
		{"service on a new node", token(web), registration("m", "web2", "web"), `node:write' on "m"`},
		{"another service", token(web, node), registration("n", "db", "db"), `service:write' on "db"`},
		{"instance of another service", token(web, node), registration("n", "db1", "web"), `service:write' on "db"`},
		{"service check", token(web), Register{Node: "n", SkipNodeUpdate: true, Check: check("c", Passing, "web1")}, ""},
		{"service check of another", token(web, node), Register{Node: "n", SkipNodeUpdate: true, Check: check("c", Passing, "db1")}, `service:write' on "db"`},
		{"node check", token(web), Register{Node: "n", SkipNodeUpdate: true, Check: check("c", Passing, "")}, `node:write' on "n"`},
		{"service and its check", token(web), registration("n", "web9", "web", check("c", Passing, "web9")), ""},
		{"service and a check of another", token(web), registration("n", "web9", "web", check("c", Passing, "web")), `service:write' on "db"`},
		{"taken from another service", token(web), Register{Node: "n", SkipNodeUpdate: true, Check: check("dc", Passing, "web1")}, `service:write' on "db"`},
		{"taken from the node", token(web), registration("n", "web9", "web", check("nc", Passing, "web9")), `node:write' on "n"`},
		{"taken by its name", token(web), Register{Node: "n", SkipNodeUpdate: true, Check: &Check{Name: "nc", ServiceID: "web1"}}, `node:write' on "n"`},
		{"node renamed", token(allowPrefix(acl.Node, "m")), Register{Node: "m", ID: id1, Address: "10.0.0.2"}, `node:write' on "old"`},
		{"node renamed", token(allowPrefix(acl.Node, "m"), allowPrefix(acl.Node, "old")), Register{Node: "m", ID: id1, Address: "10.0.0.2"}, ""},
		{"failed agent renamed", token(allowPrefix(acl.Node, "m")), Register{Node: "m", ID: id2, Address: "10.0.0.2"}, ""},
		{"different letter case", token(allowPrefix(acl.Node, "OLD")), Register{Node: "OLD", Address: "10.0.0.9"}, `node:write' on "old"`},
		{"taken with permission to deregister it", token(web, node), Register{Node: "n", SkipNodeUpdate: true, Check: check("dc", Passing, "web1")}, ""},
	} {
		s := newStore(t)
		s.register(registration("n", "web1", "web"))
		s.register(registration("n", "db1", "db", check("dc", Critical, "db1"), check("nc", Critical, "")))
		s.register(registration("n", "web", "db"))
		s.register(Register{Node: "old", ID: id1, Address: "10.0.0.2"})
		s.register(Register{Node: "dead", ID: id2, Address: "10.0.0.3", Check: check(SerfHealth, Critical, "")})
		_, err := s.Register(ctx, c.az, cloneRegister(t, &c.request))
		if c.fails == "" && err != nil || c.fails != "" && !strings.Contains(fmt.Sprint(err), c.fails) {
			t.Errorf("%s: got %v", c.desc, err)
		}
	}
}

func TestUnreadableRowsAreFiltered(t *testing.T) {
	s := newStore(t)
	s.register(registration("n", "web1", "web", check("c", Passing, "web1")))
	s.register(registration("n", "db1", "db", check("d", Passing, "db1")))
	s.register(Register{Node: "secret", Address: "10.0.0.2", Check: check("s", Passing, "")})
	az := token(allowPrefix(acl.Node, "n"), allowPrefix(acl.Service, "web"))
	for _, c := range []struct {
		q    testQuery
		want string
	}{
		{newTestQuery("", evaluated((*Service).Nodes), Nodes{}), `"Node":"n"`},
		{newTestQuery("", evaluated((*Service).Services), Services{}), `{"web":[]}`},
		{newTestQuery("", evaluated((*Service).ServiceNodes), ServiceNodes{Service: "db"}), `[]`},
		{newTestQuery("", evaluated((*Service).ServiceHealth), ServiceHealth{Service: "db"}), `[]`},
		{newTestQuery("", (*Service).Node, OnNode{Node: "secret"}), `null`},
		{newTestQuery("", (*Service).Node, OnNode{Node: "n"}), `"ID":"web1"`},
		{newTestQuery("", (*Service).NodeServices, OnNode{Node: "n"}), `"ID":"web1"`},
		{newTestQuery("", evaluated((*Service).NodeChecks), NodeChecks{Node: "n"}), `"CheckID":"c"`},
		{newTestQuery("", evaluated((*Service).ServiceChecks), ServiceChecks{Service: "db"}), `[]`},
		{newTestQuery("", evaluated((*Service).ChecksInState), ChecksInState{State: AnyState}), `"CheckID":"c"`},
	} {
		value, _, err := c.q.run(s, s.log.DB().Read(), az)
		b, _ := json.Marshal(value)
		if err != nil || !strings.Contains(string(b), c.want) || strings.Contains(string(b), "db1") || strings.Contains(string(b), "secret") {
			t.Errorf("%s: %s, %v", c.want, b, err)
		}
		if !value.(interface{ FilteredByACLs() bool }).FilteredByACLs() {
			t.Errorf("%T does not report ACL filtering", value)
		}
		value, _, _ = c.q.run(s, s.log.DB().Read(), allow)
		if value.(interface{ FilteredByACLs() bool }).FilteredByACLs() {
			t.Errorf("%T wrongly reports ACL filtering", value)
		}
	}
}

func TestConnectAndIngressQueriesRequireServiceRead(t *testing.T) {
	s := newStore(t)
	for _, q := range []ServiceHealth{{Service: "db", Connect: true}, {Service: "db", Ingress: true}} {
		if _, _, err := s.ServiceHealth().Evaluate(s.log.DB().Read(), allowPrefix(acl.Service, "web"), &q); !strings.Contains(fmt.Sprint(err), `'service:read' on "db"`) {
			t.Errorf("%+v: %v", q, err)
		}
		if _, _, err := s.ServiceHealth().Evaluate(s.log.DB().Read(), allowPrefix(acl.Service, "db"), &q); err != nil {
			t.Errorf("%+v: %v", q, err)
		}
	}
	s.register(Register{Node: "n", Address: "10.0.0.1", Service: &Instance{Service: "web-proxy", Kind: ConnectProxy, Port: 1, Proxy: Proxy{DestinationServiceName: "db"}}})
	az := token(allowPrefix(acl.Node, "n"), allowPrefix(acl.Service, "web"), allowPrefix(acl.Service, "DB"))
	if l, _, err := s.ServiceHealth().Evaluate(s.log.DB().Read(), az, &ServiceHealth{Service: "DB", Connect: true}); err != nil || len(l.Rows) > 0 {
		t.Errorf("under another spelling: %v, %v", l.Rows, err)
	}
}

// Invalid weights are replaced by the defaults, because Consul's client sends zeros for unset weights.
func TestInvalidWeightsBecomeDefaults(t *testing.T) {
	for _, c := range []struct{ given, want Weights }{
		{Weights{0, 0}, Weights{1, 1}}, {Weights{0, 5}, Weights{1, 1}}, {Weights{-1, 0}, Weights{1, 1}}, {Weights{70000, 1}, Weights{1, 1}},
		{Weights{5, 0}, Weights{5, 0}}, {Weights{5, 2}, Weights{5, 2}},
	} {
		i := &Instance{Service: "web", Weights: &c.given}
		if err := i.Prepare("n"); err != nil || *i.Weights != c.want {
			t.Errorf("%v: got %v, %v, want %v", c.given, *i.Weights, err, c.want)
		}
	}
}

// An invalid registration returns Consul's error text and changes nothing.
func TestInvalidRegistrations(t *testing.T) {
	proxy := func(p Proxy, port int) *Instance {
		return &Instance{Service: "p", Kind: ConnectProxy, Port: port, Proxy: p}
	}
	for _, c := range []struct {
		request Register
		want    string
	}{
		{Register{}, "Must provide node"},
		{Register{Node: "n"}, "Must provide address if SkipNodeUpdate is not set"},
		{Register{Node: "n", Address: "a", ID: "x"}, "Bad node ID: uuid string is wrong length"},
		{Register{Node: "n", Address: "a", ID: strings.Repeat("x", 36)}, "Bad node ID: uuid is improperly formatted"},
		{Register{Node: "n\x00", Address: "a"}, `A name may not contain a NUL character: "n\x00"`},
		{Register{Node: "n", Address: "a", Service: &Instance{}}, "Must provide service name (Service.Service)"},
		{Register{Node: "n", Address: "a", Service: &Instance{ID: "x"}}, "Must provide service name (Service.Service) when service ID is provided"},
		{Register{Node: "n", Address: "a", Service: proxy(Proxy{}, 0)}, "2 errors occurred:\n\t* Port or SocketPath must be set for a connect-proxy\n\t* Proxy.DestinationServiceName must be non-empty for Connect proxy services\n\n"},
		{Register{Node: "n", Address: "a", Service: proxy(Proxy{DestinationServiceName: "*"}, 1)}, "1 error occurred:\n\t* Proxy.DestinationServiceName must not be a wildcard for Connect proxy services\n\n"},
		{Register{Node: "n", Address: "a", Service: &Instance{Service: "s", Address: "0.0.0.0"}}, "Invalid service address"},
		{Register{Node: "n", Address: "a", Service: &Instance{Service: "s", Meta: map[string]string{"a b": "1"}}},
			"failed inserting service: Invalid Service Meta for node n and serviceID s: Couldn't load metadata pair ('a b', '1'): Key contains invalid characters"},
		{Register{Node: "n", Address: "a", Check: check("c", Passing, "none")}, "Unknown service ID 'none' for check ID 'c'"},
		{Register{Node: "n", Address: "a", PeerName: "p"}, "cannot register requests with PeerName in them"},
		{Register{Node: "n", Address: "a", Service: &Instance{Service: "s", PeerName: "p"}}, "cannot register requests with PeerName in them"},
		{Register{Node: "n", Address: "a", Check: &Check{CheckID: "c", PeerName: "p"}}, "cannot register requests with PeerName in them"},
		{Register{Node: "n", Address: "a", Check: &Check{}}, "failed inserting check: a check needs a CheckID or a Name"},
		{Register{Node: "n", Address: "a", Check: &Check{Node: "m", CheckID: "c"}}, "Node 'm' for check 'c' doesn't match register request node 'n'"},
		{Register{Node: "n", Address: "a", Checks: []*Check{nil}}, "A check may not be null"},
	} {
		s := newStore(t)
		_, err := s.Register(context.Background(), allow, &c.request)
		if fmt.Sprint(err) != c.want {
			t.Errorf("got  %v\nwant %s", err, c.want)
		}
		if d := s.dump(); d != "" {
			t.Errorf("%s: there is now %s", c.want, d)
		}
	}
}

func TestNearestFirst(t *testing.T) {
	s := newStore(t)
	s.Distance = func(_ *state.Tx, a, b string) (time.Duration, bool) {
		if a == "unknown" || b == "n0" {
			return 0, false
		}
		return time.Duration(max(int(a[1])-int(b[1]), int(b[1])-int(a[1]))) * time.Second, true
	}
	for _, n := range []string{"n0", "n1", "n2", "n3"} {
		s.register(registration(n, "w", "web"))
	}
	for near, want := range map[string]string{"n3": "n3 n2 n1 n0", "n1": "n1 n2 n3 n0", "unknown": "n0 n1 n2 n3", "": "n0 n1 n2 n3"} {
		l, _, _ := s.ServiceHealth().Evaluate(s.log.DB().Read(), allow, &ServiceHealth{Service: "web", Near: near})
		var got []string
		for _, e := range l.Rows {
			got = append(got, e.Node.Node)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("near %q: got %s, want %s", near, got, want)
		}
	}
}

func TestUsage(t *testing.T) {
	s := newStore(t)
	s.register(registration("n", "consul", "consul"))
	s.register(registration("n", "w1", "web"))
	s.register(registration("n", "w2", "web"))
	r := registration("m", "p", "proxy")
	r.Service.Kind, r.Service.Proxy.DestinationServiceName = ConnectProxy, "web"
	s.register(r)
	u, _, _ := s.Usage(s.log.DB().Read(), allow, &Count{})
	if u.Nodes != 2 || u.Services != 3 || u.ServiceInstances != 4 || u.BillableServiceInstances != 2 || u.ConnectServiceInstances[ConnectProxy] != 1 {
		t.Errorf("got %+v", u)
	}
}
