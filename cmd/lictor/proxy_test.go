package main

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"io"
	mathrand "math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"lictor/internal/apiclient"
	"lictor/internal/test/kit/testport"
)

func TestProxyStreamsHalfClosesAndDrains(t *testing.T) {
	t.Parallel()
	m := newTestMesh(t, "")
	db := m.proxy("-service=db", "-listen", testport.Addr(t), fmt.Sprint("-service-addr=:", m.echo("db")), "-register", "-register-id=a", "-drain-timeout=1m")
	web, addr := m.upstream("db")
	conn := m.connect(addr, "db")
	registration := func() error { return m.api.Get(t.Context(), "/v1/agent/service/db-proxy-a", nil, nil) }
	m.must(registration())

	impatient, other := m.upstream("db")
	cut := m.connect(other, "db")
	impatient.stop()
	m.expectClosed(cut)

	db.stop()
	eventually(t, "the proxy deregisters", func() bool { return apiclient.NotFound(registration()) })
	web.refuses(addr, "no healthy instances")
	source := mathrand.NewChaCha8([32]byte{})
	data, random := make([]byte, 8<<20), mathrand.New(source)
	source.Read(data)
	go func() {
		for rest := bytes.NewBuffer(data); rest.Len() > 0; {
			conn.Write(rest.Next(1 + random.IntN(1<<random.IntN(20))))
		}
		conn.(*net.TCPConn).CloseWrite()
	}()
	if got, err := io.ReadAll(conn); err != nil || string(got) != string(data)+"bye" {
		t.Fatalf("echo differs: %d bytes, %v", len(got), err)
	}
	<-db.done
}

func TestProxyEnforcesIntentions(t *testing.T) {
	t.Parallel()
	m := newTestMesh(t, `acl { enabled = true default_policy = "deny" tokens { initial_management = "root" agent = "root" } }`)
	token := func(service string) string {
		var created struct{ SecretID string }
		body := strings.NewReader(`{"ServiceIdentities":[{"ServiceName":"` + service + `"}]}`)
		m.must(m.api.Call(t.Context(), apiclient.Request{Method: http.MethodPut, Path: "/v1/acl/token", Body: body}, &created))
		return "-token=" + created.SecretID
	}
	m.entry("service-defaults", "db", `"Protocol":"http"`)
	m.entry("jwt-provider", "idp", `"JSONWebKeySet":{"Local":{"JWKS":"e30="}}`)
	db, _ := m.sidecar("db", "db1", token("db"))
	_, addr := m.registeredUpstream("db", `"protocol":"tcp"`, token("web"))
	db.refuses(addr, "denied by the default intention policy")

	const allow = `"Sources":[{"Name":"*","Action":"deny"},{"Name":"web","Action":"allow"}]`
	for _, c := range []struct{ kind, fields, reason string }{
		{"service-intentions", `"Sources":[{"Name":"*","Action":"allow"},{"Name":"web","Action":"deny"}]`, "denied by intention web => db"},
		{"service-intentions", `"Sources":[{"Name":"*","Action":"deny"},{"Name":"web","Peer":"p","Action":"allow"}]`, "denied by intention * => db"},
		{"service-intentions", `"Sources":[{"Name":"web","Permissions":[{"Action":"allow","HTTP":{"PathPrefix":"/"}}]}]`, "cannot enforce the L7 intention"},
		{"service-intentions", allow + `,"JWT":{"Providers":[{"Name":"idp"}]}`, "cannot enforce the JWT requirement"},
		{"service-defaults", `"EnvoyExtensions":[{"Name":"builtin/lua","Arguments":{"ProxyType":"connect-proxy","Listener":"inbound","Script":"x"}}]`, "cannot enforce the extension builtin/lua"},
	} {
		m.entry("service-intentions", "db", allow)
		conn := m.connect(addr, "db1")
		m.entry(c.kind, "db", c.fields)
		m.expectClosed(conn)
		db.refuses(addr, c.reason)
	}
	m.proxy(token("db"), "-service=db", "-listen", testport.Addr(t), "-service-addr", addr).logs("denying all inbound connections")
}

func TestProxyFailsClosedAndSurvivesAgentOutage(t *testing.T) {
	t.Parallel()
	m := newTestMesh(t, "")
	var broken atomic.Value // path prefix
	broken.Store("/v1/connect/intentions")
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: m.HTTPAddrs()[0].String()})
	forward.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) }
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, broken.Load().(string)) {
			http.Error(w, "outage of "+r.URL.Path, http.StatusInternalServerError)
			return
		}
		forward.ServeHTTP(w, r)
	}))
	t.Cleanup(front.Close)
	public := testport.Addr(t)
	db := m.proxy("-http-addr", front.URL, "-service=db", "-register", "-listen", public, fmt.Sprint("-service-addr=:", m.echo("db")))
	web, addr := m.upstream("db", "-http-addr", front.URL)
	db.logs("outage of /v1/connect/intentions")
	if conn, err := net.Dial("tcp", public); err == nil {
		conn.Close()
		t.Fatal("the proxy listens without intentions")
	}
	broken.Store("none")
	conn := m.connect(addr, "db")

	broken.Store("/")
	front.CloseClientConnections()
	db.logs("outage of /v1/agent/connect/ca/leaf")
	web.logs("outage of /v1/health/connect")
	m.entry("service-intentions", "*", `"Sources":[{"Name":"*","Action":"deny"}]`)
	m.expectOpen(conn)
	m.routesTo(addr, "db")
	broken.Store("none")
	m.expectClosed(conn)
}

// selfSignedMeshCert returns a CA certificate with a SPIFFE ID.
func selfSignedMeshCert(m *testMesh, id *url.URL) tls.Certificate {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	m.must(err)
	template := &x509.Certificate{Subject: pkix.Name{CommonName: "test"}, URIs: []*url.URL{id}, IsCA: true, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageDigitalSignature, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(5, 0, 0)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	m.must(err)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}
}

func TestProxyVerifiesAndRotatesCertificates(t *testing.T) {
	t.Parallel()
	m := newTestMesh(t, "")
	_, port := m.sidecar("db", "db1")
	// accepted returns the proxy's certificate if it admits the client.
	accepted := func(version uint16, certs ...tls.Certificate) *x509.Certificate {
		conn, err := tls.Dial("tcp", fmt.Sprint("127.0.0.1:", port), &tls.Config{InsecureSkipVerify: true, Certificates: certs, MaxVersion: version})
		if err != nil {
			return nil
		}
		defer conn.Close()
		if _, err := conn.Read(make([]byte, 1)); err != nil {
			return nil
		}
		return conn.ConnectionState().PeerCertificates[0]
	}
	old := m.leaf("web")
	if accepted(tls.VersionTLS13) != nil || accepted(tls.VersionTLS13, selfSignedMeshCert(m, old.Leaf.URIs[0])) != nil {
		t.Fatal("accepted a client without a certificate from the CA")
	}
	if accepted(tls.VersionTLS12, old) == nil {
		t.Fatal("refused a valid TLS 1.2 client")
	}
	m.put("config", `{"Kind":"mesh","TLS":{"Incoming":{"TLSMinVersion":"TLSv1_3"}}}`)
	eventually(t, "TLS 1.2 is refused", func() bool { return accepted(tls.VersionTLS12, old) == nil })

	const native = `{"Name":"bank","Port":%d,"Connect":{"Native":true}}`
	m.put("agent/service/register", native, port)
	web, bank := m.upstream("bank")
	web.refuses(bank, "expected service bank in dc1")
	forged := &tls.Config{Certificates: []tls.Certificate{selfSignedMeshCert(m, m.leaf("bank").Leaf.URIs[0])}}
	m.put("agent/service/register", native, m.serve(func(c net.Conn) { fmt.Fprintln(tls.Server(c, forged), "forged") }))
	web.refuses(bank, "unknown authority")

	_, addr := m.upstream("db")
	conn := m.connect(addr, "db1")
	root := selfSignedMeshCert(m, &url.URL{Scheme: "spiffe", Host: old.Leaf.URIs[0].Host})
	key, err := x509.MarshalECPrivateKey(root.PrivateKey.(*ecdsa.PrivateKey))
	m.must(err)
	m.put("connect/ca/configuration", `{"Provider":"consul","Config":{"PrivateKey":%q,"RootCert":%q}}`,
		pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: key}), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate[0]}))
	eventually(t, "the proxy presents a certificate from the new root", func() bool {
		cert := accepted(tls.VersionTLS13, old)
		if cert == nil || meshBanner(addr) != "db1" {
			t.Fatal("a connection failed during the rotation")
		}
		return !bytes.Equal(cert.AuthorityKeyId, old.Leaf.AuthorityKeyId)
	})
	m.expectOpen(conn)
}

func TestProxyFollowsDiscoveryChain(t *testing.T) {
	t.Parallel()
	m := newTestMesh(t, "")
	m.sidecar("db", "v1")
	v2, _ := m.sidecar("db", "v2")
	m.sidecar("backup", "backup")
	m.entry("proxy-defaults", "global", `"Config":{"protocol":"http"}`)
	m.entry("service-resolver", "db", `"DefaultSubset":"v1","Failover":{"*":{"Service":"backup"}},
		"Subsets":{"v1":{"Filter":"v1 in Service.Tags","OnlyPassing":true},"v2":{"Filter":"v2 in Service.Tags"}}`)
	m.entry("service-resolver", "alias", `"Redirect":{"Service":"db"}`)
	_, addr := m.registeredUpstream("alias", `"protocol":"tcp"`)
	m.routesTo(addr, "v1")
	m.put("agent/check/warn/service:v1-sidecar-proxy", "")
	m.routesTo(addr, "backup")
	m.put("agent/check/pass/service:v1-sidecar-proxy", "")
	m.routesTo(addr, "v1")
	m.entry("service-splitter", "alias", `"Splits":[{"Weight":0},{"Weight":100,"Service":"db","ServiceSubset":"v2"}]`)
	m.routesTo(addr, "v2")

	m.call(http.MethodPost, "query", `{"Name":"latest","Service":{"Service":"db","Tags":["v2"]}}`)
	_, query := m.upstream("latest.query")
	m.routesTo(query, "v2")

	v2.stop() // its check still passes
	m.routesTo(addr, "backup")
}

func TestProxyReachesOtherDatacenters(t *testing.T) {
	t.Parallel()
	m := newTestMesh(t, `primary_datacenter = "dc1"`)
	remote := newTestMesh(t, fmt.Sprintf(`datacenter = "dc2" primary_datacenter = "dc1" retry_join_wan = [%q] retry_interval_wan = "100ms"`, m.wan))
	domain := m.leaf("web").Leaf.URIs[0].Host
	eventually(t, "dc2 joins the trust domain", func() bool { return remote.leaf("db").Leaf.URIs[0].Host == domain })
	remote.sidecar("db", "remote")
	public, port := testport.Reserve(t), testport.Reserve(t)
	register := func(mode string) {
		m.put("agent/service/register", `{"Name":"p","Kind":"connect-proxy","Address":"127.0.0.1","Port":%d,"Proxy":{"DestinationServiceName":"web",
			"Upstreams":[{"DestinationName":"db","Datacenter":"dc2","LocalBindPort":%d,"MeshGateway":{"Mode":%q}}]}}`, public, port, mode)
	}
	register("none")
	web, addr := m.proxy("-proxy-id=p"), fmt.Sprint("127.0.0.1:", port)
	m.connect(addr, "remote")

	// gateway stands in for a mesh gateway and the service behind it, and reports the SNI.
	gateway := func(name string, cert tls.Certificate) int {
		return m.serve(func(raw net.Conn) {
			conn := tls.Server(raw, &tls.Config{Certificates: []tls.Certificate{cert}})
			conn.Handshake()
			fmt.Fprintln(conn, name, conn.ConnectionState().ServerName)
		})
	}
	const definition = `{"Name":"gw","Kind":"mesh-gateway","Port":%d,"TaggedAddresses":{"wan":{"Address":"127.0.0.1","Port":%d}}}`
	lan, wan := gateway("lan", remote.leaf("db")), gateway("wan", remote.leaf("db"))
	register("local")
	web.refuses(addr, "no healthy mesh gateway in dc1")
	m.put("agent/service/register", definition, lan, wan)
	m.connect(addr, "lan db.default.dc2.internal."+domain)
	m.put("agent/service/register", definition, gateway("wrong datacenter", m.leaf("db")), port)
	web.refuses(addr, "expected service db in dc2")
	remote.put("agent/service/register", definition, lan, wan)
	register("remote")
	m.connect(addr, "wan db.default.dc2.internal."+domain)
}

func TestProxyReconfiguresListeners(t *testing.T) {
	t.Parallel()
	m := newTestMesh(t, "")
	db, _ := m.sidecar("db", "db1")
	public, port := testport.Reserve(t), testport.Reserve(t)
	register := func(upstream string) {
		m.put("agent/service/register", `{"Name":"p","Kind":"connect-proxy","Address":"127.0.0.1","Port":%d,
			"Proxy":{"DestinationServiceName":"web","Upstreams":[{"DestinationName":"db",%s}]}}`, public, upstream)
	}
	web, addr := m.proxy("-proxy-id=p").logs("not found"), fmt.Sprint("127.0.0.1:", port)
	register(fmt.Sprintf(`"LocalBindPort":%d,"Config":{"limits":{"max_connections":"1"}}`, port))
	conn := m.connect(addr, "db1")
	web.refuses(addr, "max_connections (1) reached")
	if code, _, stderr := m.lictor("connect", "proxy", "-proxy-id=p"); code != 1 || !strings.Contains(stderr, "upstream db: listen tcp") {
		t.Errorf("second proxy on the same ports: %d %s", code, stderr)
	}

	socket := filepath.Join(t.TempDir(), "a.sock")
	register(fmt.Sprintf(`"LocalBindSocketPath":%q,"LocalBindSocketMode":"0600"`, socket))
	m.connect(socket, "db1")
	if info, err := os.Stat(socket); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("socket = %v, %v", info, err)
	}
	web.refuses(addr, "closed listener")
	m.entry("service-defaults", "db", `"MaxInboundConnections":2`)
	db.refuses(socket, "max_inbound_connections (2) reached")
	m.expectOpen(conn)
}

func TestProxyRejectsBadFlags(t *testing.T) {
	for flags, want := range map[string]string{
		"":                              "is required",
		"-proxy-id=p -service=a":        "cannot be combined",
		"-service=a":                    "requires -listen or -upstream",
		"-service=a -listen=:1":         "must be given together",
		"-service=a -register":          "-register requires",
		"-service=a -upstream=db":       "expected name:port",
		"-service=a -upstream=db:70000": "not a port",
		"-service=a -upstream=b:81 -upstream=c:81": "same address",
	} {
		if code, _, stderr := invoke(strings.Fields("connect proxy " + flags)...); code != 1 || !strings.Contains(stderr, want) {
			t.Errorf("%q: exit %d, %q; want %q", flags, code, stderr, want)
		}
	}
}

func TestProxyDeniesExtensionInRegistration(t *testing.T) {
	t.Parallel()
	m := newTestMesh(t, "")
	db, port := m.sidecar("db", "db1")
	_, addr := m.upstream("db")
	conn := m.connect(addr, "db1")
	m.put("agent/service/register", `{"Name":"db","ID":"db1","Address":"127.0.0.1","Port":%d,
		"Connect":{"SidecarService":{"Port":%d,"Check":{"TTL":"1h","Status":"passing"},"Proxy":{"EnvoyExtensions":[
			{"Name":"builtin/lua","Arguments":{"ProxyType":"connect-proxy","Listener":"inbound","Script":"x"}}]}}}}`, m.echo("db1"), port)
	m.expectClosed(conn)
	db.refuses(addr, "cannot enforce the extension builtin/lua")
}
