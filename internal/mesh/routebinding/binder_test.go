package routebinding

import (
	"encoding/json"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/mesh/configentry"
	"lictor/internal/state"
)

const gatewayJSON = `{"Kind":"api-gateway","Name":"gw","Listeners":[
	{"Name":"any","Port":1,"Protocol":"http"},
	{"Name":"shop","Port":2,"Protocol":"http","Hostname":"*.shop.test"},
	{"Name":"sql","Port":3,"Protocol":"tcp"}]}`

type fixture struct {
	*testing.T
	binder  *Binder
	service *configentry.Service
}

func newFixture(t *testing.T) fixture {
	log, err := state.NewLocal(1, append(configentry.Tables(), catalog.Tables()...)...)
	if err != nil {
		t.Fatal(err)
	}
	b := New(log, slog.New(slog.DiscardHandler))
	f := fixture{t, b, &configentry.Service{Log: log, AfterWrite: b.EntryWritten}}
	f.write(`{"Kind":"service-defaults","Name":"web","Protocol":"http"}`)
	f.write(gatewayJSON)
	return f
}

func (f fixture) check(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

func (f fixture) write(text string) {
	f.Helper()
	var form configentry.Form
	f.check(json.Unmarshal([]byte(text), &form))
	e, err := configentry.Parse(form)
	f.check(err)
	_, err = f.service.Put(f.Context(), acl.AllowAll(), &configentry.Put{Entry: *e})
	f.check(err)
}

func (f fixture) find(kind, name string) *configentry.Entry {
	return configentry.Find(f.service.Log.DB().Read(), kind, name)
}

// expect compares an entry's condition reasons, or for a bound gateway its listener=route pairs.
func (f fixture) expect(kind, name, want string) {
	f.Helper()
	var e struct {
		Status    configentry.Status
		Listeners []configentry.BoundListener
	}
	f.check(json.Unmarshal([]byte(f.find(kind, name).Text), &e))
	var got []string
	for _, c := range e.Status.Conditions {
		got = append(got, c.Reason)
	}
	for _, l := range e.Listeners {
		for _, r := range l.Routes {
			got = append(got, l.Name+"="+r.Name)
		}
	}
	if strings.Join(got, " ") != want {
		f.Errorf("%s/%s: got %v, want %s", kind, name, got, want)
	}
}

func TestHTTPRouteBinding(t *testing.T) {
	const web, shop = `{"Name":"web"}`, `{"Name":"gw","SectionName":"shop"}`
	for name, c := range map[string]struct{ parents, hosts, services, reasons, bound string }{
		"all listeners":     {`{"Name":"GW"}`, ``, web, "Accepted Bound", "any=r shop=r"},
		"section":           {shop, `"a.shop.test"`, web, "Accepted Bound", "shop=r"},
		"repeated listener": {shop + `,{"Name":"gw"}`, ``, web, "Accepted Bound Bound", "any=r shop=r"},
		"other hostname":    {shop, `"shop.test"`, web, "Accepted FailedToBind", ""},
		"TCP listener":      {`{"Name":"gw","SectionName":"sql"}`, ``, web, "Accepted FailedToBind", ""},
		"unknown section":   {`{"Name":"gw","SectionName":"x"}`, ``, web, "Accepted FailedToBind", ""},
		"unknown gateway":   {`{"Name":"x"},` + shop, ``, web, "Accepted GatewayNotFound Bound", "shop=r"},
		"TCP service":       {shop, ``, `{"Name":"db"}`, "InvalidDiscoveryChain FailedToBind", ""},
		"no service":        {shop, ``, ``, "NoUpstreamServicesTargeted FailedToBind", ""},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.write(`{"Kind":"http-route","Name":"r","Parents":[` + c.parents + `],"Hostnames":[` + c.hosts + `],"Rules":[{"Services":[` + c.services + `]}]}`)
			f.expect(configentry.HTTPRoute, "r", c.reasons)
			f.expect(configentry.BoundAPIGateway, "gw", c.bound)
		})
	}
}

func TestRunFollowsChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		go f.binder.Run(t.Context())
		f.write(`{"Kind":"api-gateway","Name":"gw","Listeners":[{"Name":"l","Port":1,"Protocol":"tcp","TLS":{"Certificates":[{"Kind":"file-system-certificate","Name":"c"}]}}]}`)
		f.write(`{"Kind":"tcp-route","Name":"a","Parents":[{"Name":"gw"}],"Services":[{"Name":"a"}]}`)
		f.write(`{"Kind":"tcp-route","Name":"b","Parents":[{"Name":"gw"}],"Services":[{"Name":"b"}]}`)
		f.expect(configentry.APIGateway, "gw", "InvalidCertificates RouteConflict InvalidCertificateRef")

		f.write(`{"Kind":"file-system-certificate","Name":"c","Certificate":"c.pem","PrivateKey":"k.pem"}`)
		f.write(`{"Kind":"service-defaults","Name":"b","Protocol":"http"}`)
		synctest.Wait()
		f.expect(configentry.APIGateway, "gw", "Accepted NoConflict ResolvedRefs")
		f.expect(configentry.BoundAPIGateway, "gw", "l=a")

		_, err := f.service.Delete(t.Context(), acl.AllowAll(), &configentry.Delete{Kind: configentry.APIGateway, Name: "gw"})
		f.check(err)
		f.expect(configentry.TCPRoute, "a", "Accepted GatewayNotFound")
		if f.find(configentry.BoundAPIGateway, "gw") != nil {
			t.Error("bound-api-gateway outlived its gateway")
		}
	})
}

func TestIdenticalWriteKeepsModifyIndex(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		before := f.find(configentry.APIGateway, "gw").ModifyIndex
		time.Sleep(time.Hour)
		f.write(gatewayJSON)
		if after := f.find(configentry.APIGateway, "gw").ModifyIndex; after != before {
			t.Errorf("ModifyIndex changed from %d to %d", before, after)
		}
	})
}

func TestHostnames(t *testing.T) {
	for _, c := range [][3]string{
		{"", "", "*"},
		{"a.test", "", "a.test"},
		{"", "A.test a.test", "a.test"},
		{"a.test", "*.test b.test", "a.test"},
		{"*.a.test", "a.test x.a.test xa.test *.y.a.test", "x.a.test *.y.a.test"},
	} {
		if got := strings.Join(Hostnames(c[0], strings.Fields(c[1])), " "); got != c[2] {
			t.Errorf("listener %q, route %q: got %q, want %q", c[0], c[1], got, c[2])
		}
	}
}
