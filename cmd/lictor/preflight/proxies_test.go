package preflight

import (
	"net/http"
	"net/url"
	"testing"

	"lictor/internal/apiclient"
)

// A Lictor client agent refuses a filter on the list of services while its servers run Consul before 1.14.
func TestProxiesAreFoundWhereTheListCannotBeFiltered(t *testing.T) {
	f := fixture{
		"/v1/catalog/services":          `{"web-proxy": []}`,
		"/v1/catalog/service/web-proxy": `[{"Node": "c1", "ServiceKind": "connect-proxy", "ServiceName": "web-proxy"}]`,
	}
	k, err := open(func(path string, query url.Values) ([]byte, error) {
		if path == "/v1/catalog/services" && query.Has("filter") {
			return nil, &apiclient.Status{Code: http.StatusNotImplemented, Text: "a filter on the service list needs Consul 1.14"}
		}
		return []byte(f.body(path)), nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if proxies, err := k.proxies(); err != nil || len(proxies) != 1 {
		t.Errorf("got %v, %v; want the proxy of web", proxies, err)
	}
}
