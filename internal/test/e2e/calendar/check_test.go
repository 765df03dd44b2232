//go:build e2e && linux

package calendar

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"lictor/internal/foundation/problem"
	"lictor/internal/test/kit/proccluster"
)

// A condition is one thing that must work after each step.
type condition struct {
	description string // completes "waiting until"
	test        func() error
}

// require adds a condition to every later check.
func (c *cluster) require(description string, test func() error) {
	c.checks = append(c.checks, condition{description, test})
}

// check waits until everything works on the hosts that are up, which must take at most two minutes. No agent may list a persistent
// problem, except with the allowed codes. The step completes a sentence, as in "after a year".
func (s *site) check(step string, allowed ...problem.Code) {
	s.t.Helper()
	s.checkWithin(2*time.Minute, step, allowed...)
}

// checkWithin is check with another limit.
func (s *site) checkWithin(limit time.Duration, step string, allowed ...problem.Code) {
	s.t.Helper()
	start := time.Now()
	var slowest condition
	var longest time.Duration
	for _, cond := range s.conditions(allowed) {
		began := time.Now()
		err := proccluster.Poll(limit-time.Since(start), proccluster.Every(pollInterval, func() error {
			for _, h := range s.hosts {
				h.supervise()
			}
			return cond.test()
		}))
		if err != nil {
			s.t.Fatalf("%s, at %s: waiting until %s: %v", step, s.now().UTC().Format(time.DateTime), cond.description, err)
		}
		if took := time.Since(began); took > longest {
			slowest, longest = cond, took
		}
	}
	for _, h := range s.hosts {
		h.booting = false
	}
	s.t.Logf("%s: passed in %.0f s, with %.0f s until %s", step, time.Since(start).Seconds(), longest.Seconds(), slowest.description)
}

// conditions lists the problems last, because they end only once the rest works.
func (s *site) conditions(allowed []problem.Code) []condition {
	var work, quiet []condition
	for _, c := range s.clusters {
		hosts := up(c.hosts())
		if len(hosts) == 0 {
			continue
		}
		for _, h := range hosts {
			work = append(work, condition{h.String() + " takes a write", h.writes})
		}
		for _, h := range hosts {
			work = append(work, condition{h.String() + " knows all members", h.knowsMembers}, condition{h.String() + " resolves the servers", h.resolves})
			quiet = append(quiet, condition{h.String() + " has no persistent problem", func() error { return h.hasNoProblem(allowed) }})
		}
		work = append(work, condition{"all servers of " + c.dnsName() + " vote", c.serversVote}, condition{c.dnsName() + " has a backup", c.hasBackup})
		work = append(work, c.checks...)
	}
	return append(work, quiet...)
}

// writes writes a key with the CLI, which verifies the agent's certificate by the host's clock, and reads it back.
func (h *host) writes() error {
	key, value := "probe/"+h.name, fmt.Sprint(time.Now().UnixNano())
	if _, err := h.command("lictor", "kv", "put", key, value).Run(); err != nil {
		return err
	}
	got, err := h.api().Get(key)
	return cmp.Or(err, expect(got == value, "%s is %q, want %q", key, got, value))
}

func (h *host) knowsMembers() error {
	alive, err := h.aliveMembers()
	return cmp.Or(err, sameAddrs(alive, up(h.cluster.hosts())))
}

// aliveMembers returns the addresses of the members that the agent considers alive.
func (h *host) aliveMembers() (alive []string, err error) {
	var members []struct {
		Addr   string
		Status int
	}
	err = h.api().Call("GET", "/v1/agent/members", nil, &members)
	for _, m := range members {
		if m.Status == 1 {
			alive = append(alive, m.Addr)
		}
	}
	return alive, err
}

func (h *host) resolves() error {
	found, err := h.lookup("consul.service.consul.")
	return cmp.Or(err, sameAddrs(found, up(h.cluster.servers)))
}

// lookup returns the addresses that the host's agent has for a DNS name.
func (h *host) lookup(name string) (found []string, err error) {
	ctx, cancel := context.WithTimeout(h.t.Context(), 5*time.Second)
	defer cancel()
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) { return h.dial(ctx, "tcp", "127.0.0.1:8600") }
	ips, err := (&net.Resolver{PreferGo: true, Dial: dial}).LookupIP(ctx, "ip4", name)
	for _, ip := range ips {
		found = append(found, ip.String())
	}
	return found, err
}

func (c *cluster) serversVote() error {
	var raft struct {
		Servers []struct {
			Address string
			Voter   bool
		}
	}
	if err := up(c.hosts())[0].api().Call("GET", "/v1/operator/raft/configuration", nil, &raft); err != nil {
		return err
	}
	var voters []string
	for _, server := range raft.Servers {
		addr, _, _ := strings.Cut(server.Address, ":")
		absent := slices.ContainsFunc(c.servers, func(h *host) bool { return h.addr == addr && h.state != running })
		if server.Voter && !absent {
			voters = append(voters, addr)
		}
	}
	return sameAddrs(voters, up(c.servers))
}

// hasBackup requires a backup from the last three hours, because the check's status may be from before a jump.
func (c *cluster) hasBackup() error {
	var newest time.Time
	for _, h := range c.servers {
		files, _ := filepath.Glob(h.path("/var/backups/lictor/*.snap")) // the pattern is valid
		for _, file := range files {
			if at, err := time.Parse("-20060102T150405.000Z.snap", file[strings.LastIndex(file, "-"):]); err == nil && at.After(newest) {
				newest = at
			}
		}
	}
	if c.site.now().Sub(newest) > 3*time.Hour {
		return fmt.Errorf("the newest is from %s", newest)
	}
	var checks []struct{ Node, Status, Output string }
	err := up(c.hosts())[0].api().Call("GET", "/v1/health/checks/consul-snapshot", nil, &checks)
	passing := len(checks) > 0
	for _, check := range checks {
		passing = passing && check.Status == "passing"
	}
	return cmp.Or(err, expect(passing, "the checks are %+v", checks))
}

// handshakeProblems are what a listener reports when it rejects a peer's certificate, or the peer rejects the listener's.
var handshakeProblems = []problem.Code{
	problem.HTTPSRefused,
	problem.RPCRefused,
	problem.RPCHandshakeFailed,
	problem.GRPCRefused,
	problem.GRPCCertificateRejected,
}

// hasNoProblem ignores refusals that have stopped. A listener learns of no recovery, so the agent lists them for five more minutes.
func (h *host) hasNoProblem(allowed []problem.Code) error {
	problems, err := h.problems()
	problems = slices.DeleteFunc(problems, func(p problem.Problem) bool {
		refusal := slices.Contains(handshakeProblems, p.Code)
		return !p.Persistent || slices.Contains(allowed, p.Code) || (refusal && h.clock.Now().Sub(p.Last).Abs() > 20*time.Second)
	})
	return cmp.Or(err, expect(len(problems) == 0, "it lists %+v", problems))
}

func (h *host) problems() (problems []problem.Problem, err error) {
	err = h.api().Call("GET", "/v1/agent/problems", nil, &problems)
	return problems, err
}

func sameAddrs(got []string, hosts []*host) error {
	got, want := slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(addrs(hosts)))
	return expect(slices.Equal(got, want), "got %v, want %v", got, want)
}

func addrs(hosts []*host) (list []string) {
	for _, h := range hosts {
		list = append(list, h.addr)
	}
	return list
}
