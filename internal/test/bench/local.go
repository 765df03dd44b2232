//go:build linux

package main

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"time"
)

// agentHealth measures the endpoint that load balancers poll, beside the agent's other services.
func agentHealth(bin string, o options, r *report) error {
	a, err := single(bin, o)
	if err != nil {
		return err
	}
	defer a.stop()
	registered := 0
	for _, n := range []int{20, 2000} {
		for ; registered < n; registered++ {
			if err := registerLocally(a, fmt.Sprint("svc-", registered)); err != nil {
				return err
			}
		}
		err := measure(r, "agent-health", fmt.Sprint("beside ", n), []*agent{a}, func() (stat, error) {
			return httpLoad(a.http, o.clients, o.dur, func(b []byte, _, _ int) []byte { return get(b, "/v1/agent/health/service/name/svc-1") })
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func registerLocally(a *agent, name string) error {
	return a.put("/v1/agent/service/register", fmt.Sprintf(`{"Name": %q, "Port": 80, "Check": {"TTL": "1h", "Status": "passing"}}`, name))
}

const (
	// leavePool is the number of client agents that stay. From ten members on, gossip sends twice as many copies of a broadcast.
	leavePool    = 9
	leaveSamples = 5
	// leaveRest lets the gossip about a join or a failure end.
	leaveRest = 3 * time.Second
)

// leave times graceful stops and force-leaves in a pool of one server and ten client agents.
func leave(bin string, o options, r *report) error {
	server, err := single(bin, o)
	if err != nil {
		return err
	}
	defer server.stop()
	for i := range leavePool {
		c, err := joinClient(server, fmt.Sprint("c", i), o)
		if err != nil {
			return err
		}
		defer c.stop()
	}
	for _, row := range []struct {
		name, node string
		time       func(server, client *agent) (time.Duration, error)
	}{{"SIGTERM until DNS omits", "stopped", timeStop}, {"force-leave", "killed", timeForceLeave}} {
		var ms []float64
		for i := range leaveSamples {
			c, err := joinLeavingClient(server, fmt.Sprint(row.node, i), o)
			if err != nil {
				return err
			}
			elapsed, err := row.time(server, c)
			c.stop()
			if err != nil {
				return fmt.Errorf("%s: %w", row.name, err)
			}
			ms = append(ms, elapsed.Seconds()*1000)
		}
		r.add("leave", row.name, median(ms), "ms", "lower")
	}
	return nil
}

// joinLeavingClient starts a client agent that leaves on SIGTERM, and that has a service with its own name in DNS.
func joinLeavingClient(server *agent, name string, o options) (*agent, error) {
	c, err := start(server.Path, name, map[string]any{"retry_join": []string{server.Addr("serf_lan")}, "leave_on_terminate": true}, o.extra)
	if err != nil {
		return nil, err
	}
	err = c.ready(time.Minute)
	if err == nil {
		err = errors.Join(registerLocally(c, name), awaitDNS(server, name, true))
	}
	if err != nil {
		c.stop()
		return nil, err
	}
	time.Sleep(leaveRest)
	return c, nil
}

func timeStop(server, client *agent) (time.Duration, error) {
	stopped := make(chan error, 1)
	begin := time.Now()
	go func() { stopped <- client.Stop() }()
	err := awaitDNS(server, client.Name, false)
	elapsed := time.Since(begin)
	return elapsed, errors.Join(err, <-stopped)
}

func timeForceLeave(server, client *agent) (time.Duration, error) {
	client.Kill()
	if err := awaitDNS(server, client.Name, false); err != nil {
		return 0, err
	}
	time.Sleep(leaveRest)
	begin := time.Now()
	err := server.put("/v1/agent/force-leave/"+client.Name, "")
	return time.Since(begin), err
}

// awaitDNS queries an agent every 10 ms, until it lists a service or omits it.
func awaitDNS(a *agent, service string, listed bool) error {
	conn, err := net.Dial("udp", a.dns)
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(time.Minute)); err != nil {
		return err
	}
	query, response := dnsQuery(service+".service.consul", 1), make([]byte, 512)
	for {
		if _, err = conn.Write(query); err == nil {
			_, err = conn.Read(response)
		}
		if err != nil {
			return fmt.Errorf("wait for the DNS answer for %s to change: %w", service, err)
		}
		if answers := binary.BigEndian.Uint16(response[6:]); (answers > 0) == listed {
			return nil
		}
		time.Sleep(10 * time.Millisecond)
	}
}
