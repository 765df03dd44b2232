package observe

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"lictor/internal/test/kit/tier"
)

// An output collects text from several goroutines.
type output struct {
	mu   sync.Mutex // guards text
	text bytes.Buffer
}

func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.Write(p)
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.String()
}

func newObserver(t testing.TB, options Options) (o *Observer, log *output) {
	t.Helper()
	log = new(output)
	o, err := New(options, slog.New(slog.NewTextHandler(log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(o.Close)
	return o, log
}

func canaryRequest() *Request {
	return &Request{
		Source: "web", Upstream: "api", Service: "api", Subset: "v2", Datacenter: "dc1", Client: "127.0.0.1:4000", Instance: "10.0.0.7:21000",
		Method: "GET", Host: "api.example", Target: "/orders?token=secret", Protocol: "HTTP/1.1",
		RequestHeader:  http.Header{"User-Agent": {"curl"}, "Authorization": {"Bearer secret"}, "Cookie": {"id=secret"}},
		ResponseHeader: http.Header{"Set-Cookie": {"id=secret"}, "Vary": {"a", "b"}},
		Status:         200, Start: time.Date(2026, 1, 2, 3, 4, 5, 6e6, time.UTC), Duration: 3 * time.Millisecond, BytesReceived: 7, BytesSent: 9, Attempts: 1,
	}
}

func scrape(t *testing.T, o *Observer) string {
	t.Helper()
	response := httptest.NewRecorder()
	o.metrics.registry.Prometheus().ServeHTTP(response, httptest.NewRequest("GET", "/metrics", nil))
	return response.Body.String()
}

func wantLines(t *testing.T, text string, lines ...string) {
	t.Helper()
	for _, line := range lines {
		if !strings.Contains(text, "\n"+line+"\n") {
			t.Errorf("missing %s", line)
		}
	}
}

func eventually(t *testing.T, what string, done func() bool) {
	t.Helper()
	for deadline := time.Now().Add(30 * time.Second); !done(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting for %s", what)
		}
	}
}

func TestRequestMetrics(t *testing.T) {
	o, _ := newObserver(t, Options{})
	other, _ := newObserver(t, Options{})
	for _, change := range []func(*Request){
		func(*Request) {},
		func(r *Request) { r.GRPCStatus, r.Duration = "14", 4*time.Millisecond+1 },
		func(r *Request) { r.Status, r.Failure, r.Attempts, r.Duration = 504, "timeout", 3, time.Hour },
		func(r *Request) { r.Status, r.GRPCStatus, r.Attempts, r.Duration = 499, "teapot", 0, 0 },
		func(r *Request) {
			*r = Request{Inbound: true, Source: "db", Upstream: "web", Status: 403, Failure: "denied"}
		},
	} {
		r := canaryRequest()
		change(r)
		o.Record(r)
	}
	const target = `target_datacenter="dc1",target_service="api",target_subset="v2",upstream="api"`
	text := scrape(t, o)
	wantLines(t, text,
		`consul_mesh_proxy_requests{direction="outbound",source="web",status="200",`+target+`} 2`,
		`consul_mesh_proxy_requests{direction="outbound",source="web",status="504",`+target+`} 1`,
		`consul_mesh_proxy_requests{direction="outbound",source="web",status="4xx",`+target+`} 1`,
		`consul_mesh_proxy_retries{direction="outbound",source="web",`+target+`} 2`,
		`consul_mesh_proxy_failures{direction="outbound",reason="timeout",source="web",`+target+`} 1`,
		`consul_mesh_proxy_failures{direction="inbound",reason="denied",source="db",target_datacenter="",target_service="",target_subset="",upstream="web"} 1`,
		`consul_mesh_proxy_grpc_responses{direction="outbound",grpc_status="14",source="web",`+target+`} 1`,
		`consul_mesh_proxy_grpc_responses{direction="outbound",grpc_status="other",source="web",`+target+`} 1`,
		`# TYPE consul_mesh_proxy_request_duration histogram`,
	)
	for bound, count := range map[string]int{"0.25": 1, "2": 1, "4": 2, "8": 3, "65536": 3, "+Inf": 4} {
		wantLines(t, text, fmt.Sprintf(`consul_mesh_proxy_request_duration_bucket{direction="outbound",source="web",%s,le=%q} %d`, target, bound, count))
	}
	for _, unwanted := range []string{"consul_runtime", "orders", "api.example", "10.0.0.7"} {
		if strings.Contains(text, unwanted) {
			t.Errorf("metrics contain %s", unwanted)
		}
	}
	if strings.Contains(scrape(t, other), "consul_mesh_proxy_requests") {
		t.Error("another proxy in the process reports the requests")
	}
}

func TestLabelsAreBounded(t *testing.T) {
	o, _ := newObserver(t, Options{})
	record := func(source string, status int) {
		o.Record(&Request{Inbound: true, Source: source, Upstream: "web", Status: status})
	}
	long := strings.Repeat("x", maxNameBytes)
	record(long+"1", 200)
	record(long+"2", 200)
	record("a\xff", 200)
	record("a\xfe", 200)
	var callers sync.WaitGroup
	for caller := range 4 {
		callers.Go(func() {
			for i := range maxNamedKeys {
				record(fmt.Sprint(caller, "-", i), 200)
			}
		})
	}
	callers.Wait()
	record(long, 200)
	for status := 100; status < 1000; status++ {
		record("late", status)
	}
	const named = `target_datacenter="",target_service="",target_subset="",upstream="web"`
	const overflow = `target_datacenter="other",target_service="other",target_subset="other",upstream="other"`
	text := scrape(t, o)
	wantLines(t, text,
		`consul_mesh_proxy_requests{direction="inbound",source="`+long+`",status="200",`+named+`} 3`,
		`consul_mesh_proxy_requests{direction="inbound",source="a?",status="200",`+named+`} 2`,
		fmt.Sprintf(`consul_mesh_proxy_requests{direction="inbound",source="other",status="200",%s} %d`, overflow, 3*maxNamedKeys+3),
		`consul_mesh_proxy_requests{direction="inbound",source="other",status="503",`+overflow+`} 1`,
		`consul_mesh_proxy_requests{direction="inbound",source="other",status="9xx",`+overflow+`} 100`,
	)
	if n := strings.Count(text, "\nconsul_mesh_proxy_requests{"); n > maxNamedKeys+80 {
		t.Errorf("got %d series", n)
	}
}

func occupyPort(t *testing.T) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l
}

// servedAddress waits until the log has announced n metrics addresses, and returns the last one.
func servedAddress(t *testing.T, log *output, n int) string {
	t.Helper()
	const message = `msg="serving metrics" address=`
	eventually(t, "the metrics listener", func() bool { return strings.Count(log.String(), message) >= n })
	addr, _, _ := strings.Cut(strings.Split(log.String(), message)[n], "\n")
	return addr
}

func servesMetrics(addr string) bool {
	response, err := http.Get("http://" + addr + "/metrics")
	if err != nil {
		return false
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	return strings.Contains(string(body), "consul_mesh_proxy_access_log_dropped 0")
}

func TestMetricsFlag(t *testing.T) {
	busy := occupyPort(t).Addr().String()
	_, err := New(Options{MetricsAddr: busy}, slog.New(slog.DiscardHandler))
	if err == nil || !strings.HasPrefix(err.Error(), "-metrics-addr: ") {
		t.Errorf("with a busy address: got %v", err)
	}

	o, log := newObserver(t, Options{MetricsAddr: "127.0.0.1:0"})
	o.Configure(Settings{PrometheusAddr: busy})
	addr := servedAddress(t, log, 1)
	if !servesMetrics(addr) {
		t.Error("the flag does not override the setting")
	}
	o.Close()
	if servesMetrics(addr) {
		t.Error("metrics are served after Close")
	}
}

func TestMetricsAddressFollowsTheSetting(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	o, log := newObserver(t, Options{})
	o.Configure(Settings{PrometheusAddr: "127.0.0.1:0"})
	first := servedAddress(t, log, 1)
	o.Configure(Settings{PrometheusAddr: "127.0.0.1:0"})
	if !servesMetrics(first) {
		t.Error("an unchanged setting closed the listener")
	}

	busy := occupyPort(t)
	o.Configure(Settings{PrometheusAddr: busy.Addr().String()})
	if servesMetrics(first) {
		t.Error("the previous address is still served")
	}
	eventually(t, "a warning", func() bool { return strings.Contains(log.String(), "failed to serve metrics") })
	busy.Close()
	second := servedAddress(t, log, 2)
	if !servesMetrics(second) {
		t.Error("the address is not served once it is free")
	}
	o.Configure(Settings{})
	if servesMetrics(second) {
		t.Error("metrics are served without an address")
	}
}

func TestRecordDoesNotAllocateWithoutAccessLog(t *testing.T) {
	o, _ := newObserver(t, Options{})
	allocations := testing.AllocsPerRun(100, func() {
		o.Record(&Request{Source: "web", Upstream: "api", Status: 200, GRPCStatus: "14", Attempts: 2})
	})
	if allocations != 0 {
		t.Errorf("got %v allocations", allocations)
	}
}

func BenchmarkRecord(b *testing.B) {
	for name, options := range map[string]Options{"metrics": {}, "access-log": {AccessLog: "-"}} {
		b.Run(name, func(b *testing.B) {
			o, _ := newObserver(b, options)
			r := canaryRequest()
			b.ReportAllocs()
			for b.Loop() {
				o.Record(r)
			}
		})
	}
}
