package catalog

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"lictor/internal/rpc"
	"lictor/internal/snapshot/consulsnap"
	"lictor/internal/state"
)

const (
	id1 = "aaaaaaaa-0000-4000-8000-000000000001"
	id2 = "aaaaaaaa-0000-4000-8000-000000000002"
)

// An eventRecorder collects the events that a command emits.
type eventRecorder struct {
	state.Command
	events *[]any
}

func (o eventRecorder) Apply(tx *state.Tx) (any, error) {
	v, err := o.Command.Apply(tx)
	for _, event := range tx.Events() {
		if _, ok := event.(*Change); !ok { // package timeline tests these
			*o.events = append(*o.events, event)
		}
	}
	return v, err
}

func (s *store) applyForEvents(cmd state.Command) []any {
	s.t.Helper()
	var events []any
	if _, err := s.log.Apply(context.Background(), eventRecorder{cmd, &events}); err != nil {
		s.t.Fatal(err)
	}
	return events
}

func TestEvents(t *testing.T) {
	s := newStore(t)
	for _, c := range []struct {
		desc string
		cmd  state.Command
		want []any
	}{
		{"healthy", ptr(registration("n", "w1", "web", check("c", Passing, "w1"), check("n", Passing, ""))), nil},
		{"check turns critical", ptr(Register{Node: "n", SkipNodeUpdate: true, Checks: []*Check{check("c", Critical, "w1")}}), []any{CheckCritical{"n", "c"}}},
		{"stays critical", ptr(Register{Node: "n", SkipNodeUpdate: true, Checks: []*Check{{CheckID: "c", Status: Critical, ServiceID: "w1", Output: "more"}}}), nil},
		{"born critical", ptr(Register{Node: "n", SkipNodeUpdate: true, Checks: []*Check{check("d", Critical, "")}}), []any{CheckCritical{"n", "d"}}},
		{"check goes", &Deregister{Node: "n", CheckID: "d"}, []any{CheckRemoved{"n", "d"}}},
		{"check goes again", &Deregister{Node: "n", CheckID: "d"}, nil},
		{"service renamed", ptr(registration("n", "w1", "site")), []any{ServiceRemoved{"n", "w1", "web"}}},
		{"service goes", &Deregister{Node: "N", ServiceID: "W1"}, []any{CheckRemoved{"n", "c"}, ServiceRemoved{"n", "w1", "site"}}},
		{"service again", ptr(registration("n", "w2", "web")), nil},
		{"node goes", &Deregister{Node: "n"}, []any{ServiceRemoved{"n", "w2", "web"}, CheckRemoved{"n", "n"}, NodeRemoved{"n"}}},
		{"node with an ID", ptr(Register{Node: "n", ID: id1, Address: "a"}), nil},
		{"node renamed", ptr(Register{Node: "m", ID: id1, Address: "a"}), []any{NodeRemoved{"n"}}},
	} {
		if got := s.applyForEvents(c.cmd); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: got %v, want %v", c.desc, got, c.want)
		}
	}
}

func ptr[T any](v T) *T { return &v }

// A write wakes only the blocking queries that it affects.
func TestIndexesAreNarrow(t *testing.T) {
	web := "health of x"
	for _, c := range []struct {
		desc, name string
		cmd        state.Command
		wakes      bool
	}{
		{"another service on the node", web, ptr(registration("a", "9", "other")), false},
		{"another service's check", web, ptr(Register{Node: "a", SkipNodeUpdate: true, Checks: []*Check{check("s", Critical, "2")}}), false},
		{"another node", web, ptr(registration("c", "3", "z")), false},
		{"another node's check", web, ptr(Register{Node: "b", SkipNodeUpdate: true, Checks: []*Check{check("n", Critical, "")}}), false},
		{"its own check", web, ptr(Register{Node: "a", SkipNodeUpdate: true, Checks: []*Check{check("x", Critical, "1")}}), true},
		{"its node's check", web, ptr(Register{Node: "a", SkipNodeUpdate: true, Checks: []*Check{check("n", Critical, "")}}), true},
		{"its node's address", web, ptr(Register{Node: "a", Address: "10.9.9.9"}), true},
		{"another instance", web, ptr(registration("c", "1", "x")), true},
		{"the end of one", web, &Deregister{Node: "a", ServiceID: "1"}, true},
		{"the end of another", web, &Deregister{Node: "a", ServiceID: "2"}, false},
		{"a check", "services", ptr(Register{Node: "a", SkipNodeUpdate: true, Checks: []*Check{check("x", Critical, "1")}}), false},
		{"a node", "services", ptr(Register{Node: "q", Address: "10.9.9.9"}), false},
		{"a service", "nodes", ptr(registration("a", "9", "other")), false},
		{"a check on another node", "checks of a", ptr(Register{Node: "b", SkipNodeUpdate: true, Checks: []*Check{check("n", Critical, "")}}), false},
		{"a check that becomes a warning", "critical checks", ptr(Register{Node: "b", SkipNodeUpdate: true, Checks: []*Check{check("n", Warning, "")}}), false},
	} {
		s := newStore(t)
		s.register(registration("a", "1", "x", check("x", Passing, "1")))
		s.register(registration("a", "2", "y"))
		s.register(registration("b", "2", "y"))
		s.register(Register{Node: "b", SkipNodeUpdate: true, Checks: []*Check{check("other", Critical, "")}})
		before := s.runQuery(queryNamed(c.name))
		if r, ok := c.cmd.(*Register); ok {
			r.Datacenter = "dc1"
		}
		s.applyForEvents(c.cmd)
		after := s.runQuery(queryNamed(c.name))
		if before.watch.Fired() != c.wakes || (after.index > before.index) != c.wakes {
			t.Errorf("%s of %s: woken %v, index %d then %d", c.name, c.desc, before.watch.Fired(), before.index, after.index)
		}
	}
}

func TestNodeNames(t *testing.T) {
	alive := []*Check{check(SerfHealth, Passing, "")}
	for _, c := range []struct {
		desc  string
		first Register
		then  Register
		fails string
		names string
	}{
		{"renamed", Register{Node: "a", ID: id1, Address: "1"}, Register{Node: "b", ID: id1, Address: "1"}, "", "b"},
		{"renamed while alive", Register{Node: "a", ID: id1, Address: "1", Checks: alive}, Register{Node: "b", ID: id1, Address: "1"}, "", "b"},
		{"other case", Register{Node: "a", ID: id1, Address: "1"}, Register{Node: "A", Address: "1"}, "", "A"},
		{"dead node replaced", Register{Node: "a", ID: id1, Address: "1", Checks: []*Check{check(SerfHealth, Critical, "")}}, Register{Node: "a", ID: id2, Address: "1"}, "", "a"},
		{"node without checks replaced", Register{Node: "a", ID: id1, Address: "1"}, Register{Node: "a", ID: id2, Address: "1"}, "", "a"},
		{"live node kept", Register{Node: "a", ID: id1, Address: "1", Checks: alive}, Register{Node: "a", ID: id2, Address: "2"},
			`failed inserting node: Error while renaming Node ID: "` + id2 + `": Node name a is reserved by node ` + id1 + " with name a (1)", "a"},
		{"same ID in other case", Register{Node: "a", ID: id1, Address: "1", Checks: alive}, Register{Node: "a", ID: strings.ToUpper(id1), Address: "1"}, "", "a"},
	} {
		s := newStore(t)
		s.register(c.first)
		_, err := s.log.Apply(context.Background(), &c.then)
		if fmt.Sprint(err) != c.fails && (err != nil || c.fails != "") {
			t.Errorf("%s: got %v", c.desc, err)
		}
		var names []string
		for n := range nodes.All(s.log.DB().Read()) {
			names = append(names, n.Node)
			if n.CreateIndex != 10 {
				t.Errorf("%s: created at %d", c.desc, n.CreateIndex)
			}
		}
		if got := strings.Join(names, " "); got != c.names {
			t.Errorf("%s: nodes are %s", c.desc, got)
		}
	}
}

func TestVirtualAddresses(t *testing.T) {
	s := newStore(t)
	proxy := func(id, destination string) Register {
		r := registration("n", id, id)
		r.Service.Kind, r.Service.Proxy.DestinationServiceName = ConnectProxy, destination
		return r
	}
	expect := func(want map[string]string) {
		t.Helper()
		for service, address := range want {
			got, _, _ := s.VirtualAddress(s.log.DB().Read(), allow, &VirtualAddress{Service: service})
			if got != address {
				t.Errorf("%s has %q, want %q", service, got, address)
			}
		}
	}
	s.register(registration("n", "web", "web"))
	expect(map[string]string{"web": ""})
	s.register(proxy("p1", "web"))
	s.register(proxy("p2", "db"))
	s.register(proxy("p3", "WEB"))
	expect(map[string]string{"web": "240.0.0.1", "Web": "240.0.0.1", "db": "240.0.0.2"})
	i := FindInstance(s.log.DB().Read(), "n", "p1")
	if got := i.TaggedAddresses[virtualTag]; got != (ServiceAddress{"240.0.0.1", 80}) {
		t.Errorf("the instance is tagged with %v", got)
	}
	s.deregister(Deregister{Node: "n", ServiceID: "p1"})
	s.deregister(Deregister{Node: "n", ServiceID: "p3"})
	expect(map[string]string{"web": "240.0.0.1"}) // the service still has an instance
	s.deregister(Deregister{Node: "n", ServiceID: "web"})
	expect(map[string]string{"web": "", "db": "240.0.0.2"})
	s.register(proxy("p4", "cache"))
	s.register(proxy("p5", "mail"))
	expect(map[string]string{"cache": "240.0.0.1", "mail": "240.0.0.3"})
	s.register(proxy("p4", "new"))
	expect(map[string]string{"cache": "", "new": "240.0.0.4"})
	s.register(proxy("p6", "again"))
	expect(map[string]string{"again": "240.0.0.1"})
}

// A manual virtual IP belongs to one service: assigning it to another one moves it.
func TestManualAddresses(t *testing.T) {
	s := newStore(t)
	for _, service := range []string{"one", "two"} {
		r := registration("n", service, service)
		r.Service.Connect = Connect{Native: true}
		s.register(r)
	}
	for _, c := range []struct {
		service   string
		addresses []string
		want      SetManualResult
		one, two  string
	}{
		{"none", []string{"1.1.1.1"}, SetManualResult{}, "", ""},
		{"one", []string{"2.2.2.2", "1.1.1.1", "::ffff:1.1.1.1"}, SetManualResult{Found: true}, "1.1.1.1 2.2.2.2", ""},
		{"Two", []string{"2.2.2.2"}, SetManualResult{Found: true, From: []string{"one"}}, "1.1.1.1", "2.2.2.2"},
		{"none", []string{"1.1.1.1"}, SetManualResult{}, "1.1.1.1", "2.2.2.2"},
		{"two", nil, SetManualResult{Found: true}, "1.1.1.1", ""},
	} {
		got, err := s.SetManual(t.Context(), allow, &SetManual{Service: c.service, Addresses: c.addresses})
		if err != nil || !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s %v: %+v, %v, not %+v", c.service, c.addresses, got, err, c.want)
		}
		for service, want := range map[string]string{"one": c.one, "two": c.two} {
			if v, _ := FindVirtualIP(s.log.DB().Read(), service); strings.Join(v.Manual, " ") != want {
				t.Errorf("%s %v: %s has %v, not %s", c.service, c.addresses, service, v.Manual, want)
			}
		}
	}
	// An address that another service received after the ACL check is not moved, except by old log entries without Checked.
	s.log.Apply(t.Context(), &SetManual{Service: "two", Addresses: []string{"1.1.1.2", "5.5.5.5"}})
	for _, c := range []struct {
		m    SetManual
		code rpc.Code
	}{{SetManual{Checked: true}, rpc.Conflict}, {SetManual{Checked: true, From: []string{"two"}}, ""}, {SetManual{}, ""}} {
		c.m.Service, c.m.Addresses = "one", []string{"5.5.5.5"}
		if _, err := s.log.Apply(t.Context(), &c.m); err != nil && rpc.CodeOf(err) != c.code || err == nil && c.code != "" {
			t.Errorf("%+v: %v", c.m, err)
		}
	}
	if _, err := s.SetManual(t.Context(), allow, &SetManual{Service: "one", Addresses: []string{"239.255.255.255", "1.1.1.1"}}); err != nil {
		t.Error(err)
	}
	// 240.0.0.2 is the automatic address of the other service.
	for _, bad := range []string{"", "x", "fe80::1%eth0", "240.0.0.2", "::ffff:240.0.0.2", "::ffff:f000:2", "240.0.0.0", "255.255.255.255"} {
		m := &SetManual{Service: "one", Addresses: []string{"3.3.3.3", bad}}
		if _, err := s.log.Apply(t.Context(), m); err == nil {
			t.Errorf("%q is accepted by Apply", bad)
		}
		if _, err := s.SetManual(t.Context(), allow, m); rpc.CodeOf(err) != rpc.Invalid {
			t.Errorf("%q: %v", bad, err)
		}
	}
	if v, _ := FindVirtualIP(s.log.DB().Read(), "one"); strings.Join(v.Manual, " ") != "1.1.1.1 239.255.255.255" {
		t.Errorf("a rejected request changed the addresses to %v", v.Manual)
	}
}

// Manual virtual IPs from a Consul snapshot are normalized, and invalid ones are dropped.
func TestImportedManualAddresses(t *testing.T) {
	s := newStore(t)
	given := []any{"::ffff:2.2.2.2", "1.1.1.1", "2.2.2.2", "FD00::0:1", "", "x", "fe80::1%eth0", int64(7), "240.0.0.2"}
	row := consulsnap.Fields{"IP": "\x00\x00\x00\x01", "ManualIPs": given, "Service": map[string]any{"ServiceName": map[string]any{"Name": "one"}}}
	tx := s.log.DB().Write(1)
	if err := ImportVirtualIP(tx, row); !errors.Is(err, consulsnap.ErrChanged) || !strings.Contains(err.Error(), "240.0.0.2") {
		t.Fatal(err)
	}
	tx.Commit()
	v, _ := FindVirtualIP(s.log.DB().Read(), "one")
	if got := strings.Join(v.Manual, " "); got != "1.1.1.1 2.2.2.2 fd00::1" || v.Address() != "240.0.0.1" {
		t.Errorf("%s %s", v.Address(), got)
	}
}

// Clients can distinguish null from empty maps and lists, so replacing one with the other is a change.
func TestNullAndEmpty(t *testing.T) {
	s := newStore(t)
	null := Register{Node: "n", Address: "a", Service: &Instance{ID: "w", Service: "web"}}
	empty := Register{Node: "n", Address: "a", NodeMeta: map[string]string{}, TaggedAddresses: map[string]string{},
		Service: &Instance{ID: "w", Service: "web", Tags: []string{}, Meta: map[string]string{}}}
	var written []uint64
	for _, r := range []Register{null, empty, empty, null, null} {
		s.register(r)
		n, i := FindNode(s.log.DB().Read(), "n"), FindInstance(s.log.DB().Read(), "n", "w")
		if !reflect.DeepEqual(n.Meta, r.NodeMeta) || !reflect.DeepEqual(n.TaggedAddresses, r.TaggedAddresses) ||
			!reflect.DeepEqual(i.Tags, r.Service.Tags) || !reflect.DeepEqual(i.Meta, r.Service.Meta) {
			t.Errorf("after %+v: %+v with %+v", r, n, i)
		}
		written = append(written, n.ModifyIndex, i.ModifyIndex)
	}
	if want := []uint64{10, 10, 11, 11, 11, 11, 13, 13, 13, 13}; !reflect.DeepEqual(written, want) {
		t.Errorf("written at %v, want %v", written, want)
	}
}
