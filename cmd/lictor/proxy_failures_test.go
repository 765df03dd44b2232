package main

import (
	"fmt"
	"net"
	"testing"

	"lictor/internal/test/kit/testport"
)

func TestProxyFindsTheOneRunningApplication(t *testing.T) {
	t.Parallel()
	m := newHTTPMesh(t)
	for i := range 5 {
		id := fmt.Sprint("stopped", i)
		m.put("agent/service/register", `{"Name":"api","ID":%q,"Address":"127.0.0.1","Port":%d,
			"Connect":{"SidecarService":{"Port":%d,"Check":{"TTL":"1h","Status":"passing"}}}}`, id, testport.Reserve(t), testport.Reserve(t))
		m.proxy("-sidecar-for", id).logs("proxy is ready")
	}
	m.httpInstance("api", "running")
	_, addr := m.registeredUpstream("api", `"connect_timeout_ms":60000`)
	c := m.keepAlive(net.Dial("tcp", addr))
	c.awaitStatus(200, "/")
	c.reaches("running")
}

func TestProxyLimitsEachTarget(t *testing.T) {
	t.Parallel()
	m := newHTTPMesh(t)
	m.httpInstance("api", "stable")
	m.httpInstance("canary", "canary")
	m.entry("service-router", "api", `"Routes":[{"Match":{"HTTP":{"Header":[{"Name":"canary","Present":true}]}},"Destination":{"Service":"canary"}}]`)
	_, addr := m.registeredUpstream("api", `"limits":{"max_concurrent_requests":1}`)
	c := m.keepAlive(net.Dial("tcp", addr))
	c.awaitStatus(200, "/")
	c.awaitStatus(200, "/", "Canary: 1")
	m.keepAlive(net.Dial("tcp", addr)).start("/stream", "Canary: 1")
	c.expectStatus(503, "/", "Canary: 1")
	c.expectStatus(200, "/")
}
