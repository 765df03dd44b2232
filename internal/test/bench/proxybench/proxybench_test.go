//go:build bench && linux

package proxybench

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
	"lictor/internal/test/kit/testport"
)

const (
	rounds    = 3
	roundTime = 2 * time.Second
)

// A pair is an inbound and an outbound proxy process, in that order, in front of a backend.
type pair struct {
	name, addr string
	proxies    [2]*proccluster.Process
	profiles   *profiler
}

func directions() [2]string { return [2]string{"inbound", "outbound"} }

func must(b *testing.B, err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

func startAgent(b *testing.B) *proccluster.Agent {
	agent := proccluster.NewDevAgent(b, "")
	must(b, agent.StartWithCA())
	return agent
}

type haproxyConfig struct {
	name, mode   string
	bufferKiB    int
	inboundRules string
	proto        string // for all listeners and servers
}

// startHAProxy uses the same certificates, TLS version and cipher as the built-in proxy.
func startHAProxy(b *testing.B, agent *proccluster.Agent, backend string, config haproxyConfig) pair {
	write := func(text string) string {
		path := filepath.Join(b.TempDir(), "file")
		must(b, os.WriteFile(path, []byte(text), 0o600))
		return path
	}
	mutualTLS := func(service string) string {
		var roots struct{ Roots []struct{ RootCert string } }
		var leaf struct{ CertPEM, PrivateKeyPEM string }
		must(b, agent.Call("GET", "/v1/agent/connect/ca/roots", nil, &roots))
		must(b, agent.Call("GET", "/v1/agent/connect/ca/leaf/"+service, nil, &leaf))
		return fmt.Sprintf(" ssl crt %s ca-file %s verify required ssl-min-ver TLSv1.3 ciphersuites TLS_AES_128_GCM_SHA256",
			write(leaf.CertPEM+leaf.PrivateKeyPEM), write(roots.Roots[0].RootCert))
	}
	haproxy := func(bind, server, rules string) *proccluster.Process {
		file := write(fmt.Sprintf(`global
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
`, config.bufferKiB<<10, config.mode, bind+config.proto, server+config.proto, rules))
		return proccluster.StartProcess(b, "haproxy", proccluster.Command{Path: "haproxy", Args: []string{"-db", "-f", file}})
	}
	addr, public := testport.Addr(b), testport.Addr(b)
	return pair{name: config.name, addr: addr, proxies: [2]*proccluster.Process{
		haproxy(public+mutualTLS("db"), backend, config.inboundRules),
		haproxy(addr, public+mutualTLS("web"), ""),
	}}
}

// cpuSeconds sums the user and system time of both processes.
func (p pair) cpuSeconds() float64 {
	return (p.proxies[0].Usage().CPU + p.proxies[1].Usage().CPU).Seconds()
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
