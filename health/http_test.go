package health

import (
	"compress/gzip"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"lictor/catalog"
	"lictor/internal/test/kit/testport"
)

// check builds the prober for a definition and runs it once.
func check(t *testing.T, conf Config, d catalog.CheckDefinition) result {
	t.Helper()
	s := New(conf)
	defer s.Stop()
	return checkIn(t, s.environment, d)
}

func checkIn(t *testing.T, env environment, d catalog.CheckDefinition) result {
	t.Helper()
	typ, _ := typeOf(&d)
	p, err := typ.build(env, &d)
	if err != nil {
		t.Fatal(err)
	}
	return p.probe(t.Context())
}

func expect(t *testing.T, got result, status, output string) {
	t.Helper()
	if got.status != status || got.output != output {
		t.Errorf("got %s %q, want %s %q", got.status, got.output, status, output)
	}
}

// contains is like expect, but matches a substring of the output.
func contains(t *testing.T, got result, status, output string) {
	t.Helper()
	if got.status != status || !strings.Contains(got.output, output) {
		t.Errorf("got %s %q, want %s and %q in it", got.status, got.output, status, output)
	}
}

// closedAddr returns an address that nothing listens on.
func closedAddr(t *testing.T) string { return testport.Addr(t) }

func website(t *testing.T) *httptest.Server {
	mux := http.NewServeMux()
	mux.HandleFunc("/status/{code}", func(w http.ResponseWriter, q *http.Request) {
		var code int
		fmt.Sscan(q.PathValue("code"), &code)
		w.WriteHeader(code)
		fmt.Fprintf(w, "status %d", code)
	})
	mux.HandleFunc("/redirect", func(w http.ResponseWriter, q *http.Request) {
		http.Redirect(w, q, "/status/200", http.StatusFound)
	})
	mux.HandleFunc("/loop", func(w http.ResponseWriter, q *http.Request) { http.Redirect(w, q, "/loop", http.StatusFound) })
	mux.HandleFunc("/echo", func(w http.ResponseWriter, q *http.Request) {
		b, _ := io.ReadAll(q.Body)
		fmt.Fprintf(w, "%s %s host=%s x=%s agent=%s accept=%s body=%s",
			q.Method, q.URL, q.Host, q.Header.Values("X-Probe"), q.UserAgent(), q.Header.Get("Accept"), b)
	})
	mux.HandleFunc("/endless", func(w http.ResponseWriter, q *http.Request) {
		for {
			if _, err := io.WriteString(w, strings.Repeat("endless", 1000)); err != nil {
				return
			}
		}
	})
	mux.HandleFunc("/silent", func(w http.ResponseWriter, q *http.Request) { <-q.Context().Done() })
	s := httptest.NewServer(mux)
	t.Cleanup(s.Close)
	return s
}

func TestHTTP(t *testing.T) {
	base := website(t).URL
	bracketed := strings.Replace(base, "127.0.0.1", "[127.0.0.1]", 1) + "/status/200"
	tests := []struct {
		name           string
		def            catalog.CheckDefinition
		status, output string
	}{
		{"ok", catalog.CheckDefinition{HTTP: base + "/status/200"}, "passing", "HTTP GET " + base + "/status/200: 200 OK Output: status 200"},
		{"other 2xx", catalog.CheckDefinition{HTTP: base + "/status/299"}, "passing", "HTTP GET " + base + "/status/299: 299 status code 299 Output: status 299"},
		{"429", catalog.CheckDefinition{HTTP: base + "/status/429"}, "warning", "HTTP GET " + base + "/status/429: 429 Too Many Requests Output: status 429"},
		{"500", catalog.CheckDefinition{HTTP: base + "/status/500"}, "critical", "HTTP GET " + base + "/status/500: 500 Internal Server Error Output: status 500"},
		{"404", catalog.CheckDefinition{HTTP: base + "/status/404"}, "critical", "HTTP GET " + base + "/status/404: 404 Not Found Output: status 404"},
		{"request", catalog.CheckDefinition{HTTP: base + "/echo?x=1", Method: "POST", Body: "hello", Header: map[string][]string{"X-Probe": {"a", "b"}, "host": {"example.org"}}},
			"passing", "HTTP POST " + base + "/echo?x=1: 200 OK Output: POST /echo?x=1 host=example.org x=[a b] agent=Consul Health Check accept=text/plain, text/*, */* body=hello"},
		{"own headers", catalog.CheckDefinition{HTTP: base + "/echo", Header: map[string][]string{"accept": {"image/png"}, "User-Agent": {"me"}}},
			"passing", "HTTP GET " + base + "/echo: 200 OK Output: GET /echo host=" + strings.TrimPrefix(base, "http://") + " x=[] agent=me accept=image/png body="},
		{"redirect", catalog.CheckDefinition{HTTP: base + "/redirect"}, "passing", "HTTP GET " + base + "/redirect: 200 OK Output: status 200"},
		{"IPv4 address in brackets", catalog.CheckDefinition{HTTP: bracketed}, "passing", "HTTP GET " + bracketed + ": 200 OK Output: status 200"},
		{"no redirect", catalog.CheckDefinition{HTTP: base + "/redirect", DisableRedirects: true}, "critical",
			"HTTP GET " + base + "/redirect: 302 Found Output: <a href=\"/status/200\">Found</a>.\n\n"},
		{"output size", catalog.CheckDefinition{HTTP: base + "/status/200", OutputMaxSize: 6}, "passing", "HTTP GET " + base + "/status/200: 200 OK Output: us 200"},
		{"loop", catalog.CheckDefinition{HTTP: base + "/loop"}, "critical", `Get "/loop": stopped after 10 redirects`},
		{"bad method", catalog.CheckDefinition{HTTP: base, Method: "BAD METHOD"}, "critical", `net/http: invalid method "BAD METHOD"`},
		{"bad URL", catalog.CheckDefinition{HTTP: "no-url"}, "critical", `Get "no-url": unsupported protocol scheme ""`},
		{"file", catalog.CheckDefinition{HTTP: "file:///etc/passwd"}, "critical", `Get "file:///etc/passwd": unsupported protocol scheme "file"`},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			expect(t, check(t, Config{}, tt.def), tt.status, tt.output)
		})
	}
}

// Like Consul, accept the unbracketed IPv6 addresses that some registration tools produce.
func TestHTTPBareIPv6(t *testing.T) {
	l, err := net.Listen("tcp", "[::1]:0")
	if err != nil {
		t.Skip(err)
	}
	s := httptest.NewUnstartedServer(http.NotFoundHandler())
	s.Listener.Close()
	s.Listener = l
	s.Start()
	defer s.Close()
	bare := strings.NewReplacer("[", "", "]", "").Replace(s.URL)
	expect(t, check(t, Config{}, catalog.CheckDefinition{HTTP: bare + "/health"}), "critical",
		"HTTP GET "+bare+"/health: 404 Not Found Output: 404 page not found\n")
}

func TestOutputSize(t *testing.T) {
	endless := website(t).URL + "/endless"
	for _, tt := range []struct{ agent, check, want int }{{0, 0, 4096}, {10, 0, 10}, {10, 5, 5}, {10, 100, 10}, {8192, 0, 8192}} {
		d := catalog.CheckDefinition{HTTP: endless, OutputMaxSize: tt.check}
		_, output, _ := strings.Cut(check(t, Config{OutputMaxSize: tt.agent}, d).output, " Output: ")
		if len(output) != tt.want {
			t.Errorf("agent's limit %d, check's limit %d: %d bytes of output, want %d", tt.agent, tt.check, len(output), tt.want)
		}
	}
}

func TestHTTPRedirectToAnotherHost(t *testing.T) {
	var requests []string
	inner := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		requests = append(requests, "authorization="+q.Header.Get("Authorization"))
	}))
	defer inner.Close()
	outer := httptest.NewServer(http.RedirectHandler(strings.Replace(inner.URL, "127.0.0.1", "localhost", 1), http.StatusFound))
	defer outer.Close()
	d := catalog.CheckDefinition{HTTP: outer.URL, DisableRedirects: true, Header: map[string][]string{"Authorization": {"secret"}}}
	contains(t, check(t, Config{}, d), "critical", ": 302 Found Output: ")
	if len(requests) != 0 {
		t.Error("the redirect was followed")
	}
	d.DisableRedirects = false
	contains(t, check(t, Config{}, d), "passing", ": 200 OK Output: ")
	if len(requests) != 1 || requests[0] != "authorization=" {
		t.Errorf("the redirect target received %q", requests)
	}
}

func TestHTTPRefused(t *testing.T) {
	addr := closedAddr(t)
	expect(t, check(t, Config{}, catalog.CheckDefinition{HTTP: "http://" + addr + "/"}), "critical",
		`Get "http://`+addr+`/": dial tcp `+addr+`: connect: connection refused`)
}

func TestHTTPTimeout(t *testing.T) {
	base := website(t).URL
	d := catalog.CheckDefinition{HTTP: base + "/silent", Timeout: catalog.Duration(20 * time.Millisecond)}
	contains(t, check(t, Config{}, d), "critical", "Client.Timeout exceeded while awaiting headers")
}

func TestHTTPEndsWithItsContext(t *testing.T) {
	p, _ := newHTTP(newEnvironment(Config{}), &catalog.CheckDefinition{HTTP: website(t).URL + "/silent"})
	ctx, cancel := context.WithCancel(t.Context())
	time.AfterFunc(10*time.Millisecond, cancel)
	contains(t, p.probe(ctx), "critical", "context canceled")
}

// tlsServer starts a TLS server for example.com and returns a client configuration that trusts it.
func tlsServer(t *testing.T, h http.Handler) (s *httptest.Server, agent *tls.Config) {
	s = httptest.NewUnstartedServer(h)
	s.EnableHTTP2 = true
	s.Config.ErrorLog = log.New(io.Discard, "", 0)
	s.StartTLS()
	t.Cleanup(s.Close)
	roots := x509.NewCertPool()
	roots.AddCert(s.Certificate())
	return s, &tls.Config{RootCAs: roots}
}

func TestHTTPOverTLS(t *testing.T) {
	s, agent := tlsServer(t, http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) { io.WriteString(w, q.TLS.ServerName) }))
	ok := "HTTP GET " + s.URL + ": 200 OK Output: "
	contains(t, check(t, Config{}, catalog.CheckDefinition{HTTP: s.URL}), "critical", "certificate")
	expect(t, check(t, Config{}, catalog.CheckDefinition{HTTP: s.URL, TLSSkipVerify: true}), "passing", ok)
	expect(t, check(t, Config{AgentTLS: func() *tls.Config { return agent }}, catalog.CheckDefinition{HTTP: s.URL}), "passing", ok)
	expect(t, check(t, Config{AgentTLS: func() *tls.Config { return agent }}, catalog.CheckDefinition{HTTP: s.URL, TLSServerName: "example.com"}), "passing", ok+"example.com")
	contains(t, check(t, Config{AgentTLS: func() *tls.Config { return agent }}, catalog.CheckDefinition{HTTP: s.URL, TLSServerName: "other.org"}), "critical", "not other.org")
	if agent.ServerName != "" || agent.InsecureSkipVerify {
		t.Error("a check changed the agent's configuration")
	}
}

// HTTP and gRPC checks honor the proxy environment variables and still apply their TLS options.
func TestThroughAProxy(t *testing.T) {
	const inner = "LICTOR_TEST_THROUGH_A_PROXY"
	if os.Getenv(inner) != "" {
		expect(t, check(t, Config{}, catalog.CheckDefinition{HTTP: "http://far.test/x"}), "passing", "HTTP GET http://far.test/x: 200 OK Output: http://far.test/x")
		contains(t, check(t, Config{}, catalog.CheckDefinition{HTTP: "https://far.test/x"}), "critical", "certificate")
		contains(t, check(t, Config{}, catalog.CheckDefinition{GRPC: "far.test:443", GRPCUseTLS: true}), "critical", "certificate")
		expect(t, check(t, Config{}, catalog.CheckDefinition{HTTP: "https://far.test/x", TLSSkipVerify: true}), "passing", "HTTP GET https://far.test/x: 200 OK Output: /x")
		return
	}
	echo := func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.URL) }
	origin := httptest.NewUnstartedServer(http.HandlerFunc(echo))
	origin.EnableHTTP2, origin.Config.ErrorLog = true, log.New(io.Discard, "", 0)
	origin.StartTLS()
	defer origin.Close()
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodConnect {
			echo(w, r)
			return
		}
		client, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		defer client.Close()
		upstream, err := net.Dial("tcp", origin.Listener.Addr().String())
		if err != nil {
			t.Error(err)
			return
		}
		defer upstream.Close()
		io.WriteString(client, "HTTP/1.1 200 OK\r\n\r\n")
		go io.Copy(upstream, client)
		io.Copy(client, upstream)
	}))
	defer proxy.Close()
	child := exec.Command(os.Args[0], "-test.run=^TestThroughAProxy$") // a process reads the proxy variables only once
	child.Env = append(os.Environ(), inner+"=yes", "HTTP_PROXY="+proxy.URL, "HTTPS_PROXY="+proxy.URL, "NO_PROXY=")
	if out, err := child.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestHTTPNegotiatesProtocol(t *testing.T) {
	for _, tt := range []struct {
		alpn []string
		want string
	}{{[]string{"h2"}, "HTTP/2.0"}, {[]string{"http/1.1"}, "HTTP/1.1"}, {[]string{}, "HTTP/1.1"}} {
		s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
			fmt.Fprint(w, q.Proto, " from ", q.RemoteAddr)
		}))
		s.TLS = &tls.Config{NextProtos: tt.alpn}
		s.StartTLS()
		t.Cleanup(s.Close)
		p, _ := newHTTP(newEnvironment(Config{OutputMaxSize: 100}), &catalog.CheckDefinition{HTTP: s.URL, TLSSkipVerify: true})
		first, second := p.probe(t.Context()), p.probe(t.Context())
		contains(t, first, "passing", tt.want)
		contains(t, second, "passing", tt.want)
		if first == second {
			t.Errorf("two runs shared a connection: %s", first.output)
		}
	}
}

func TestHTTPGzipBody(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		w.Header().Set("Content-Encoding", "gzip")
		if q.URL.Path == "/corrupt" {
			io.WriteString(w, "this is not gzip")
			return
		}
		z := gzip.NewWriter(w)
		defer z.Close()
		io.WriteString(z, "accepts "+q.Header.Get("Accept-Encoding"))
	}))
	defer s.Close()
	d := catalog.CheckDefinition{HTTP: s.URL}
	expect(t, check(t, Config{}, d), "passing", "HTTP GET "+d.HTTP+": 200 OK Output: accepts gzip")
	d.Header = map[string][]string{"Accept-Encoding": {"br, gzip"}}
	expect(t, check(t, Config{}, d), "passing", "HTTP GET "+d.HTTP+": 200 OK Output: accepts br, gzip")
	d.HTTP += "/corrupt"
	expect(t, check(t, Config{}, d), "passing", "HTTP GET "+d.HTTP+": 200 OK Output: ")
}

// net/http continues a handshake after its request has timed out.
func TestHTTPSCheckReleasesASilentTarget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, target := net.Pipe()
		conf := Config{Dial: func(context.Context, string, string) (net.Conn, error) { return client, nil }}
		started, limit := time.Now(), 5*time.Minute // longer than the default timeout
		var released time.Duration
		go func() {
			_, _ = io.Copy(io.Discard, target)
			released = time.Since(started)
		}()
		d := catalog.CheckDefinition{HTTP: "https://target.test/", Timeout: catalog.Duration(limit)}
		contains(t, checkIn(t, newEnvironment(conf), d), "critical", "target.test")
		time.Sleep(time.Minute)
		synctest.Wait()
		if released < limit {
			t.Errorf("the connection was closed after %v (0 is never), want just after %v", released, limit)
			client.Close()
		}
	})
}
