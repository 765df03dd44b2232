package configentry

import (
	"fmt"
	"strings"
	"testing"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/state"
)

func sidecar(service string) *catalog.Instance {
	return &catalog.Instance{ID: service + "-proxy", Service: service + "-proxy", Kind: catalog.ConnectProxy, Proxy: catalog.Proxy{DestinationServiceName: service}}
}

func instance(service, kind string) *catalog.Instance {
	return &catalog.Instance{ID: service, Service: service, Kind: kind}
}

func (s *Service) register(t *testing.T, all ...*catalog.Instance) {
	t.Helper()
	for _, i := range all {
		if _, err := s.Log.Apply(t.Context(), &catalog.Register{Node: "n", Address: "10.0.0.1", Service: i}); err != nil {
			t.Fatal(err)
		}
	}
}

func (s *Service) mustDelete(t *testing.T, kind, name string) {
	t.Helper()
	if _, err := s.Delete(t.Context(), acl.AllowAll(), &Delete{Kind: kind, Name: name}); err != nil {
		t.Fatal(err)
	}
}

// health returns the IDs and tagged addresses of the instances that a query finds.
func health(t *testing.T, tx *state.Tx, az acl.Authorizer, q catalog.ServiceHealth) (found string, index uint64) {
	t.Helper()
	l, index, err := (&catalog.Service{Gateways: Gateways{}}).Instances(tx, az, &q)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range l.Rows {
		found += e.Service.ID
		for _, tag := range sortedKeys(e.Service.TaggedAddresses) {
			found += " " + tag + "=" + e.Service.TaggedAddresses[tag].Address
		}
	}
	return found, index
}

func egress(service string) string {
	return fmt.Sprintf(`{"Kind":"terminating-gateway","Name":"out","Services":[{"Name":%q}]}`, service)
}

// allBut allows access to every name but one.
type allBut struct {
	acl.Authorizer
	name string
}

func (a allBut) Allow(_ acl.Resource, name string, _ acl.Access) bool { return name != a.name }

func TestConnectQueryFollowsTerminatingGateway(t *testing.T) {
	s := newService(t)
	s.mustWrite(t, egress("db"))
	q := catalog.ServiceHealth{Service: "DB", Connect: true}
	for i, step := range []struct {
		change func()
		want   string
	}{
		{func() { s.register(t, instance("out", TerminatingGateway)) }, "out consul-virtual:db=240.0.0.1"},
		{func() { s.mustWrite(t, egress("*")) }, ""},
		{func() { s.register(t, instance("db", "")) }, "out"},
		{func() { s.register(t, instance("out", "")) }, ""},
		{func() { s.register(t, instance("out", TerminatingGateway)) }, "out"},
		{func() { s.mustDelete(t, TerminatingGateway, "out") }, ""},
	} {
		tx := s.Log.DB().Read()
		_, before := health(t, tx, acl.AllowAll(), q)
		step.change()
		got, after := health(t, s.Log.DB().Read(), acl.AllowAll(), q)
		if got != step.want || after <= before || !tx.Watch().Fired() {
			t.Errorf("step %d: got %q, want %q; index %d to %d; woken %v", i, got, step.want, before, after, tx.Watch().Fired())
		}
		for _, denied := range []string{"DB", "out", "n"} {
			if got, _ := health(t, s.Log.DB().Read(), allBut{acl.AllowAll(), denied}, q); got != "" {
				t.Errorf("step %d: a token that cannot read %q sees %q", i, denied, got)
			}
		}
	}
}

func TestGatewayServices(t *testing.T) {
	s := newService(t)
	s.register(t, instance("in", IngressGateway), instance("plain", ""), sidecar("web"), sidecar("rpc"))
	s.mustWrite(t, allHTTP, egress("*"), `{"Kind":"service-defaults","Name":"rpc","Protocol":"grpc"}`,
		`{"Kind":"service-defaults","Name":"ext","Destination":{"Addresses":["ext.test"],"Port":1}}`,
		`{"Kind":"ingress-gateway","Name":"in","Listeners":[{"Port":2,"Protocol":"http","Services":[{"Name":"*"},{"Name":"web"},{"Name":"api"}]},
		{"Port":1,"Protocol":"http","Services":[{"Name":"*"}]}]}`)
	tx := s.Log.DB().Read()
	for gateway, want := range map[string]string{"in": "api:2:false: web:1:true: web:2:false:", "out": "ext:0:true:destination plain:0:true:service"} {
		var got []string
		rows, _ := Gateways{}.ServicesOf(tx, gateway)
		for _, r := range rows {
			got = append(got, fmt.Sprintf("%s:%d:%v:%s", r.Service.Name, r.Port, r.FromWildcard, r.ServiceKind))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: got %q, want %q", gateway, got, want)
		}
	}
	for service, want := range map[string]string{"web": "in", "api": "in", "plain": "", "rpc": "", "unknown": ""} {
		if got, _ := health(t, tx, acl.AllowAll(), catalog.ServiceHealth{Service: service, Ingress: true}); got != want {
			t.Errorf("ingress of %s: got %q, want %q", service, got, want)
		}
	}
}

func TestTerminatingGatewayVirtualIPs(t *testing.T) {
	s := newService(t)
	expect := func(step string, want bool) {
		t.Helper()
		if v, _ := catalog.FindVirtualIP(s.Log.DB().Read(), "web"); (v != nil) != want {
			t.Errorf("%s: virtual IP %v, want one: %v", step, v, want)
		}
	}
	s.mustWrite(t, egress("web"))
	expect("linked", true)
	s.mustWrite(t, webHTTP)
	s.mustDelete(t, ServiceDefaults, "web")
	expect("still linked", true)
	s.mustWrite(t, egress("db"))
	expect("unlinked", false)
}
