//go:build e2e && linux

package envoy

import (
	"net"
	"net/http"
	"testing"

	"lictor/internal/test/kit/testport"
)

func TestLuaChangesRequestsAndResponses(t *testing.T) {
	t.Parallel()
	m := startMesh(t, options{drain: shortDrain})
	m.launchSidecar(instance{service: "api"})
	m.launchSidecar(instance{service: "db"})
	web := m.startSidecar(instance{service: "web", upstreams: upstreams("api", "db")})
	m.extend("db", required(lua("inbound", marking("db"))))
	m.extend("api", lua("inbound", marking("api1")), lua("inbound", marking("api2")), lua("outbound", marking("unused")))
	m.extend("web", required(lua("outbound", marking("web"))))
	awaitHeaders(t, web.dial, "api", marks("web api1 api2", "api2 api1 web"))
	m.proxyDefaults(object{"EnvoyExtensions": []object{lua("inbound", marking("in")), lua("outbound", marking("out"))}})
	awaitHeaders(t, web.dial, "api", marks("out web in api1 api2", "api2 api1 in web out"))
	awaitAllowed(t, web.dial, tcpStream(), webSocket())

	m.proxyDefaults(nil)
	m.extend("api")
	m.extend("web")
	awaitHeaders(t, web.dial, "api", marks("", ""))
}

func TestLuaNeverSeesDeniedRequest(t *testing.T) {
	t.Parallel()
	m := startMesh(t, options{})
	m.extend("api", lua("inbound", `function envoy_on_request(handle) handle:respond({[":status"] = "200"}, "script") end`))
	to := map[string]*proxy{"api": m.startSidecar(instance{service: "api"})}
	awaitReply(t, m.native("web", to), nil, http.StatusOK, "script")
	awaitReply(t, m.native("other", to), nil, http.StatusForbidden, deniedByIntention)
}

func TestLuaOnAPIGateway(t *testing.T) {
	t.Parallel()
	m := startMesh(t, options{})
	m.allow("edge")
	m.launchSidecar(instance{service: "api"})
	port, own := testport.Reserve(t), testport.Reserve(t)
	m.write("api-gateway", "edge", object{"Listeners": []object{{"Name": "http", "Port": port, "Protocol": "http"}}})
	m.write("http-route", "api", object{"Parents": []object{{"Kind": "api-gateway", "Name": "edge"}}, "Rules": []object{{"Services": []object{{"Name": "api"}}}}})
	m.extend("edge", lua("outbound", marking("sidecar")),
		object{"Name": "builtin/lua", "Arguments": object{"ProxyType": "api-gateway", "Listener": "outbound", "Script": marking("edge")}})
	m.put("agent/service/register", object{"Kind": "api-gateway", "Name": "edge", "Address": "127.0.0.1", "Port": own})
	m.launchEnvoy(m.Agent, "edge", "-gateway=api", "-address="+loopback(own))
	awaitHeaders(t, func(string) (net.Conn, error) { return net.Dial("tcp", loopback(port)) }, "api", marks("edge", "edge"))
}
