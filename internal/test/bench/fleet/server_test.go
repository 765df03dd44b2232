//go:build bench && linux

package fleet

import (
	"fmt"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"lictor/internal/rpc"
	"lictor/internal/test/kit/proccluster"
)

const managementToken = "6f1c0f0e-58c4-4a43-9d0b-3f5a1f7a2c11"

type object = map[string]any

// A server is a running server process.
type server struct {
	*proccluster.Agent
	target rpc.Target
}

// startCluster starts servers with extra HCL configuration, and waits until each accepts a write. The leader comes first.
// configure changes each server before it starts.
func startCluster(b *testing.B, count int, extra string, configure ...func(*proccluster.Agent)) (servers []*server) {
	tokens := object{"initial_management": managementToken, "agent": managementToken, "dns": managementToken}
	c := proccluster.New(b, proccluster.Config{Servers: count, HCL: extra, Token: managementToken, Settings: object{
		"log_level": "warn", "enable_debug": true,
		// All agents connect from one address, so the per-client connection limits are raised.
		"limits": object{"rpc_max_conns_per_client": 100000, "http_max_conns_per_client": 100000},
		"acl":    object{"enabled": true, "default_policy": "deny", "tokens": tokens},
	}})
	for _, a := range c.Servers {
		check(b, a.ReservePorts("grpc"))
		a.Ports["serf_wan"] = -1
		a.HTTP = &http.Client{Timeout: 5 * time.Minute, Transport: &http.Transport{MaxIdleConnsPerHost: workers}}
		for _, change := range configure {
			change(a)
		}
		servers = append(servers, &server{a, rpc.Target{Address: a.Addr("server")}})
	}
	c.Start()
	for _, s := range servers {
		c.Eventually(s.Name+" accepts a write", func() error { return s.Put("ready", "true") })
	}
	i := slices.Index(c.Servers, c.Leader())
	servers[0], servers[i] = servers[i], servers[0]
	return servers
}

func (s *server) put(path string, in, out any) error { return s.Call("PUT", path, in, out) }

// profile saves a CPU profile and then a heap profile, in files whose paths start with prefix.
func (s *server) profile(prefix string, seconds int) error {
	for _, p := range [][2]string{{"cpu.pprof", fmt.Sprint("profile?seconds=", seconds)}, {"heap.pprof", "heap"}} {
		var body []byte
		if err := s.Call("GET", "/debug/pprof/"+p[1], nil, &body); err != nil {
			return err
		}
		if err := os.WriteFile(prefix+p[0], body, 0o600); err != nil {
			return err
		}
	}
	return nil
}

// startProfile profiles the server for ten seconds if FLEET_PROFILE is set. The function that it returns waits for the end.
func (s *server) startProfile(b *testing.B) (wait func()) {
	dir := os.Getenv("FLEET_PROFILE")
	if dir == "" {
		return func() {}
	}
	done := make(chan error, 1)
	go func() { done <- s.profile(dir+"/", 10) }()
	return func() { check(b, <-done) }
}

// cpuSeconds returns the user and system time of a process.
func cpuSeconds(b *testing.B, pid int) float64 {
	var t unix.Timespec
	check(b, unix.ClockGettime(int32(^pid<<3|2), &t)) // the ID that clock_getcpuclockid returns
	return float64(t.Nano()) / 1e9
}

// peakMiB returns the peak resident memory of a process.
func peakMiB(b *testing.B, pid int) float64 { return procField(b, pid, "status", "VmHWM:", 0) / 1024 }

// procField returns the nth field after a marker in a /proc file.
func procField(b *testing.B, pid int, file, marker string, n int) float64 {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", pid, file))
	check(b, err)
	_, rest, ok := strings.Cut(string(text), marker)
	if !ok {
		b.Fatalf("process %d has exited", pid)
	}
	value, err := strconv.ParseFloat(strings.Fields(rest)[n], 64)
	check(b, err)
	return value
}
