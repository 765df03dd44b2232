//go:build linux

package main

import (
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"lictor/internal/test/kit/proccluster"
)

// An agent is one running process of the binary under measurement.
type agent struct {
	*proccluster.Agent
	http, dns string // host:port
}

// start runs the binary with a config of Consul's keys. Overrides are merged
// into it last. ports names further ports to open, such as "https".
func start(bin, name string, overrides map[string]any, extra map[string]any, ports ...string) (*agent, error) {
	dir, err := os.MkdirTemp("", "lictor-bench-")
	if err != nil {
		return nil, err
	}
	p, err := proccluster.OpenAgent(name, dir)
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	a := &agent{p, p.Addr("http"), p.Addr("dns")}
	a.Path, a.HTTP.Timeout = bin, 3*time.Minute
	a.Set(map[string]any{
		"log_level":            "WARN",
		"disable_update_check": true,
		"leave_on_terminate":   false,
		"performance":          map[string]any{"raft_multiplier": 1},
		// The peer limits connections per client address to 200 unless told otherwise.
		"limits": map[string]any{"http_max_conns_per_client": 15000, "rpc_max_conns_per_client": 15000},
	})
	a.Set(overrides)
	a.PreferWAL()
	a.Set(extra)
	if v := a.ConsulVersion(); v.Major == 1 && v.Minor == 7 { // it has no such port
		delete(a.Ports, "grpc_tls")
	}
	if err = a.ReservePorts(ports...); err == nil {
		err = a.Start()
	}
	if err != nil {
		a.stop()
		return nil, err
	}
	return a, nil
}

// stop kills the agent, reports a crash or an unexpected exit, and removes its files.
func (a *agent) stop() {
	a.Close()
	if err := errors.Join(a.Err(), os.RemoveAll(a.WorkDir)); err != nil {
		log.Print(err)
	}
}

// cpu is the user and system time that the process has spent so far.
func (a *agent) cpu() time.Duration { return a.Usage().CPU }

// rss is the process's resident memory in MiB.
func (a *agent) rss() float64 { return a.Usage().Memory }

// req sends one request and returns status, header and body. Unlike Do, it does not copy the body, which would
// add to the measured time of large responses.
func (a *agent) req(method, path string, body string) (int, http.Header, []byte, error) {
	r, err := http.NewRequest(method, a.URL+path, strings.NewReader(body))
	if err != nil {
		return 0, nil, nil, err
	}
	resp, err := a.HTTP.Do(r)
	if err != nil {
		return 0, nil, nil, err
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	return resp.StatusCode, resp.Header, b, err
}

func (a *agent) put(path, body string) error { return a.Call("PUT", path, body, nil) }

// ready waits until a write is accepted. Workloads measure that time, so it retries every 5 ms and does not back off as Await does.
func (a *agent) ready(limit time.Duration) error {
	for end := time.Now().Add(limit); ; time.Sleep(5 * time.Millisecond) {
		err := a.Put("ready", "1")
		if err == nil {
			return nil
		}
		if !a.Running() || time.Now().After(end) {
			return fmt.Errorf("%s accepted no write: %w; its log ends:\n%s", a.Name, err, a.LogTail())
		}
	}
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
		join = append(join, a.Addr("serf_lan"))
	}
	for _, a := range as {
		if err := a.ready(90 * time.Second); err != nil {
			return fail(err)
		}
	}
	return as, nil
}

// leader finds the server that is the leader.
func leader(as []*agent) (*agent, error) {
	if i := slices.IndexFunc(as, (*agent).IsLeader); i >= 0 {
		return as[i], nil
	}
	return nil, errors.New("no leader")
}
