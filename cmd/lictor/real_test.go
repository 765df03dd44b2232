package main

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"testing"

	"lictor/agent"
	"lictor/agent/config"
	"lictor/cmd/lictor/cli"
	"lictor/internal/test/kit/ready"
	"lictor/internal/test/kit/tier"
)

// realAgent is an in-process agent on loopback.
type realAgent struct {
	*agent.Agent
	t   *testing.T
	lan string // Serf LAN address
	wan string // Serf WAN address; servers only
}

// newRealAgent runs an agent on free ports, with extra HCL configuration, until the test ends. It waits until a sole server is ready.
func newRealAgent(t *testing.T, hcl string) *realAgent {
	t.Helper()
	tier.Slow(t)
	ports := freePorts(t, 5)
	text := fmt.Sprintf(`ports { http = %d dns = %d serf_lan = %d serf_wan = %d server = %d grpc_tls = -1 } bind_addr = "127.0.0.1" data_dir = %q
		limits { http_max_conns_per_client = 10000 } performance { raft_multiplier = 1 rpc_hold_timeout = "1s" } %s`, ports[0], ports[1], ports[2], ports[3], ports[4], t.TempDir(), hcl)
	a, err := agent.New(agent.Config{Output: io.Discard, Build: agent.Build{Version: consulVersion, LictorVersion: lictorVersion},
		Load: func() (*config.Loaded, error) { return config.Load(config.Options{Fragments: []string{text}}) }})
	if err != nil {
		t.Fatal(err)
	}
	if err := a.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := a.Stop(); err != nil {
			t.Errorf("stop: %v", err)
		}
	})
	if a.Cfg.Server.Bootstrap {
		ready.Wait(t, a.Handler())
	}
	return &realAgent{a, t, fmt.Sprintf("127.0.0.1:%d", ports[2].(int)), fmt.Sprintf("127.0.0.1:%d", ports[3].(int))}
}

// lictor runs a command line against the agent.
func (a *realAgent) lictor(args ...string) (code int, out, errOut string) {
	var stdout, stderr bytes.Buffer
	c := &cli.Console{In: strings.NewReader(""), Out: &stdout, Err: &stderr, Getenv: func(name string) string {
		if name == "CONSUL_HTTP_ADDR" {
			return a.HTTPAddrs()[0].String()
		}
		return ""
	}}
	code = run(a.t.Context(), c, args)
	return code, stdout.String(), stderr.String()
}
