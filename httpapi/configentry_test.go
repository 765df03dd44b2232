package httpapi

import (
	"context"
	"log/slog"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/mesh/ca"
	"lictor/internal/mesh/configentry"
	"lictor/internal/mesh/discoverychain"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/view"
)

// A trailing slash requests the entry with an empty name, which never exists. Bodies that are not objects get Consul's error texts.
func TestConfigEntries(t *testing.T) {
	log, err := state.NewLocal(10, slices.Concat(configentry.Tables(), catalog.Tables(), ca.Tables())...)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := log.Apply(t.Context(), &ca.Initialize{Authority: ca.Authority{ClusterID: "id"}}); err != nil {
		t.Fatal(err)
	}
	entries := &configentry.Service{Log: log, Datacenter: "dc1"}
	caller := &catalogServer{t: t, az: acl.AllowAll()}
	rpc.Handle(&caller.registry, configentry.PutMethod, entries.Put)
	views := view.New(view.Config{Log: log, Datacenter: "dc1",
		Resolve: func(context.Context, string) (acl.Authorizer, error) { return acl.AllowAll(), nil }})
	t.Cleanup(views.Stop)
	view.Handle(views, configentry.GetQuery, entries.Get)
	view.HandleList(views, configentry.ListQuery, entries.List())
	view.Handle(views, discoverychain.Query, discoverychain.Service{Datacenter: entries.Datacenter}.Get)
	s := New(Config{Caller: caller, Views: views, Datacenter: "dc1", Node: "n1", Log: slog.New(slog.DiscardHandler)})
	for _, c := range []struct {
		method, path, body string
		status             int
		text               string
	}{
		{"PUT", "/v1/config", `[]`, 400, "Request decoding failed: unexpected JSON array: expected an object"},
		{"PUT", "/v1/config", `"x"`, 400, "Request decoding failed: unexpected JSON string: expected an object"},
		{"PUT", "/v1/config", `{"Kind": "service-defaults", "Name": "web"}`, 200, "true"},
		{"GET", "/v1/config/service-defaults", ``, 200, `[{"Kind":"service-defaults","Name":"web",`},
		{"GET", "/v1/config/service-defaults/web", ``, 200, `{"Kind":"service-defaults","Name":"web",`},
		{"GET", "/v1/config/service-defaults/", ``, 404, `Config entry not found for "service-defaults" / ""`},
		{"GET", "/v1/config/odd/", ``, 500, "invalid config entry kind: odd"},
		{"GET", "/v1/discovery-chain/web?compile-dc=dc2", ``, 200, `{"Chain":{"ServiceName":"web","Namespace":"default","Partition":"default","Datacenter":"dc2","Default":true,`},
		{"POST", "/v1/discovery-chain/web", `{}`, 200, `{"Chain":{"ServiceName":"web","Namespace":"default","Partition":"default","Datacenter":"dc1","Default":true,`},
		{"POST", "/v1/discovery-chain/web", `{"OverrideProtocol":"HTTP","OverrideConnectTimeout":22000000000}`, 200,
			`{"Chain":{"ServiceName":"web","Namespace":"default","Partition":"default","Datacenter":"dc1","CustomizationHash":`},
		{"POST", "/v1/discovery-chain/web", ``, 400, "Request decoding failed: EOF"},
		{"POST", "/v1/discovery-chain/web", `{"OverrideMeshGateway":{"Mode":"odd"}}`, 400, `Request decoding failed: OverrideMeshGateway.Mode "odd": allowed are none, local, remote`},
		{"POST", "/v1/discovery-chain/web", `{"OverrideConnectTimeout":"-1s"}`, 200, `{"Chain":{"ServiceName":"web"`},
		{"POST", "/v1/agent/connect/authorize", `{"Target":"web","ClientCertURI":"spiffe://x.consul/agent/client/dc/dc1/id/n"}`, 400, "ClientCertURI not a valid Service identifier"},
		{"POST", "/v1/agent/connect/authorize", `{"Target":"web","ClientCertURI":"spiffe://x.consul/other"}`, 400, "ClientCertURI not a valid Connect identifier"},
		{"GET", "/v1/discovery-chain/", ``, 400, "Missing chain name"},
	} {
		w := httptest.NewRecorder()
		s.ServeHTTP(w, httptest.NewRequest(c.method, c.path, strings.NewReader(c.body)))
		if w.Code != c.status || !strings.HasPrefix(w.Body.String(), c.text) {
			t.Errorf("%s %s %s: got %d %s", c.method, c.path, c.body, w.Code, w.Body)
		}
	}
}
