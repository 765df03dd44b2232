//go:build e2e && linux

package mistakes

import (
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"lictor/internal/foundation/problem"
	"lictor/internal/test/kit/proccluster"
)

// Without a mistake, no agent warns of a problem, and troubleshoot finds nothing. Absences are short here, so that a loaded machine
// cannot stretch them into outages. Package testcluster tests the longest ones in fake time.
func TestHealthyClusterStaysQuiet(t *testing.T) {
	t.Parallel()
	for name, secure := range map[string]bool{"plain": false, "TLS and ACLs": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSite(t)
			hosts := s.healthyHosts(secure)
			for _, h := range hosts {
				h.start()
			}
			s.expectQuiet("the first start", hosts)

			balancer := s.host(9)
			for round := range 10 {
				for _, h := range hosts {
					balancer.probePorts(h, round%2 == 1)
				}
				time.Sleep(2 * time.Second) // together, longer than it takes a problem to become persistent
			}
			for _, h := range hosts {
				h.drop("-p udp --dport 8301 -m statistic --mode nth --every 1000000 --packet 0") // only the next packet
			}
			proccluster.Must(t, hosts[0].Call("POST", "/v1/operator/raft/transfer-leader", nil, nil))
			s.expectQuiet("TCP probes, a lost packet and an election", hosts)

			for _, h := range hosts {
				h.put("/v1/agent/leave", nil)
				_, err := h.Wait(proccluster.Timeout)
				proccluster.Must(t, err)
				h.start().awaitVoters()
			}
			s.expectQuiet("a rolling restart with leave", hosts)

			for _, h := range hosts {
				h.start().awaitVoters()
			}
			s.expectQuiet("a rolling restart after kill -9", hosts)
		})
	}
}

// healthyHosts configures three servers and a client agent, each with a service, and with all ports open to other hosts.
func (s *site) healthyHosts(secure bool) (hosts []*host) {
	for i, kind := range []string{"server", "server", "server", "client"} {
		h := s.host(i+1, object{"client_addr": "0.0.0.0", "retry_join": []string{"10.0.0.1", "10.0.0.2", "10.0.0.3"},
			"services": []object{{"name": "web", "port": 8080}}})
		if kind == "server" {
			h.Set(object{"server": true, "bootstrap_expect": 3})
		} else {
			delete(h.Ports, "server")
			delete(h.Ports, "serf_wan")
		}
		if secure {
			h.Set(rpcTLS(s.certificate("ca", kind)))
			h.Set(acls(object{"agent": rootToken, "default": rootToken}))
			h.Set(object{"encrypt": "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s="})
			h.Ports["https"], h.Ports["grpc_tls"] = 8501, 8503
		}
		hosts = append(hosts, h)
	}
	return hosts
}

// probePorts connects to every port of the target and sends nothing, as a load balancer does. HAProxy resets such connections.
func (h *host) probePorts(target *host, reset bool) {
	for _, port := range target.Ports {
		conn, err := h.dial(h.t.Context(), "tcp", fmt.Sprint(target.address, ":", port))
		proccluster.Must(h.t, err)
		if reset {
			proccluster.Must(h.t, conn.(*net.TCPConn).SetLinger(0))
		}
		conn.Close()
	}
}

// awaitVoters waits until the cluster can lose a server again.
func (h *host) awaitVoters() {
	h.ready()
	h.site.eventually("there are three healthy voters", func() error {
		var health struct{ FailureTolerance int }
		if err := h.Call("GET", "/v1/operator/autopilot/health", nil, &health); err != nil {
			return err
		}
		if health.FailureTolerance != 1 {
			return fmt.Errorf("the failure tolerance is %d", health.FailureTolerance)
		}
		return nil
	})
}

func (s *site) expectQuiet(event string, hosts []*host) {
	s.t.Helper()
	for _, h := range hosts {
		h.awaitVoters()
		s.eventually(h.Name+" lists no problem and troubleshoot finds nothing after "+event, h.hasNoFindings)
	}
	for _, h := range hosts {
		for _, line := range h.logLines() {
			if isTrackerLine(line) {
				s.t.Fatalf("after %s, %s has logged: %s", event, h.Name, line)
			}
		}
		var metrics struct {
			Gauges []struct {
				Name   string
				Labels map[string]string
			}
		}
		proccluster.Must(s.t, h.Call("GET", "/v1/agent/metrics", nil, &metrics))
		for _, g := range metrics.Gauges {
			if strings.HasSuffix(g.Name, ".agent.problems") { // it exists only once a problem has been persistent
				s.t.Fatalf("after %s, %s has the gauge %v", event, h.Name, g)
			}
		}
	}
}

func (h *host) hasNoFindings() error {
	problems, err := h.problems()
	if err != nil {
		return err
	}
	if len(problems) > 0 {
		return fmt.Errorf("it lists %+v", problems)
	}
	for _, args := range [][]string{{"troubleshoot", "leader"}, {"troubleshoot", "service", "web"}} {
		output, err := h.CLI(args...).Run()
		if err != nil {
			return err
		}
		if regexp.MustCompile(`(?m)^(FOUND |note |log +agent.server.raft)`).MatchString(output) {
			return fmt.Errorf("%s prints:\n%s", args, output)
		}
	}
	return nil
}

// isTrackerLine reports whether a line is about a problem that a healthy agent never logs. Others have a line for their first failure.
func isTrackerLine(line string) bool {
	return slices.ContainsFunc(problem.Kinds(), func(k problem.Kind) bool {
		return (k.Quiet || k.After == problem.AtOnce) && slices.Contains(strings.Fields(line), problem.Attribute+"="+string(k.Code))
	})
}
