//go:build e2e && linux

package envoy

import (
	"net/http"
	"testing"

	"lictor/internal/test/kit/testport"
)

// Envoy decodes these escapes in a request before it looks for a route.
func TestRoutePathWithEscapes(t *testing.T) {
	t.Parallel()
	m, port := startMesh(t, options{}), testport.Reserve(t)
	m.write("service-defaults", "shop", object{"Protocol": "http"})
	m.write("service-intentions", "shop", object{"Sources": allowed("api")})
	m.write("api-gateway", "api", object{"Listeners": []object{{"Name": "http", "Port": port, "Protocol": "http"}}})
	m.write("http-route", "shop", object{"Parents": []object{{"Kind": "api-gateway", "Name": "api"}}, "Rules": []object{{
		"Matches": []object{
			{"Path": object{"Match": "exact", "Value": "/plain"}},
			{"Path": object{"Match": "prefix", "Value": "/%7Euser"}},
			{"Path": object{"Match": "exact", "Value": "/a%2db%2Ec%5F%41%31"}},
			{"Path": object{"Match": "exact", "Value": "/a%20b%2Fc%2541"}},
		},
		"Services": []object{{"Name": "shop"}},
	}}})
	m.startSidecar(instance{service: "shop", port: startPathEcho(t)})
	m.startGateway("api")
	for _, path := range []string{"/plain", "/a%20b%2Fc%2541", "/%7Euser/file", "/~user", "/a%2db%2Ec%5F%41%31"} {
		awaitStatus(t, plaintext(loopback(port)), http.StatusOK, "GET "+path)
	}
	awaitStatus(t, plaintext(loopback(port)), http.StatusNotFound, "GET /a%20b/cA")
}
