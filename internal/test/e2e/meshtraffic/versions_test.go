//go:build e2e && linux

package meshtraffic

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
)

func TestProxiesWorkWithRelease(t *testing.T) {
	previous := proccluster.PreviousBinary()
	forEachProtocol(t, func(t *testing.T, protocol string) {
		for role, o := range map[string]options{
			"outbound": {protocol: protocol, outbound: previous},
			"inbound":  {protocol: protocol, inbound: previous},
			"agent":    {protocol: protocol, agent: previous},
		} {
			t.Run(role, func(t *testing.T) { checkIntentions(t, o) })
		}
	})
}

// checkIntentions starts a mesh, and checks that it forwards allowed requests and refuses denied ones.
func checkIntentions(t *testing.T, o options) {
	m := startMesh(t, o)
	m.permit("web", denyAdmin)
	m.startAPI("api", startBackend(t, o.protocol).port)
	web := m.startWeb()
	checkRequests(t, web.upstream)
	checkDenial(t, web.upstream)
}

func TestNewProxiesOnOldAgent(t *testing.T) {
	t.Parallel()
	runCanary(t, options{protocol: "http", agent: proccluster.PreviousBinary()}, 10, 100)
}

// forEachPair runs a test with new proxies, and with one of the previous release on either side.
func forEachPair(t *testing.T, protocol string, test func(t *testing.T, m *mesh)) {
	t.Parallel()
	for name, o := range map[string]options{
		"new":          {protocol: protocol},
		"old-outbound": {protocol: protocol, outbound: proccluster.PreviousBinary()},
		"old-inbound":  {protocol: protocol, inbound: proccluster.PreviousBinary()},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, startMesh(t, o))
		})
	}
}

const failureHeader = "Lictor-Failure"

// A statusBackend responds to /503 with that status, and so on. It copies the query parameter "failure", or else the
// request's failureHeader, to the response's failureHeader.
type statusBackend struct {
	*http.Server
	port     int
	requests atomic.Int64
}

func startStatusBackend(t *testing.T) *statusBackend {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	b := &statusBackend{port: l.Addr().(*net.TCPAddr).Port}
	b.Server = &http.Server{Protocols: new(http.Protocols), Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		b.requests.Add(1)
		if failure := cmp.Or(r.URL.Query().Get("failure"), r.Header.Get(failureHeader)); failure != "" {
			w.Header().Set(failureHeader, failure)
		}
		status, _ := strconv.Atoi(r.URL.Path[1:])
		w.WriteHeader(cmp.Or(status, http.StatusOK))
		io.WriteString(w, "from the application")
	})}
	b.Protocols.SetHTTP1(true)
	b.Protocols.SetUnencryptedHTTP2(true)
	t.Cleanup(func() { b.Close() })
	go b.Serve(l)
	return b
}

// twoInstances is a service that has a second instance for a wrong retry to go to.
type twoInstances struct {
	t             *testing.T
	first, second *statusBackend
	addr          string
}

func startTwoInstances(t *testing.T, o options) twoInstances {
	o.defaultPolicy = "allow"
	m := startMesh(t, o)
	m.write(`Kind = "service-router", Name = "api", Routes = [{ Destination { NumRetries = 2, RetryOnConnectFailure = true } }]`)
	s := twoInstances{t: t, first: startStatusBackend(t), second: startStatusBackend(t)}
	for i, b := range []*statusBackend{s.first, s.second} {
		proxy := m.startAPI(fmt.Sprint("api-", i), b.port)
		must(t, proxy.WaitListening(proxy.public))
	}
	s.addr = m.startWeb().upstream
	eventually(t, "both instances get requests", func() error {
		return cmp.Or(expectStatus(s.addr, "/", http.StatusOK), atLeast(int(min(s.first.requests.Load(), s.second.requests.Load())), 1))
	})
	return s
}

type result struct {
	status       int
	header, body string
	deliveries   int64
}

// send sends a request on a new connection. The result omits the date and port numbers, which differ between runs.
func (s twoInstances) send(method, target string, header http.Header) result {
	s.t.Helper()
	request, err := http.NewRequest(method, "http://"+s.addr+target, nil)
	must(s.t, err)
	maps.Copy(request.Header, header)
	before := s.first.requests.Load() + s.second.requests.Load()
	response, err := (&http.Client{Timeout: patience, Transport: &http.Transport{DisableKeepAlives: true}}).Do(request)
	must(s.t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	must(s.t, err)
	response.Header.Del("Date")
	response.Header.Del("Content-Length")
	return result{response.StatusCode, fmt.Sprint(response.Header), regexp.MustCompile(`:\d+`).ReplaceAllString(string(body), ":PORT"),
		s.first.requests.Load() + s.second.requests.Load() - before}
}

// failureResults returns the distinct results of an application's errors, and of stopping one of two applications.
func failureResults(t *testing.T, o options) map[result]bool {
	s := startTwoInstances(t, o)
	results := map[result]bool{}
	for _, target := range []string{"/502", "/502", "/503", "/503", "/", "/"} { // too few failures for an ejection
		results[s.send("POST", target, nil)] = true
	}
	must(t, s.first.Close())
	for range 8 {
		// A request can meet a connection whose end the receiving proxy has not noticed yet.
		if r := s.send("POST", "/", nil); r.status != http.StatusBadGateway {
			results[r] = true
		}
	}
	return results
}

func TestFailuresAreUnchangedWithRelease(t *testing.T) {
	const results = 3 // a success and the application's two errors
	release := proccluster.PreviousBinary()
	forEachProtocol(t, func(t *testing.T, protocol string) {
		want := failureResults(t, options{protocol: protocol, inbound: release, outbound: release})
		if len(want) != results {
			t.Fatalf("want %d distinct results from the release, got %+v", results, want)
		}
		for name, o := range map[string]options{
			"old-outbound": {protocol: protocol, outbound: release},
			"old-inbound":  {protocol: protocol, inbound: release},
		} {
			t.Run(name, func(t *testing.T) {
				if got := failureResults(t, o); !maps.Equal(got, want) {
					t.Errorf("got  %+v\nwant %+v", got, want)
				}
			})
		}
	})
}

func TestForgedFailureCausesNoSecondDelivery(t *testing.T) {
	previous := proccluster.PreviousBinary()
	pairs := map[string]options{"new": {}, "old-inbound": {inbound: previous}, "old-outbound": {outbound: previous}}
	forEachProtocol(t, func(t *testing.T, protocol string) {
		for name, o := range pairs {
			t.Run(name, func(t *testing.T) {
				o.protocol = protocol
				s := startTwoInstances(t, o)
				for _, method := range []string{"GET", "POST"} {
					for _, status := range []int{http.StatusServiceUnavailable, http.StatusBadGateway, http.StatusOK} {
						for forger, r := range map[string]result{
							"application": s.send(method, fmt.Sprintf("/%d?failure=connect_failure", status), nil),
							"client":      s.send(method, fmt.Sprint("/", status), http.Header{failureHeader: {"connect_failure"}}),
						} {
							if r.deliveries != 1 || r.status != status || r.body != "from the application" {
								t.Errorf("%s with the header from the %s: got %+v, want one delivery and status %d", method, forger, r, status)
							}
						}
					}
				}
			})
		}
	})
}

// An opening starts a conversation that is not made of HTTP requests.
type opening struct{ name, request, response string }

func openings() []opening {
	return []opening{
		{"Redis", "*1\r\n$4\r\nPING\r\n", "+PONG\r\n"},
		{"inline Redis", "PING\r\n", "+PONG\r\n"},
		{"CONNECT", "CONNECT db:5432 HTTP/1.1\r\nHost: db:5432\r\n\r\n", "HTTP/1.1 200 OK\r\n\r\n"},
		{"upgrade", "POST /attach HTTP/1.1\r\nHost: api\r\nConnection: Upgrade\r\nUpgrade: tcp\r\nContent-Length: 0\r\n\r\n",
			"HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\n"},
	}
}

// startTunnelBackend responds to each of the openings and then echoes. Other HTTP requests get 204. It counts the openings.
func startTunnelBackend(t *testing.T) (port int, opened *atomic.Int64) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { l.Close() })
	opened = new(atomic.Int64)
	serve := func(conn net.Conn) {
		defer conn.Close()
		reader := bufio.NewReader(conn)
		var head string
		for !strings.HasSuffix(head, "PING\r\n") && !strings.HasSuffix(head, "\r\n\r\n") {
			line, err := reader.ReadString('\n')
			if err != nil {
				return
			}
			head += line
		}
		i := slices.IndexFunc(openings(), func(o opening) bool {
			firstLine, _, _ := strings.Cut(o.request, "\n")
			return strings.HasPrefix(head, firstLine) && strings.Contains(head, "Upgrade: tcp") == strings.Contains(o.request, "Upgrade: tcp")
		})
		if i < 0 {
			io.WriteString(conn, "HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n")
			return
		}
		opened.Add(1)
		io.WriteString(conn, openings()[i].response)
		io.Copy(conn, reader)
	}
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			go serve(conn)
		}
	}()
	return l.Addr().(*net.TCPAddr).Port, opened
}

// converse sends an opening, and then bytes that must come back.
func converse(addr string, o opening) error {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(patience))
	reader := bufio.NewReader(conn)
	io.WriteString(conn, o.request)
	line, err := reader.ReadString('\n')
	if err != nil || !strings.HasPrefix(o.response, line) {
		return errors.Join(fmt.Errorf("%s: got %q, want %q", o.name, line, o.response), err)
	}
	for strings.HasPrefix(o.response, "HTTP") && line != "\r\n" && err == nil {
		line, err = reader.ReadString('\n')
	}
	const message = "\x00\xff not HTTP\n"
	io.WriteString(conn, message)
	if line, err = reader.ReadString('\n'); line != message {
		return errors.Join(fmt.Errorf("%s: got the echo %q, want %q", o.name, line, message), err)
	}
	return nil
}

// With http in proxy-defaults, some services speak other protocols.
func TestOtherProtocolsPassUnlessL7RuleApplies(t *testing.T) {
	forEachPair(t, "http", func(t *testing.T, m *mesh) {
		allow := func() {
			m.write(`Kind = "service-intentions", Name = "api", Sources = [{ Name = "web", Action = "allow" }]`)
		}
		allow()
		port, opened := startTunnelBackend(t)
		m.startAPI("api", port)
		addr := m.startWeb().upstream
		expectPassed := func() {
			eventually(t, "a request succeeds", func() error { return expectStatus(addr, "/admin", http.StatusNoContent) })
			for _, o := range openings() {
				must(t, converse(addr, o))
			}
		}
		expectRefused := func(rule string, adminStatus int) {
			eventually(t, rule+" applies", func() error { return expectStatus(addr, "/admin", adminStatus) })
			for _, o := range openings() {
				before := opened.Load()
				if err := converse(addr, o); err == nil || errors.Is(err, os.ErrDeadlineExceeded) || opened.Load() != before {
					t.Errorf("%s was not refused despite %s: %v", o.name, rule, err)
				}
			}
		}
		expectPassed()
		m.permit("web", denyAdmin)
		expectRefused("an L7 intention", http.StatusForbidden)
		allow()
		expectPassed()
		m.write(`Kind = "service-defaults", Name = "absent", Protocol = "http"`)
		m.write(`Kind = "service-router", Name = "api", Routes = [{ Match { HTTP { PathPrefix = "/admin" } }, Destination { Service = "absent" } }]`)
		expectRefused("a router", http.StatusServiceUnavailable)
	})
}
