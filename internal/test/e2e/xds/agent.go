package main

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"strings"
	"time"

	"lictor/internal/test/kit/proccluster"
	"lictor/internal/test/kit/ready"
)

// outboundPort is the port of a transparent proxy's listener. No agent may get it, because the normalizer would replace it.
const outboundPort = 15001

// portNames are the ports that scenarios can name, and that the normalizer replaces.
var portNames = []string{"http", "grpc", "server", "serf_lan", "serf_wan", "expose_min_port"}

// An agent is one process of the binary under test.
type agent struct{ *proccluster.Agent }

// openAgent configures a server in dir. The caller must call Close.
func openAgent(bin, name, dir, token string) (agent, error) {
	a, err := proccluster.OpenAgent(name, dir)
	if err != nil {
		return agent{}, err
	}
	for _, port := range portNames {
		for a.Ports[port] <= 0 || a.Ports[port] == outboundPort {
			if err := a.ReservePorts(port); err != nil {
				a.Close()
				return agent{}, err
			}
		}
	}
	a.Ports["dns"], a.Ports["expose_max_port"] = -1, a.Ports["expose_min_port"]+1
	a.Path, a.Dir, a.Token = bin, a.WorkDir, token
	a.URL, a.HTTP.Timeout = "http://"+a.Addr("http"), 15*time.Second
	a.Set(map[string]any{
		"server":               true,
		"datacenter":           "dc1",
		"primary_datacenter":   "dc1",
		"log_level":            "DEBUG",
		"disable_update_check": true,
		"performance":          map[string]any{"raft_multiplier": 1},
		"connect":              map[string]any{"enabled": true},
	})
	return agent{a}, nil
}

// ready waits for HTTP, briefly for the gRPC port, then for a leader, the node's registration and the CA.
func (a agent) ready(ctx context.Context) error {
	if err := a.awaitText(ctx, "/v1/status/leader", ""); err != nil {
		return err
	}
	err := a.Await(time.Second, func() error {
		conn, err := net.DialTimeout("tcp", a.Addr("grpc"), time.Second)
		if err != nil {
			return fmt.Errorf("nothing listens on ports.grpc: %w", err)
		}
		return conn.Close()
	})
	if err != nil {
		return err
	}
	if err := a.Await(30*time.Second, func() error { return ready.Check(a.Body) }); err != nil {
		return err
	}
	if err := a.awaitText(ctx, "/v1/catalog/nodes", a.Name); err != nil {
		return err
	}
	return a.awaitText(ctx, "/v1/connect/ca/roots", "CERTIFICATE")
}

func (a agent) awaitText(ctx context.Context, path, text string) error {
	return a.Await(30*time.Second, proccluster.Every(pollEvery, func() error {
		response, err := a.Do(ctx, "GET", path, "")
		if err == nil && !strings.Contains(response.Body, text) {
			err = fmt.Errorf("no %s in %s", text, path)
		}
		return cmp.Or(proccluster.Permanent(ctx.Err()), err)
	}))
}
