//go:build e2e && linux

package calendar

import (
	"cmp"
	"fmt"
)

// startMesh runs the service api on one host and web on another, each with a built-in proxy. From then on, check requires that web
// can call api while both hosts are up. The hosts may be in two datacenters of a federation. A host runs at most one api, and one
// web for each cluster.
func (c *cluster) startMesh(caller, callee *host) {
	c.site.t.Helper()
	c.call("PUT", "/v1/config", object{"Kind": "service-intentions", "Name": "api", "Sources": []object{{"Name": "web", "Action": "allow"}}}, nil)
	callee.serve("127.0.0.1:8080", "api")
	callee.startSidecar("api", "api", object{})
	port := 9000 + callee.cluster.number
	upstream := object{"DestinationName": "api", "Datacenter": callee.cluster.layout.datacenter, "LocalBindPort": port}
	caller.startSidecar("web", fmt.Sprint("web-", port), object{"Upstreams": []object{upstream}})

	c.require(fmt.Sprintf("web on %s calls api on %s", caller, callee), func() error {
		if caller.state != running || callee.state != running {
			return nil
		}
		var body string
		err := caller.client(fmt.Sprint("http://127.0.0.1:", port)).Call("GET", "/", nil, &body)
		return cmp.Or(err, expect(body == "api", "the response is %q", body))
	})
}

// startSidecar registers a service on port 8080 with a token of its own, and starts its built-in proxy.
func (h *host) startSidecar(name, id string, proxy object) {
	h.t.Helper()
	token := h.cluster.newToken(object{"ServiceIdentities": []object{{"ServiceName": name}}})
	service := object{"ID": id, "Name": name, "Port": 8080, "Connect": object{"SidecarService": object{"Proxy": proxy}}}
	h.site.eventually(h.name+" registers "+id, func() error { return h.api().WithToken(token).Call("PUT", "/v1/agent/service/register", service, nil) })
	h.start(id+"'s proxy", h.command("lictor", "connect", "proxy", "-sidecar-for="+id, "-token="+token))
}
