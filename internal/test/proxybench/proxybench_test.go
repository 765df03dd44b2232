//go:build proxybench && linux

package proxybench

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"lictor/cmd/lictor/client"
	"lictor/internal/test/testport"
)

const (
	rounds    = 3
	roundTime = 2 * time.Second
)

// lictor returns the path of the binary under test.
func lictor() string { return cmp.Or(os.Getenv("LICTOR_BINARY"), "../../../bin/lictor") }

// A pair is an inbound and an outbound proxy process, in that order, in front of a backend.
type pair struct {
	name, addr string
	pids       [2]int
	profiles   *profiler
}

func directions() [2]string { return [2]string{"inbound", "outbound"} }

func must(b *testing.B, err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

func await(b *testing.B, try func() error) {
	b.Helper()
	deadline := time.Now().Add(20 * time.Second)
	for err := try(); err != nil; err = try() {
		if time.Now().After(deadline) {
			b.Fatal(err)
		}
		time.Sleep(50 * time.Millisecond)
	}
}

func start(b *testing.B, program string, args ...string) (pid int) {
	cmd := exec.CommandContext(b.Context(), program, args...)
	cmd.Stderr, cmd.SysProcAttr = os.Stderr, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	must(b, cmd.Start())
	b.Cleanup(func() { cmd.Wait() })
	return cmd.Process.Pid
}

func startAgent(b *testing.B) string {
	p := testport.ReserveN(b, 4)
	start(b, lictor(), "agent", "-dev", "-hcl",
		fmt.Sprintf("ports { http = %d server = %d serf_lan = %d serf_wan = %d dns = -1 grpc = -1 grpc_tls = -1 }", p[0], p[1], p[2], p[3]))
	return fmt.Sprint("127.0.0.1:", p[0])
}

type haproxyConfig struct {
	name, mode   string
	bufferKiB    int
	inboundRules string
}

// startHAProxy uses the same certificates, TLS version and cipher as the built-in proxy.
func startHAProxy(b *testing.B, agent, backend string, config haproxyConfig) pair {
	cl, err := client.New(client.Config{Address: agent})
	must(b, err)
	write := func(text string) string {
		path := filepath.Join(b.TempDir(), "file")
		must(b, os.WriteFile(path, []byte(text), 0o600))
		return path
	}
	mutualTLS := func(service string) string {
		var roots struct{ Roots []struct{ RootCert string } }
		var leaf struct{ CertPEM, PrivateKeyPEM string }
		must(b, cl.Get(b.Context(), "/v1/agent/connect/ca/roots", nil, &roots))
		must(b, cl.Get(b.Context(), "/v1/agent/connect/ca/leaf/"+service, nil, &leaf))
		return fmt.Sprintf(" ssl crt %s ca-file %s verify required ssl-min-ver TLSv1.3 ciphersuites TLS_AES_128_GCM_SHA256",
			write(leaf.CertPEM+leaf.PrivateKeyPEM), write(roots.Roots[0].RootCert))
	}
	haproxy := func(bind, server, rules string) int {
		return start(b, "haproxy", "-db", "-f", write(fmt.Sprintf(`global
  maxconn 2500
  tune.bufsize %d
listen proxy
  mode %s
  timeout connect 10s
  timeout client 1m
  timeout server 1m
  bind %s
  server next %s
  %s
`, config.bufferKiB<<10, config.mode, bind, server, rules)))
	}
	addr, public := testport.Addr(b), testport.Addr(b)
	return pair{name: config.name, addr: addr, pids: [2]int{
		haproxy(public+mutualTLS("db"), backend, config.inboundRules),
		haproxy(addr, public+mutualTLS("web"), ""),
	}}
}

// cpuSeconds sums the user and system time of both processes.
func (p pair) cpuSeconds(b *testing.B) (seconds float64) {
	for _, pid := range p.pids {
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		must(b, err)
		for _, field := range strings.Fields(string(stat))[13:15] {
			ticks, err := strconv.ParseFloat(field, 64)
			must(b, err)
			seconds += ticks / 100
		}
	}
	return seconds
}

// residentMiB returns the anonymous resident memory of a process, and its resident pages of files such as its executable,
// which all processes of that program share.
func residentMiB(b *testing.B, pid int) (private, shared float64) {
	statm, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid))
	must(b, err)
	var size, resident, files float64
	_, err = fmt.Sscan(string(statm), &size, &resident, &files)
	must(b, err)
	page := float64(os.Getpagesize()) / (1 << 20)
	return (resident - files) * page, files * page
}
