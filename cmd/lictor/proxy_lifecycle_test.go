package main

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"lictor/internal/apiclient"
	"lictor/internal/test/kit/testport"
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

const meshACLs = `acl { enabled = true default_policy = "deny" tokens { initial_management = "root" agent = "root" } }`

type meshToken struct{ AccessorID, SecretID string }

func (m *testMesh) serviceToken(service string) (token meshToken) {
	body := strings.NewReader(fmt.Sprintf(`{"ServiceIdentities":[{"ServiceName":"%s"},{"ServiceName":"%[1]s-proxy"}]}`, service))
	m.must(m.api.Call(m.t.Context(), apiclient.Request{Method: http.MethodPut, Path: "/v1/acl/token", Body: body}, &token))
	return token
}

func TestProxyFollowsItsTokenFile(t *testing.T) {
	t.Parallel()
	m := newTestMesh(t, meshACLs)
	dir, token := t.TempDir(), m.serviceToken("db")
	file := filepath.Join(dir, "token")
	write := func(path, text string) { m.must(os.WriteFile(path, []byte(text), 0o600)) }
	write(file, token.SecretID)
	db := m.proxy("-service=db", "-listen", testport.Addr(t), fmt.Sprint("-service-addr=:", m.echo("db")), "-register", "-token-file", file)
	_, addr := m.upstream("db", "-token=root")
	expectIntentionsApply := func() {
		m.entry("service-intentions", "db", `"Sources":[{"Name":"web","Action":"allow"}]`)
		conn := m.connect(addr, "db")
		m.entry("service-intentions", "db", `"Sources":[{"Name":"web","Action":"deny"}]`)
		m.expectClosed(conn)
	}
	expectIntentionsApply()

	for _, bad := range [][2]string{{"", "the file is empty"}, {token.SecretID[:9], "ACL not found"}, {m.serviceToken("web").SecretID, "Permission denied"}} {
		write(file, bad[0])
		db.logs(bad[1])
	}
	m.must(os.Remove(file))
	db.logs("open " + file)
	expectIntentionsApply()

	for _, replace := range []func(secret string){
		func(secret string) { write(file, secret+"\n") },
		func(secret string) {
			write(file+".new", secret)
			m.must(os.Rename(file+".new", file))
		},
		func(secret string) {
			write(file+".target", secret)
			m.must(os.Symlink(file+".target", file+".new"))
			m.must(os.Rename(file+".new", file))
		},
	} {
		old := token
		token = m.serviceToken("db")
		replace(token.SecretID)
		m.call(http.MethodDelete, "acl/token/"+old.AccessorID, "")
		expectIntentionsApply()
	}

	// The agent can still update the proxy's check in the catalog.
	eventually(t, "the catalog has the check's new status", func() bool {
		m.put("agent/check/warn/db-proxy-ttl", "")
		var checks []struct{ Status string }
		m.must(m.api.Get(t.Context(), "/v1/health/checks/db-proxy", nil, &checks))
		return len(checks) == 1 && checks[0].Status == "warning"
	})
}

func TestProxiesStartWithoutALeader(t *testing.T) {
	t.Parallel()
	server := newTestMesh(t, meshACLs)
	join := fmt.Sprintf(`%s retry_join = [%q] `, meshACLs, server.lan)
	server.put("operator/autopilot/configuration", `{"ServerStabilizationTime":"1ms","LastContactThreshold":"10s","MaxTrailingLogs":250}`)
	agent := &testMesh{realAgent: newRealAgent(t, join+`node_name = "client"`)}
	var err error
	agent.api, err = apiclient.New(apiclient.Config{Address: agent.HTTPAddrs()[0].String(), Token: "root"})
	server.must(err)
	eventually(t, "the client has joined", func() bool { return agent.api.Get(t.Context(), "/v1/agent/connect/ca/leaf/web", nil, nil) == nil })

	var restarts []func()
	for name, m := range map[string]*testMesh{"on-server": server, "on-client": agent} {
		server.entry("service-intentions", name, `"Sources":[{"Name":"web","Action":"allow"}]`)
		own, caller := "-token="+server.serviceToken(name).SecretID, "-token="+server.serviceToken("web").SecretID
		sidecar, _ := m.sidecar(name, name, own)
		web, addr := m.upstream(name, caller)
		m.connect(addr, name)
		restarts = append(restarts, func() {
			sidecar.stop()
			web.stop()
			<-sidecar.done
			metrics := testport.Addr(t)
			m.proxy(own, "-sidecar-for", name, "-metrics-addr", metrics).logs("proxy is ready").logs("using stale data")
			_, addr := m.upstream(name, caller)
			m.connect(addr, name)
			res, err := http.Get("http://" + metrics + "/metrics")
			m.must(err)
			defer res.Body.Close()
			const series = `consul_mesh_proxy_outdated{data="rules"} `
			if text, _ := io.ReadAll(res.Body); !strings.Contains(string(text), series) || strings.Contains(string(text), series+"0\n") {
				t.Errorf("%s: the metrics do not show outdated rules:\n%s", name, text)
			}
		})
	}

	// One of two voters is no quorum.
	second := newRealAgent(t, join+`node_name = "second" server = true`)
	eventually(t, "both servers vote", func() bool {
		var raft struct{ Servers []struct{ Voter bool } }
		err := agent.api.Get(t.Context(), "/v1/operator/raft/configuration", nil, &raft)
		return err == nil && len(raft.Servers) == 2 && raft.Servers[0].Voter && raft.Servers[1].Voter
	})
	server.must(second.Stop())
	eventually(t, "there is no leader", func() bool {
		var leader string
		return server.api.Get(t.Context(), "/v1/status/leader", nil, &leader) == nil && leader == ""
	})
	for _, restart := range restarts {
		restart()
	}
}
