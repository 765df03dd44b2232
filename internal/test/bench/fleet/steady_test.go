//go:build bench && linux

package fleet

import (
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"

	"lictor/internal/test/kit/proccluster"
)

const steadyWatches = 150

// A steadyRole is the work of one client agent.
type steadyRole struct {
	name   string
	checks int
	check  object
}

// BenchmarkSteady measures what agents cost while nothing changes. With STEADY_VS, a cluster of that build runs at the same time.
func BenchmarkSteady(b *testing.B) {
	roles := steadyRoles(b)
	clusters := []*proccluster.Cluster{startSteadyCluster(b, "", roles)}
	if other := os.Getenv("STEADY_VS"); other != "" {
		clusters = append(clusters, startSteadyCluster(b, other, roles))
	}
	time.Sleep(20 * time.Second) // for the first syncs and garbage collections
	seconds, used := setting(b, "FLEET_SECONDS", 60, 10), map[*proccluster.Agent]float64{}
	measure := func(sign float64) {
		for _, c := range clusters {
			for _, a := range c.Agents() {
				used[a] += sign * 1000 * cpuSeconds(b, a.PID()) / float64(seconds)
			}
		}
	}
	measure(-1)
	time.Sleep(time.Duration(seconds) * time.Second)
	measure(1)
	report := func(name string, cpu func(*proccluster.Cluster) float64) {
		b.ReportMetric(cpu(clusters[0]), name+"-cpu-ms/s")
		if len(clusters) > 1 {
			b.ReportMetric(cpu(clusters[1])/cpu(clusters[0]), name+"-ratio")
		}
	}
	report("server", func(c *proccluster.Cluster) float64 {
		return (used[c.Server(0)] + used[c.Server(1)] + used[c.Server(2)]) / 3
	})
	for i, role := range roles {
		report(role.name, func(c *proccluster.Cluster) float64 { return used[c.Client(i)] })
	}
	b.ReportMetric(0, "ns/op")
	if dir := os.Getenv("FLEET_PROFILE"); dir != "" {
		parallel(b, len(roles), func(i int) error {
			return (&server{Agent: clusters[0].Client(i)}).profile(dir+"/"+roles[i].name+"-", seconds)
		})
	}
}

// steadyRoles starts the applications that the checks probe. The last role holds blocking queries.
func steadyRoles(b *testing.B) []steadyRole {
	handler := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "ok") })
	plain, secure := httptest.NewServer(handler), httptest.NewTLSServer(handler)
	b.Cleanup(plain.Close)
	b.Cleanup(secure.Close)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(b, err)
	rpc := grpc.NewServer()
	grpc_health_v1.RegisterHealthServer(rpc, health.NewServer())
	go rpc.Serve(l)
	b.Cleanup(rpc.Stop)
	return []steadyRole{
		{name: "idle"},
		{"http", 100, object{"http": plain.URL}},
		{"http1000", 1000, object{"http": plain.URL}},
		{"tcp", 100, object{"tcp": plain.Listener.Addr().String()}},
		{"https", 100, object{"http": secure.URL, "tls_skip_verify": true}},
		{"grpc", 100, object{"grpc": l.Addr().String()}},
		{name: "watches"},
	}
}

func startSteadyCluster(b *testing.B, binary string, roles []steadyRole) *proccluster.Cluster {
	c := proccluster.New(b, proccluster.Config{Servers: 3, Clients: len(roles), Binary: binary, Settings: object{
		"encrypt": "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=", "log_level": "warn", "enable_debug": true}})
	for _, a := range c.Servers {
		a.PreferWAL()
	}
	want := len(c.Agents())
	for i, role := range roles {
		var services []object
		for n := range role.checks {
			definition := object{"interval": "10s"}
			maps.Copy(definition, role.check)
			services = append(services, object{"name": fmt.Sprint(role.name, "-", n), "port": 80, "check": definition})
		}
		if want += role.checks; role.checks > 0 {
			c.Client(i).Set(object{"services": services})
		}
	}
	c.Start()
	c.Eventually("all checks pass", func() error {
		var passing []struct{}
		if err := c.Server(0).Call("GET", "/v1/health/state/passing", nil, &passing); err != nil || len(passing) == want {
			return err
		}
		return fmt.Errorf("%d of %d", len(passing), want)
	})
	for n := range steadyWatches {
		holdQuery(b, c.Client(len(roles)-1), fmt.Sprint("/v1/health/service/http-", n))
	}
	return c
}

// holdQuery starts a blocking query that lasts until the end of the benchmark.
func holdQuery(b *testing.B, a *proccluster.Agent, path string) {
	first, err := http.Get("http://" + a.Addr("http") + path)
	check(b, err)
	first.Body.Close()
	conn, err := net.Dial("tcp", a.Addr("http"))
	check(b, err)
	b.Cleanup(func() { conn.Close() })
	_, err = fmt.Fprintf(conn, "GET %s?index=%s&wait=10m HTTP/1.1\r\nHost: localhost\r\n\r\n", path, first.Header.Get("X-Consul-Index"))
	check(b, err)
}
