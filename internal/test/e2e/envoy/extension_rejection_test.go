//go:build e2e && linux

package envoy

import (
	"net"
	"net/http"
	"testing"

	"lictor/internal/test/kit/testport"
)

// A rejectedExtension is valid for the agent, but Envoy rejects its result.
type rejectedExtension struct {
	extension object
	closes    string // a direction, or none
}

func rejectedExtensions() map[string]rejectedExtension {
	listener := patch("inbound", "listener", "/address/socket_address/resolver_name", "missing")
	cluster := patch("outbound", "cluster", "/lb_policy", "CLUSTER_PROVIDED")
	route := patch("outbound", "route", "/vhds/config_source/path", "/missing")
	return map[string]rejectedExtension{
		"inbound_script":    {lua("inbound", "function ("), "inbound"},
		"outbound_script":   {lua("outbound", "function ("), "outbound"},
		"optional_listener": {listener, ""},
		"required_listener": {required(listener), "inbound"},
		"optional_cluster":  {cluster, ""},
		"required_cluster":  {required(cluster), "outbound"},
		"optional_route":    {route, ""},
		"required_route":    {required(route), "outbound"},
	}
}

func TestExtensionThatEnvoyRejects(t *testing.T) {
	forEach(t, rejectedExtensions(), func(t *testing.T, c rejectedExtension) {
		s := startMiddle(t)
		s.api.ExpectRejection()
		s.extend("api", c.extension)
		s.awaitRejections(1)
		s.awaitClosed(c.closes)
		if c.closes == "" { // Envoy accepts clusters and endpoints again
			second := s.startSidecar(instance{service: "rpc", id: "rpc2"}).app
			eventually(t, "a new instance gets calls", func() error {
				must(t, grpcCalls().once(s.api.dial))
				return atLeast(second.served.Load(), 1)
			})
		}
		s.write("service-intentions", "api", object{"Sources": allowed("other")})
		if c.closes != "inbound" {
			awaitAllowed(t, s.other, httpRequests())
			awaitDenied(t, s.web, httpRequests())
		}
		s.extend("api", lua("inbound", marking("fixed")), lua("outbound", marking("fixed")))
		awaitHeaders(t, s.other, "api", marks("fixed", "fixed"))
		awaitDenied(t, s.web, httpRequests())
		awaitAllowed(t, s.api.dial, grpcCalls())
	})
}

// Envoy rejects an extended listener, but the extension is not the cause.
func TestExtensionSurvivesPortInUse(t *testing.T) {
	t.Parallel()
	m, port := startMesh(t, options{drain: shortDrain}), testport.Reserve(t)
	occupant, err := net.Listen("tcp", loopback(port))
	must(t, err)
	defer occupant.Close()
	m.write("service-defaults", "shop", object{"Protocol": "http"})
	m.write("service-intentions", "shop", object{"Sources": allowed("web")})
	m.extend("web", required(lua("outbound", marking("web"))))
	m.launchSidecar(instance{service: "api"})
	m.launchSidecar(instance{service: "shop"})
	web := m.launchSidecar(instance{service: "web", upstreams: append(upstreams("shop"), object{"DestinationName": "api", "LocalBindPort": port})})
	web.ExpectRejection()
	awaitHeaders(t, web.dial, "shop", marks("web", "web"))
	shop := startLoad(t, func(string) (net.Conn, error) { return web.dial("shop") }, httpRequests())
	m.awaitRejections(3) // the agent retries
	awaitHeaders(t, web.dial, "shop", marks("web", "web"))
	must(t, occupant.Close())
	eventually(t, "api is reachable", func() error {
		r, err := get(web.dial, "api", nil)
		if err == nil && r.status == http.StatusOK && r.header.Get("X-Response") != "web" {
			t.Error("a request bypassed the script")
		}
		return err
	})
	awaitHeaders(t, web.dial, "api", marks("web", "web"))
	shop.stop()
}
