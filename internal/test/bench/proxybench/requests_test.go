//go:build bench && linux

package proxybench

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
	"lictor/internal/test/kit/testport"
)

const (
	request = "GET /api/items?id=1 HTTP/1.1\r\nHost: api\r\nUser-Agent: proxybench\r\nAccept: */*\r\n\r\n"
	body    = "Hello through the mesh\n"

	haproxyRules = "http-request deny if { path_beg /admin }\n  http-request allow if { path_beg /api/ }"

	cpuConns    = 16
	memoryConns = 1000
)

// BenchmarkRequests measures small keep-alive HTTP/1.1 requests: first the CPU of both proxies, then the memory of each
// with 1,000 connections. These are idle after taking turns to make requests, and busy while each has a request in flight.
func BenchmarkRequests(b *testing.B) {
	backend, agent := startBackend(b), startAgent(b)
	configure(b, agent, "http")
	pairs := []pair{
		startHAProxy(b, agent, backend, haproxyConfig{name: "haproxy", mode: "http", bufferKiB: 16, inboundRules: haproxyRules}),
		startSidecars(b, agent, "http", backend, newProfiler(b)),
		startSidecars(b, agent, "tcp", backend, nil),
	}
	for _, p := range pairs {
		proccluster.Eventually(b, p.name+" forwards requests", func() error { return p.expect("/api/", http.StatusOK) })
	}
	for _, p := range pairs[:2] {
		must(b, p.expect("/admin", http.StatusForbidden))
	}

	totals := make([]struct{ requests, cpu float64 }, len(pairs))
	for range rounds { // interleaved, so that changing load affects all pairs
		for i, p := range pairs {
			conns := p.connect(b, cpuConns)
			cpu := p.cpuSeconds()
			totals[i].requests += float64(conns.load(b, roundTime))
			totals[i].cpu += p.cpuSeconds() - cpu
			conns.close()
		}
	}
	profiled := pairs[1].connect(b, cpuConns)
	pairs[1].profiles.saveCPU(b, profiled)
	profiled.close()

	for i, p := range pairs {
		conns := p.connect(b, memoryConns)
		for range 5 {
			for _, conn := range conns {
				must(b, conn.roundTrip())
			}
		}
		idle, _ := p.memory(b)
		p.profiles.save(b, "heap-idle", "heap?gc=1")
		conns.load(b, roundTime)
		busy, shared := p.memory(b)
		p.profiles.save(b, "heap-busy", "heap?gc=1")
		conns.close()
		cost := totals[i].cpu / totals[i].requests
		b.Run(p.name, func(b *testing.B) {
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(cost*1e6, "cpu-µs/req")
			b.ReportMetric(cost/(totals[0].cpu/totals[0].requests), "x-haproxy")
			b.ReportMetric(totals[i].requests/(rounds*roundTime).Seconds(), "req/s")
			b.ReportMetric(shared, "shared-MiB")
			for j, direction := range directions() {
				b.ReportMetric(idle[j], "idle-"+direction+"-MiB")
				b.ReportMetric(busy[j], "busy-"+direction+"-MiB")
			}
		})
	}
}

// configure gives the service that is named after a protocol that protocol, and the equivalent of haproxyRules.
func configure(b *testing.B, agent *proccluster.Agent, protocol string) {
	cli(b, agent, fmt.Sprintf(`Kind = "service-defaults" Name = %[1]q Protocol = %[1]q`, protocol), "config", "write")
	cli(b, agent, fmt.Sprintf(`Kind = "service-intentions" Name = %[1]q Sources = [{ Name = "%[1]s-client", Permissions = [
		{ Action = "deny", HTTP { PathPrefix = "/admin" } }, { Action = "allow", HTTP { PathPrefix = "/api/" } },
	] }]`, protocol), "config", "write")
}

// memory returns the private memory of both proxies, and the larger of their shared memory.
func (p pair) memory(b *testing.B) (private [2]float64, shared float64) {
	for i, proxy := range p.proxies {
		var files float64
		private[i], files = residentMiB(b, proxy.PID())
		shared = max(shared, files)
	}
	return private, shared
}

// cli runs a command whose last argument is a file with the given HCL.
func cli(b *testing.B, agent *proccluster.Agent, hcl string, args ...string) {
	file := filepath.Join(b.TempDir(), "input.hcl")
	must(b, os.WriteFile(file, []byte(hcl), 0o600))
	_, err := agent.CLI(append(args, file)...).Run()
	must(b, err)
}

// respond answers a POST like a unary gRPC call.
func respond(w http.ResponseWriter, r *http.Request) {
	if r.Method != http.MethodPost {
		io.WriteString(w, body)
		return
	}
	io.Copy(io.Discard, r.Body)
	w.Header()["Content-Type"], w.Header()["Content-Length"] = []string{"application/grpc"}, nil
	io.WriteString(w, body)
	w.Header().Set(http.TrailerPrefix+"Grpc-Status", "0")
}

func startBackend(b *testing.B) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(b, err)
	server := &http.Server{Handler: http.HandlerFunc(respond), Protocols: new(http.Protocols)}
	server.Protocols.SetHTTP1(true)
	server.Protocols.SetUnencryptedHTTP2(true)
	b.Cleanup(func() { server.Close() })
	go server.Serve(l)
	return l.Addr().String()
}

// startSidecars registers SERVICE and SERVICE-client, and starts their proxies.
func startSidecars(b *testing.B, agent *proccluster.Agent, service, backend string, profiles *profiler) pair {
	ports := testport.ReserveN(b, 3)
	_, backendPort, err := net.SplitHostPort(backend)
	must(b, err)
	cli(b, agent, fmt.Sprintf(`
services {
  name = %[1]q address = "127.0.0.1" port = %[2]s
  connect { sidecar_service { port = %[3]d check { ttl = "1h" status = "passing" } } }
}
services {
  name = "%[1]s-client" address = "127.0.0.1"
  connect { sidecar_service { port = %[4]d proxy { upstreams = [{ destination_name = %[1]q, local_bind_port = %[5]d }] } } }
}`, service, backendPort, ports[0], ports[1], ports[2]), "services", "register")
	p := pair{name: "lictor-" + service, addr: fmt.Sprint("127.0.0.1:", ports[2]), profiles: profiles}
	for i, id := range []string{service, service + "-client"} {
		args := []string{"connect", "proxy", "-sidecar-for", id}
		if profiles != nil {
			args = append(args, "-pprof-addr", profiles.addrs[i])
		}
		p.proxies[i] = proccluster.StartProcess(b, "the proxy of "+id, agent.CLI(args...))
	}
	return p
}

func (p pair) expect(path string, status int) error {
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: 10 * time.Second}
	response, err := client.Get("http://" + p.addr + path)
	if err != nil {
		return fmt.Errorf("%s: %w", p.name, err)
	}
	defer response.Body.Close()
	if response.StatusCode != status {
		return fmt.Errorf("%s: GET %s: got status %d, want %d", p.name, path, response.StatusCode, status)
	}
	return nil
}

type connection struct {
	net.Conn
	reader *bufio.Reader
}

func (c connection) roundTrip() error {
	if _, err := io.WriteString(c, request); err != nil {
		return err
	}
	response, err := http.ReadResponse(c.reader, nil)
	if err != nil {
		return err
	}
	return checkBody(response)
}

func checkBody(response *http.Response) error {
	got, err := io.ReadAll(response.Body)
	if err == nil && string(got) != body {
		return fmt.Errorf("unexpected response: %s: %q", response.Status, got)
	}
	return err
}

// connections are HTTP/1.1 connections, or slots for one stream each on an HTTP/2 connection.
type connections []interface {
	roundTrip() error
	Close() error
}

// connect opens n connections and makes a request on each.
func (p pair) connect(b *testing.B, n int) connections {
	conns := make(connections, n)
	for i := range conns {
		conn, err := net.Dial("tcp", p.addr)
		must(b, err)
		conn.SetDeadline(time.Now().Add(time.Minute))
		conns[i] = connection{conn, bufio.NewReader(conn)}
		must(b, conns[i].roundTrip())
	}
	return conns
}

// load keeps one request in flight on every connection for d, and returns the number of responses.
func (conns connections) load(b *testing.B, d time.Duration) int64 {
	var total atomic.Int64
	var wg sync.WaitGroup
	end := time.Now().Add(d)
	for _, conn := range conns {
		wg.Go(func() {
			for time.Now().Before(end) {
				if err := conn.roundTrip(); err != nil {
					b.Error(err)
					return
				}
				total.Add(1)
			}
		})
	}
	wg.Wait()
	return total.Load()
}

func (conns connections) close() {
	for _, conn := range conns {
		conn.Close()
	}
}
