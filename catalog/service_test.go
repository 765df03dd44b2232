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

func TestNothingIsDoneWithoutPermission(t *testing.T) {
	s := newStore(t)
	s.register(on("n", "w", "web", check("c", Passing, "w")))
	before := s.dump()
	ctx := context.Background()
	for about, err := range map[string]error{
		"register a node":          second(s.Register(ctx, acl.DenyAll(), &Register{Node: "m", Address: "a"})),
		"register nothing":         second(s.Register(ctx, acl.DenyAll(), &Register{})),
		"change a node":            second(s.Register(ctx, acl.DenyAll(), &Register{Node: "n", Address: "b"})),
		"register a service":       second(s.Register(ctx, acl.DenyAll(), ptr(on("n", "x", "x")))),
		"register a check":         second(s.Register(ctx, acl.DenyAll(), &Register{Node: "n", SkipNodeUpdate: true, Check: check("d", Passing, "")})),
		"register a service check": second(s.Register(ctx, acl.DenyAll(), &Register{Node: "n", SkipNodeUpdate: true, Check: check("d", Passing, "w")})),
		"deregister a node":        second(s.Deregister(ctx, acl.DenyAll(), &Deregister{Node: "n"})),
		"deregister a service":     second(s.Deregister(ctx, acl.DenyAll(), &Deregister{Node: "n", ServiceID: "w"})),
		"deregister a check":       second(s.Deregister(ctx, acl.DenyAll(), &Deregister{Node: "n", CheckID: "c"})),
		"deregister nothing":       second(s.Deregister(ctx, acl.DenyAll(), &Deregister{})),
	} {
		if denied := new(acl.Denial); !errors.As(err, &denied) {
			t.Errorf("%s: got %v", about, err)
		}
	}
	if s.dump() != before {
		t.Error("something was changed")
	}
	for _, q := range questions() {
		value, _, err := q.ask(s, s.log.DB().Read(), acl.DenyAll())
		b, _ := json.Marshal(value)
		if denied := new(acl.Denial); !errors.As(err, &denied) && strings.Contains(string(b), "web") {
			t.Errorf("%s shows %s", q.name, b)
		}
	}
}

func second[T any](_ T, err error) error { return err }

func TestPermissions(t *testing.T) {
	ctx := context.Background()
	web, node := may(acl.Service, "web"), may(acl.Node, "n")
	for _, c := range []struct {
		about string
		az    acl.Authorizer
		do    Register
		fails string
	}{
		{"node as it is", token(), Register{Node: "n", Address: "10.0.0.1"}, ""},
		{"node changed", token(web), Register{Node: "n", Address: "10.0.0.2"}, `node:write' on "n"`},
		{"node changed", token(node), Register{Node: "n", Address: "10.0.0.2"}, ""},
		{"service on a node that stays", token(web), on("n", "web2", "web"), ""},
		{"service on a new node", token(web), on("m", "web2", "web"), `node:write' on "m"`},
		{"another service", token(web, node), on("n", "db", "db"), `service:write' on "db"`},
		{"instance of another service", token(web, node), on("n", "db1", "web"), `service:write' on "db"`},
		{"service check", token(web), Register{Node: "n", SkipNodeUpdate: true, Check: check("c", Passing, "web1")}, ""},
		{"service check of another", token(web, node), Register{Node: "n", SkipNodeUpdate: true, Check: check("c", Passing, "db1")}, `service:write' on "db"`},
		{"node check", token(web), Register{Node: "n", SkipNodeUpdate: true, Check: check("c", Passing, "")}, `node:write' on "n"`},
		{"service and its check", token(web), on("n", "web9", "web", check("c", Passing, "web9")), ""},
		{"service and a check of another", token(web), on("n", "web9", "web", check("c", Passing, "web")), `service:write' on "db"`},
		{"taken from another service", token(web), Register{Node: "n", SkipNodeUpdate: true, Check: check("dc", Passing, "web1")}, `service:write' on "db"`},
		{"taken from the node", token(web), on("n", "web9", "web", check("nc", Passing, "web9")), `node:write' on "n"`},
		{"taken by its name", token(web), Register{Node: "n", SkipNodeUpdate: true, Check: &Check{Name: "nc", ServiceID: "web1"}}, `node:write' on "n"`},
		{"node renamed", token(may(acl.Node, "m")), Register{Node: "m", ID: id1, Address: "10.0.0.2"}, `node:write' on "old"`},
		{"node renamed", token(may(acl.Node, "m"), may(acl.Node, "old")), Register{Node: "m", ID: id1, Address: "10.0.0.2"}, ""},
		{"failed agent renamed", token(may(acl.Node, "m")), Register{Node: "m", ID: id2, Address: "10.0.0.2"}, ""},
		{"spelled otherwise", token(may(acl.Node, "OLD")), Register{Node: "OLD", Address: "10.0.0.9"}, `node:write' on "old"`},
		{"taken by who may remove it", token(web, node), Register{Node: "n", SkipNodeUpdate: true, Check: check("dc", Passing, "web1")}, ""},
	} {
		s := newStore(t)
		s.register(on("n", "web1", "web"))
		s.register(on("n", "db1", "db", check("dc", Critical, "db1"), check("nc", Critical, "")))
		s.register(on("n", "web", "db"))
		s.register(Register{Node: "old", ID: id1, Address: "10.0.0.2"})
		s.register(Register{Node: "dead", ID: id2, Address: "10.0.0.3", Check: check(SerfHealth, Critical, "")})
		_, err := s.Register(ctx, c.az, copied(t, &c.do))
		if c.fails == "" && err != nil || c.fails != "" && !strings.Contains(fmt.Sprint(err), c.fails) {
			t.Errorf("%s: got %v", c.about, err)
		}
	}
}

func TestRowsThatMayNotBeSeenAreLeftOut(t *testing.T) {
	s := newStore(t)
	s.register(on("n", "web1", "web", check("c", Passing, "web1")))
	s.register(on("n", "db1", "db", check("d", Passing, "db1")))
	s.register(Register{Node: "secret", Address: "10.0.0.2", Check: check("s", Passing, "")})
	az := token(may(acl.Node, "n"), may(acl.Service, "web"))
	for _, c := range []struct {
		q    question
		want string
	}{
		{questionOf("", evaluated((*Service).Nodes), Nodes{}), `"Node":"n"`},
		{questionOf("", evaluated((*Service).Services), Services{}), `{"web":[]}`},
		{questionOf("", evaluated((*Service).ServiceNodes), ServiceNodes{Service: "db"}), `[]`},
		{questionOf("", evaluated((*Service).ServiceHealth), ServiceHealth{Service: "db"}), `[]`},
		{questionOf("", (*Service).Node, OnNode{Node: "secret"}), `null`},
		{questionOf("", (*Service).Node, OnNode{Node: "n"}), `"ID":"web1"`},
		{questionOf("", (*Service).NodeServices, OnNode{Node: "n"}), `"ID":"web1"`},
		{questionOf("", evaluated((*Service).NodeChecks), NodeChecks{Node: "n"}), `"CheckID":"c"`},
		{questionOf("", evaluated((*Service).ServiceChecks), ServiceChecks{Service: "db"}), `[]`},
		{questionOf("", evaluated((*Service).ChecksInState), ChecksInState{State: AnyState}), `"CheckID":"c"`},
	} {
		value, _, err := c.q.ask(s, s.log.DB().Read(), az)
		b, _ := json.Marshal(value)
		if err != nil || !strings.Contains(string(b), c.want) || strings.Contains(string(b), "db1") || strings.Contains(string(b), "secret") {
			t.Errorf("%s: %s, %v", c.want, b, err)
		}
		if !value.(interface{ FilteredByACLs() bool }).FilteredByACLs() {
			t.Errorf("%T does not tell that rows were left out", value)
		}
		value, _, _ = c.q.ask(s, s.log.DB().Read(), allow)
		if value.(interface{ FilteredByACLs() bool }).FilteredByACLs() {
			t.Errorf("%T tells that rows were left out", value)
		}
	}
}

// Weights that cannot be are those of an instance without any: Consul's client sends zeros for what it does not set.
func TestWaysIntoAServiceAreDenied(t *testing.T) {
	s := newStore(t)
	for _, q := range []ServiceHealth{{Service: "db", Connect: true}, {Service: "db", Ingress: true}} {
		if _, _, err := s.ServiceHealth().Evaluate(s.log.DB().Read(), may(acl.Service, "web"), &q); !strings.Contains(fmt.Sprint(err), `'service:read' on "db"`) {
			t.Errorf("%+v: %v", q, err)
		}
		if _, _, err := s.ServiceHealth().Evaluate(s.log.DB().Read(), may(acl.Service, "db"), &q); err != nil {
			t.Errorf("%+v: %v", q, err)
		}
	}
	s.register(Register{Node: "n", Address: "10.0.0.1", Service: &Instance{Service: "web-proxy", Kind: ConnectProxy, Port: 1, Proxy: Proxy{DestinationServiceName: "db"}}})
	az := token(may(acl.Node, "n"), may(acl.Service, "web"), may(acl.Service, "DB"))
	if l, _, err := s.ServiceHealth().Evaluate(s.log.DB().Read(), az, &ServiceHealth{Service: "DB", Connect: true}); err != nil || len(l.Rows) > 0 {
		t.Errorf("under another spelling: %v, %v", l.Rows, err)
	}
}

func TestWeightsThatCannotBe(t *testing.T) {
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

// What is refused is refused in Consul's words, and changes nothing.
func TestRefusals(t *testing.T) {
	proxy := func(p Proxy, port int) *Instance {
		return &Instance{Service: "p", Kind: ConnectProxy, Port: port, Proxy: p}
	}
	for _, c := range []struct {
		do   Register
		want string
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
		{Register{Node: "n", Address: "a", Check: &Check{}}, "failed inserting check: object missing primary index"},
		{Register{Node: "n", Address: "a", Check: &Check{Node: "m", CheckID: "c"}}, "Node 'm' for check 'c' doesn't match register request node 'n'"},
		{Register{Node: "n", Address: "a", Checks: []*Check{nil}}, "A check may not be null"},
	} {
		s := newStore(t)
		_, err := s.Register(context.Background(), allow, &c.do)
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
		s.register(on(n, "w", "web"))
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
	s.register(on("n", "consul", "consul"))
	s.register(on("n", "w1", "web"))
	s.register(on("n", "w2", "web"))
	r := on("m", "p", "proxy")
	r.Service.Kind, r.Service.Proxy.DestinationServiceName = ConnectProxy, "web"
	s.register(r)
	u, _, _ := s.Usage(s.log.DB().Read(), allow, &Count{})
	if u.Nodes != 2 || u.Services != 3 || u.ServiceInstances != 4 || u.BillableServiceInstances != 2 || u.ConnectServiceInstances[ConnectProxy] != 1 {
		t.Errorf("got %+v", u)
	}
}
