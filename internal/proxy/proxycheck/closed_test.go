package proxycheck

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"lictor/internal/apiclient"
)

func TestClosedProxies(t *testing.T) {
	const (
		lua     = `{"Name":"builtin/lua","Arguments":{"Listener":"outbound","Script":"("}}`
		wasm    = `{"Name":"builtin/wasm"}`
		members = `[{"Name":"a","Release":"0.13.0","Tags":{"dc":"dc1"}},{"Name":"b","Release":"0.13.0","Tags":{"dc":"dc1"}},{"Name":"consul"}]`
		gauges  = `{"Gauges":[{"Name":"consul.a.xds.server.proxyClosed","Value":1,"Labels":{"proxy":"p","direction":"outbound","extension":"builtin/lua"}}]}`
	)
	proxy := func(node, id, extension string) string {
		return fmt.Sprintf(`{"Node":%q,"Datacenter":"dc1","ServiceID":%q,"ServiceKind":"connect-proxy","ServiceProxy":{"EnvoyExtensions":[%s]}}`, node, id, extension)
	}
	for name, c := range map[string]struct{ rows, metrics, want, cause string }{
		"rejected by Envoy":  {proxy("a", "p", lua), gauges, "[a/p] true", `outbound traffic is denied because of the extension "builtin/lua"`},
		"other proxies":      {proxy("b", "p", lua) + "," + proxy("a", "q", lua), gauges, "", ""},
		"unreadable metrics": {proxy("a", "p", wasm) + "," + proxy("b", "p", wasm), "", "[a/p b/p] true", "inbound traffic"},
		"Consul agent":       {proxy("consul", "p", wasm), gauges, "[consul/p] false", "builtin/wasm"},
		"ignored extension":  {proxy("b", "p", `{"Name":"builtin/otel-access-logging"}`), gauges, "", ""},
	} {
		cl, err := apiclient.New(apiclient.Config{Transport: fakeAgent(func(r *http.Request) string {
			return map[string]string{
				"/v1/catalog/connect/web": "[" + c.rows + "]", "/v1/catalog/service/web": "[]", "/v1/agent/members": members, "/v1/agent/metrics": c.metrics,
			}[r.URL.Path]
		})})
		if err != nil {
			t.Fatal(err)
		}
		all, err := ClosedProxies(t.Context(), cl, "web", "a")
		if err != nil || len(all) != min(len(c.want), 1) {
			t.Errorf("%s: got %v (%v), want %q", name, all, err, c.want)
		} else if c.want != "" && (fmt.Sprint(all[0].Proxies, all[0].Certain) != c.want || !strings.Contains(all[0].Cause, c.cause)) {
			t.Errorf("%s: got %v, want %s with %q", name, all, c.want, c.cause)
		}
	}
}
