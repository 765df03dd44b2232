//go:build linux

package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// An agent is one running process of the binary under measurement.
type agent struct {
	cmd    *exec.Cmd
	dir    string
	conf   map[string]any
	bin    string
	http   string // host:port
	dns    string
	lan    int
	log    *os.File
	exited chan struct{}
}

var plain = &http.Client{Timeout: 3 * time.Minute, Transport: &http.Transport{MaxIdleConnsPerHost: 32}}

// start runs the binary with a config of Consul's keys. Overrides are merged
// into it last.
func start(bin, name string, overrides map[string]any, extra map[string]any) (*agent, error) {
	dir, err := os.MkdirTemp("", "lictor-bench-")
	if err != nil {
		return nil, err
	}
	p := freePorts(6)
	conf := map[string]any{
		"node_name":            name,
		"datacenter":           "dc1",
		"data_dir":             filepath.Join(dir, "data"),
		"bind_addr":            "127.0.0.1",
		"client_addr":          "127.0.0.1",
		"log_level":            "WARN",
		"disable_update_check": true,
		"leave_on_terminate":   false,
		"performance":          map[string]any{"raft_multiplier": 1},
		// The peer limits connections per client address to 200 unless told otherwise.
		"limits": map[string]any{"http_max_conns_per_client": 15000, "rpc_max_conns_per_client": 15000},
		"ports": map[string]any{
			"http": p[0], "dns": p[1], "serf_lan": p[2], "serf_wan": p[3], "server": p[4], "grpc": -1, "grpc_tls": -1,
		},
	}
	if version, _ := exec.Command(bin, "version").Output(); strings.HasPrefix(string(version), "Consul v1.7.") { // it has no such port
		delete(conf["ports"].(map[string]any), "grpc_tls")
	}
	for _, m := range []map[string]any{overrides, extra} {
		for k, v := range m {
			conf[k] = v
		}
	}
	a := &agent{dir: dir, conf: conf, bin: bin, lan: p[2],
		http: "127.0.0.1:" + strconv.Itoa(p[0]), dns: "127.0.0.1:" + strconv.Itoa(p[1])}
	return a, a.boot()
}

func (a *agent) boot() error {
	b, err := json.Marshal(a.conf)
	if err != nil {
		return err
	}
	file := filepath.Join(a.dir, "agent.json")
	if err := os.WriteFile(file, b, 0o600); err != nil {
		return err
	}
	if a.log, err = os.OpenFile(filepath.Join(a.dir, "log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600); err != nil {
		return err
	}
	a.cmd = exec.Command(a.bin, "agent", "-config-file="+file)
	a.cmd.Stdout, a.cmd.Stderr = a.log, a.log
	a.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := a.cmd.Start(); err != nil {
		return err
	}
	a.exited = make(chan struct{})
	go func() {
		a.cmd.Wait()
		close(a.exited)
	}()
	return nil
}

func (a *agent) kill() {
	a.cmd.Process.Kill()
	<-a.exited
	a.log.Close()
}

func (a *agent) stop() {
	a.kill()
	os.RemoveAll(a.dir)
}

// cpu is the user and system time that the process has spent so far.
func (a *agent) cpu() time.Duration {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", a.cmd.Process.Pid))
	if err != nil {
		return 0
	}
	f := strings.Fields(string(b[bytes.LastIndexByte(b, ')')+2:]))
	u, _ := strconv.Atoi(f[11])
	s, _ := strconv.Atoi(f[12])
	return time.Duration(u+s) * 10 * time.Millisecond
}

// rss is the process's resident memory in MiB.
func (a *agent) rss() float64 {
	b, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", a.cmd.Process.Pid))
	for _, l := range strings.Split(string(b), "\n") {
		if strings.HasPrefix(l, "VmRSS:") {
			kb, _ := strconv.Atoi(strings.Fields(l)[1])
			return float64(kb) / 1024
		}
	}
	return 0
}

// req sends one request and returns status, header and body.
func (a *agent) req(method, path string, body string) (int, http.Header, []byte, error) {
	r, err := http.NewRequest(method, "http://"+a.http+path, strings.NewReader(body))
	if err != nil {
		return 0, nil, nil, err
	}
	resp, err := plain.Do(r)
	if err != nil {
		return 0, nil, nil, err
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	return resp.StatusCode, resp.Header, b, err
}

func (a *agent) put(path, body string) error {
	code, _, b, err := a.req("PUT", path, body)
	if err != nil {
		return err
	}
	if code != 200 {
		return fmt.Errorf("PUT %s: %d %s", path, code, b)
	}
	return nil
}

// ready waits until a write is accepted.
func (a *agent) ready(limit time.Duration) error {
	end := time.Now().Add(limit)
	for time.Now().Before(end) {
		if a.put("/v1/kv/ready", "1") == nil {
			return nil
		}
		select {
		case <-a.exited:
			end = time.Now()
		case <-time.After(5 * time.Millisecond):
		}
	}
	b, _ := os.ReadFile(filepath.Join(a.dir, "log"))
	if len(b) > 2000 {
		b = b[len(b)-2000:]
	}
	return fmt.Errorf("not ready in %s; log ends: %s", limit, b)
}

func single(bin string, o options) (*agent, error) {
	a, err := start(bin, "s1", map[string]any{"server": true, "bootstrap_expect": 1}, o.extra)
	if err != nil {
		return nil, err
	}
	if err := a.ready(60 * time.Second); err != nil {
		a.stop()
		return nil, err
	}
	return a, nil
}

// cluster starts three servers and waits until each accepts writes.
func cluster(bin string, o options) ([]*agent, error) {
	var as []*agent
	fail := func(err error) ([]*agent, error) {
		for _, a := range as {
			a.stop()
		}
		return nil, err
	}
	var join []string
	for i := 1; i <= 3; i++ {
		a, err := start(bin, fmt.Sprintf("s%d", i), map[string]any{
			"server": true, "bootstrap_expect": 3, "retry_join": join, "retry_interval": "1s",
		}, o.extra)
		if err != nil {
			return fail(err)
		}
		as = append(as, a)
		join = append(join, fmt.Sprintf("127.0.0.1:%d", a.lan))
	}
	for _, a := range as {
		if err := a.ready(90 * time.Second); err != nil {
			return fail(err)
		}
	}
	return as, nil
}

// leader finds the server that the cluster calls its leader.
func leader(as []*agent) (*agent, error) {
	for _, a := range as {
		_, _, b, err := a.req("GET", "/v1/status/leader", "")
		if err != nil {
			continue
		}
		for _, c := range as {
			port := c.conf["ports"].(map[string]any)["server"].(int)
			if strings.Contains(string(b), ":"+strconv.Itoa(port)+`"`) {
				return c, nil
			}
		}
	}
	return nil, errors.New("no leader")
}

// freePorts finds ports that are free on TCP and UDP at this moment, below the
// range from which the kernel takes ports for outgoing connections.
func freePorts(n int) []int {
	var ports []int
	for len(ports) < n {
		p := 10000 + rand.IntN(20000)
		addr := "127.0.0.1:" + strconv.Itoa(p)
		l, err := net.Listen("tcp", addr)
		if err != nil {
			continue
		}
		u, err := net.ListenPacket("udp", addr)
		if err == nil {
			u.Close()
			ports = append(ports, p)
		}
		defer l.Close() // held until the end, so that no port is chosen twice
	}
	return ports
}
