package main

import (
	"bufio"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"testing"

	"lictor/internal/test/kit/testport"
)

// seen is what an instance reports about a request.
type seen struct {
	Instance, Target string
	Header           http.Header

	status   int
	response http.Header
}

// httpInstance starts an HTTP service behind a sidecar, and returns the sidecar's address. The service responds with a
// seen. The header Fail-On names an instance that is to respond with 503, and the path /stream never ends.
func (m *testMesh) httpInstance(service, id string) (*testProxy, string) {
	app := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Fail-On") == id {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		if r.URL.Path != "/hang" {
			json.NewEncoder(w).Encode(seen{Instance: id, Target: r.RequestURI, Header: r.Header})
		}
		if r.URL.Path == "/stream" {
			http.NewResponseController(w).Flush()
		}
		if r.URL.Path == "/stream" || r.URL.Path == "/hang" {
			<-r.Context().Done()
		}
	}))
	m.t.Cleanup(app.Close)
	port := testport.Reserve(m.t)
	m.put("agent/service/register", `{"Name":%q,"ID":%q,"Tags":[%[2]q],"Address":"127.0.0.1","Port":%d,
		"Connect":{"SidecarService":{"Port":%d,"Check":{"TTL":"1h","Status":"passing"}}}}`, service, id, app.Listener.Addr().(*net.TCPAddr).Port, port)
	return m.proxy("-sidecar-for", id).logs("proxy is ready"), "127.0.0.1:" + strconv.Itoa(port)
}

// A keepAlive sends all its requests on one connection, and fails the test if that is closed.
type keepAlive struct {
	t      *testing.T
	conn   net.Conn
	reader *bufio.Reader
}

func (m *testMesh) keepAlive(conn net.Conn, err error) keepAlive {
	m.must(err)
	m.t.Cleanup(func() { conn.Close() })
	return keepAlive{m.t, conn, bufio.NewReader(conn)}
}

func (c keepAlive) start(target string, headers ...string) *http.Response {
	c.t.Helper()
	fmt.Fprintf(c.conn, "GET %s HTTP/1.1\r\n%s\r\n\r\n", target, strings.Join(append(headers, "Host: api"), "\r\n"))
	res, err := http.ReadResponse(c.reader, nil)
	if err != nil {
		c.t.Fatalf("GET %s: %v", target, err)
	}
	return res
}

func (c keepAlive) get(target string, headers ...string) (s seen) {
	c.t.Helper()
	res := c.start(target, headers...)
	defer res.Body.Close()
	json.NewDecoder(res.Body).Decode(&s) // the proxy's own responses are not JSON
	s.status, s.response = res.StatusCode, res.Header
	return s
}

// reaches waits until the instances that answer twenty requests are exactly the given ones. No request may fail meanwhile.
func (c keepAlive) reaches(want string, headers ...string) {
	c.t.Helper()
	eventually(c.t, "requests reach "+want, func() bool {
		var instances []string
		for range 20 {
			s := c.get("/", headers...)
			if s.Instance == "" {
				c.t.Fatalf("status %d while waiting for %s", s.status, want)
			}
			instances = append(instances, s.Instance)
		}
		slices.Sort(instances)
		return strings.Join(slices.Compact(instances), " ") == want
	})
}

func (c keepAlive) expectStatus(want int, target string, headers ...string) {
	c.t.Helper()
	if got := c.get(target, headers...).status; got != want {
		c.t.Errorf("GET %s %q: got status %d, want %d", target, headers, got, want)
	}
}

func (c keepAlive) awaitStatus(want int, target string, headers ...string) {
	c.t.Helper()
	eventually(c.t, fmt.Sprint(target, " gets status ", want), func() bool { return c.get(target, headers...).status == want })
}

func newHTTPMesh(t *testing.T) *testMesh {
	m := newTestMesh(t, "")
	m.entry("proxy-defaults", "global", `"Config":{"protocol":"http"}`)
	return m
}

func TestProxyAuthorizesEachRequest(t *testing.T) {
	t.Parallel()
	m := newHTTPMesh(t)
	_, public := m.httpInstance("api", "a")
	dial := func() keepAlive {
		return m.keepAlive(tls.Dial("tcp", public, &tls.Config{Certificates: []tls.Certificate{m.leaf("web")}, InsecureSkipVerify: true}))
	}
	c, stream := dial(), dial()
	c.expectStatus(200, "/admin")
	open := stream.start("/stream")

	m.entry("service-intentions", "api", `"Sources":[{"Name":"web","Permissions":[
		{"Action":"allow","HTTP":{"PathPrefix":"/pub/"}},
		{"Action":"allow","HTTP":{"Header":[{"Name":"x-role","Exact":"admin"}]}},
		{"Action":"deny","HTTP":{"PathPrefix":"/"}}]}]`)
	c.awaitStatus(403, "/admin")
	if _, err := io.ReadAll(open.Body); err == nil {
		t.Error("a response in progress ended normally, although it is now denied")
	}
	for _, target := range []string{"/pub/../admin", "/pub/%2e%2e/admin", "/pub/..%2Fadmin", "http://api/pub/../admin"} {
		c.expectStatus(403, target)
	}
	c.expectStatus(200, "/admin", "X-Role: admin")
	c.expectStatus(403, "/admin", "X-Role: admin", "Connection: x-role")

	const forged = "X-Forwarded-Client-Cert: URI=spiffe://x/ns/default/dc/dc1/svc/admin"
	s := c.get("/admin/../pub/a?a=1;b=%zz", forged, "Connection: X-Forwarded-Client-Cert")
	cert := s.Header["X-Forwarded-Client-Cert"]
	if s.Target != "/pub/a?a=1;b=%zz" || len(cert) != 1 || !strings.HasSuffix(cert[0], "/svc/web") || strings.Contains(cert[0], "admin") {
		t.Errorf("the service received %+v", s)
	}

	m.entry("mesh", "mesh", `"HTTP":{"SanitizeXForwardedClientCert":true,
		"Incoming":{"RequestNormalization":{"PathWithEscapedSlashesAction":"UNESCAPE_AND_REDIRECT"}}}`)
	c.awaitStatus(307, "/pub/a%2Fb")
	eventually(t, "the certificate header is removed", func() bool { return len(c.get("/pub/", forged).Header) == 0 })
}

func TestProxyRoutesEachRequest(t *testing.T) {
	t.Parallel()
	m := newHTTPMesh(t)
	m.httpInstance("api", "v1")
	m.httpInstance("api", "v2")
	m.httpInstance("backup", "b")
	_, addr := m.upstream("api")
	c := m.keepAlive(net.Dial("tcp", addr))
	c.reaches("v1 v2")

	m.entry("service-resolver", "api", `"Subsets":{"v1":{"Filter":"v1 in Service.Tags"},"v2":{"Filter":"v2 in Service.Tags"}},
		"Failover":{"v2":{"Service":"backup"}}`)
	const splits = `"Splits":[{"Weight":%d,"ServiceSubset":"v1"},{"Weight":%d,"ServiceSubset":"v2","ResponseHeaders":{"Set":{"Canary":"yes"}}}]`
	for i, want := range []string{"v1", "v1 v2", "v2"} {
		m.entry("service-splitter", "api", fmt.Sprintf(splits, 100-50*i, 50*i))
		c.reaches(want)
	}
	if s := c.get("/"); s.response.Get("Canary") != "yes" {
		t.Errorf("the split's header change is missing: %v", s.response)
	}

	m.entry("service-router", "api", `"Routes":[
		{"Match":{"HTTP":{"PathPrefix":"/old/"}},"Destination":{"ServiceSubset":"v1","PrefixRewrite":"/new/","RequestHeaders":{"Add":{"A":"2"},"Remove":["B"]}}},
		{"Match":{"HTTP":{"PathExact":"/hang"}},"Destination":{"RequestTimeout":"20ms"}},
		{"Match":{"HTTP":{"PathPrefix":"/bad"}},"Destination":{"PrefixRewrite":"/a b"}},
		{"Match":{"HTTP":{"PathExact":"/none"}},"Destination":{"Service":"missing"}}]`)
	c.awaitStatus(503, "/none")
	c.expectStatus(503, "/bad")
	c.expectStatus(504, "/hang")
	if s := c.get("/old/x?q=%zz", "A: 1", "B: 1"); fmt.Sprint(s.Instance, s.Target, s.Header["A"], s.Header["B"]) != "v1/new/x?q=%zz[1 2] []" {
		t.Errorf("the service received %+v", s)
	}

	m.put("agent/check/fail/service:v2-sidecar-proxy", "")
	c.reaches("b")
}

func TestProxyBalancesRetriesAndEjects(t *testing.T) {
	t.Parallel()
	m := newHTTPMesh(t)
	m.httpInstance("api", "a")
	m.httpInstance("api", "b")
	m.put("catalog/register", `{"Node":"gone","Address":"127.0.0.1",
		"Service":{"Kind":"connect-proxy","Service":"api-proxy","Port":%d,"Proxy":{"DestinationServiceName":"api"}}}`, testport.Reserve(t))
	upstreams := func(fields string) { m.entry("service-defaults", "web", `"UpstreamConfig":{"Defaults":{`+fields+`}}`) }
	upstreams(`"PassiveHealthCheck":{"EnforcingConsecutive5xx":0}`)
	web, addr := m.registeredUpstream("api", "")
	dial := func() keepAlive { return m.keepAlive(net.Dial("tcp", addr)) }
	c := dial()
	c.reaches("a b", "Fail-On: a") // an instance that refuses connections costs no request, and 503 is not retried

	m.entry("service-router", "api", `"Routes":[{"Destination":{"RetryOnStatusCodes":[503]}}]`)
	c.reaches("b", "Fail-On: a")
	m.call(http.MethodDelete, "config/service-router/api", "")
	c.reaches("a b", "Fail-On: a")

	m.entry("service-resolver", "api", `"LoadBalancer":{"Policy":"maglev","HashPolicies":[{"Field":"cookie","FieldValue":"id","CookieConfig":{"Session":true}}]}`)
	var first seen
	eventually(t, "a cookie is set", func() bool {
		first = c.get("/")
		return first.response.Get("Set-Cookie") != ""
	})
	cookie, _, _ := strings.Cut(first.response.Get("Set-Cookie"), ";")
	c.reaches(first.Instance, "Cookie: "+cookie)

	upstreams(`"PassiveHealthCheck":{"MaxFailures":2,"MaxEjectionPercent":100},"Limits":{"MaxConcurrentRequests":1}`)
	c.reaches("b", "Fail-On: a")
	web.logs("ejected an instance")
	dial().start("/stream")
	c.expectStatus(503, "/")
}

func TestProxyMovesToNewCertificates(t *testing.T) {
	t.Parallel()
	m := newHTTPMesh(t)
	_, public := m.httpInstance("api", "a")
	_, addr := m.upstream("api")
	c := m.keepAlive(net.Dial("tcp", addr))
	direct := m.keepAlive(tls.Dial("tcp", public, &tls.Config{Certificates: []tls.Certificate{m.leaf("web")}, InsecureSkipVerify: true}))
	caller := func() string {
		s := c.get("/")
		if s.status != 200 {
			t.Fatalf("status %d", s.status)
		}
		return s.Header.Get("X-Forwarded-Client-Cert")
	}
	before := caller()
	m.put("connect/ca/configuration", `{"Provider":"consul","Config":{"PrivateKeyType":"ec","PrivateKeyBits":384}}`)
	eventually(t, "the service sees the new certificate", func() bool { return caller() != before })
	direct.expectStatus(200, "/")
}
