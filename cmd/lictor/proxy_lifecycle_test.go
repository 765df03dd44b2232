package main

import (
	"fmt"
	"net"
	"testing"

	"lictor/internal/test/testport"
)

func TestUpstreamsWorkWhileInboundConnectionsDrain(t *testing.T) {
	t.Parallel()
	m := newTestMesh(t, "")
	m.entry("service-defaults", "db", `"Protocol":"http"`)
	m.httpInstance("db", "db1")
	m.sidecar("cache", "cache1")
	m.sidecar("spare", "spare1")
	public, db, cache := testport.Addr(t), testport.Addr(t), testport.Addr(t)
	flags := []string{"-service=api", "-listen", public, "-upstream=db:" + db, "-upstream=cache:" + cache, "-register"}
	old := m.proxy(append(flags, fmt.Sprint("-service-addr=:", m.echo("old")), "-drain-timeout=10m")...).logs("proxy is ready")
	_, api := m.upstream("api")
	inbound := m.connect(api, "old")
	kept := m.keepAlive(net.Dial("tcp", db))
	kept.awaitStatus(200, "/")

	old.stop()
	old.logs("draining connections")
	m.entry("service-resolver", "cache", `"Redirect":{"Service":"spare"}`)
	m.routesTo(cache, "spare1")
	for range 2 { // the first response must not close the connection
		kept.awaitStatus(200, "/")
	}

	// The replacement serves inbound traffic at once, and opens the upstream ports when they are free.
	next := m.proxy(append(flags, fmt.Sprint("-service-addr=:", m.echo("new")), "-register-id=new", "-drain-timeout=2m")...)
	next.logs("waiting for a previous proxy to drain")
	m.routesTo(api, "new")
	m.expectOpen(inbound)
	inbound.Close()
	<-old.done
	next.logs("proxy is ready")
	m.routesTo(cache, "spare1")
}
