package testcluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"lictor/internal/foundation/problem"
	"lictor/internal/test/kit/tier"
)

const (
	quietRecoveryToken = "7d1b5c3e-4f0a-4c55-8d2e-6a9b0c1d2e3f"

	// quietConfig restores the default timeouts, which make outages longer, and gives each agent a service to sync.
	quietConfig = `log_level = "info" retry_interval = "30s" performance { raft_multiplier = 5 leave_drain_time = "5s" }
		services { name = "web" port = 8080 }`

	quietSecureConfig = aclDenyConfig + ` acl { tokens { agent_recovery = "` + quietRecoveryToken + `" } }
		encrypt = "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s="`

	// briefAbsence is just under the time for which a restart must cause no warning.
	briefAbsence = 14500 * time.Millisecond
)

// A quietWatch passes time in healthy datacenters, and fails the test when an agent warns of a problem.
type quietWatch struct {
	testing.TB
	clusters []*Cluster
	event    string
	requests sync.WaitGroup
	reported map[string]bool
}

func (w *quietWatch) running() (nodes []*Node) {
	for _, c := range w.clusters {
		nodes = append(nodes, c.Running()...)
	}
	return nodes
}

// problems uses the recovery token, which needs no server.
func (w *quietWatch) problems(n *Node) (problems []problem.Problem) {
	r := n.Request("GET", "/v1/agent/problems?token="+quietRecoveryToken, "")
	if err := json.Unmarshal([]byte(r.Body), &problems); err != nil {
		w.Fatalf("problems of %s: %d %s", n.Name, r.Status, r.Body)
	}
	return problems
}

func (w *quietWatch) failOnce(key, format string, args ...any) {
	if !w.reported[key] {
		w.reported[key] = true
		w.Errorf("%s: %s", w.event, fmt.Sprintf(format, args...))
	}
}

// pass advances time, while an application reads through each agent once a second.
func (w *quietWatch) pass(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(min(time.Second, time.Until(end))) {
		for _, n := range w.running() {
			handler := n.Handler()
			w.requests.Go(func() {
				ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
				defer cancel()
				handler.ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, "GET", "/v1/health/service/web", nil))
			})
			for _, p := range w.problems(n) {
				if p.Persistent && p.CausedBy == "" { // the gauge counts it
					w.failOnce(fmt.Sprint(n.Name, p.Code, p.Since), "%s has a persistent problem: %+v", n.Name, p)
				}
			}
		}
	}
}

// await is pass until no agent lacks something. lack returns nil if nothing is missing.
func (w *quietWatch) await(limit time.Duration, lack func(n *Node) error) {
	start := time.Now()
	for _, n := range w.running() {
		for err := lack(n); err != nil; err = lack(n) {
			if time.Since(start) > limit {
				w.Errorf("%s: after %s, %s %v", w.event, limit, n.Name, err)
				break
			}
			w.pass(time.Second)
		}
	}
}

// awaitServing waits for what an operator checks before restarting the next agent.
func (w *quietWatch) awaitServing() {
	w.await(waitTimeout, func(n *Node) error {
		leader := n.cluster.leader()
		if leader == nil || !n.seesAlive(n.cluster.Running()) || len(leader.voters()) != len(n.cluster.servers()) {
			return errors.New("lacks a leader, a member or a voter")
		}
		return nil
	})
}

// expectQuiet runs an event. It requires that no agent warns, and that every listed problem ends soon afterwards.
func (w *quietWatch) expectQuiet(event string, run func()) {
	w.event = event
	run()
	w.awaitServing()
	w.pass(20 * time.Second)
	w.await(20*time.Second, func(n *Node) error {
		if problems := w.problems(n); len(problems) > 0 {
			return fmt.Errorf("still lists %+v", problems)
		}
		return nil
	})
	for _, n := range w.running() {
		for line := range strings.Lines(n.log.String()) {
			if isTrackerLine(line) {
				w.failOnce(n.Name+line, "%s logged: %s", n.Name, line)
			}
		}
	}
}

// expectOnlyStartupWarnings requires that troubleshoot would print no line of a log.
func (w *quietWatch) expectOnlyStartupWarnings() {
	for _, n := range w.running() {
		for _, warning := range n.recentWarnings(quietRecoveryToken) {
			if !warning.Startup {
				w.Errorf("%s logged after its start: %+v", n.Name, warning)
			}
		}
	}
}

// isTrackerLine reports whether a line is about a problem that a healthy agent never logs. Others have a line for their first failure.
func isTrackerLine(line string) bool {
	return slices.ContainsFunc(problem.Kinds(), func(k problem.Kind) bool {
		return (k.Quiet || k.After == problem.AtOnce) && slices.Contains(strings.Fields(line), problem.Attribute+"="+string(k.Code))
	})
}

func watchQuiet(t testing.TB, clusters []*Cluster, scenario func(w *quietWatch)) {
	w := &quietWatch{TB: t, clusters: clusters, reported: map[string]bool{}}
	defer w.requests.Wait()
	scenario(w)
}

// restartAll restarts one agent after another, each as soon as the one before serves again.
func (w *quietWatch) restartAll(how string, stop func(*Node)) {
	w.expectQuiet("a rolling restart "+how, func() {
		for _, n := range w.running() {
			stop(n)
			w.pass(briefAbsence)
			n.Start()
			w.awaitServing()
		}
	})
}

// probePorts connects to each port between agents and sends nothing, as a load balancer does.
func (w *quietWatch) probePorts(c *Cluster) {
	const balancer = "10.0.99.1"
	for round := range 20 {
		for _, n := range c.Running() {
			ports := []string{"8301"}
			if n.Server {
				ports = append(ports, "8300", "8302")
			}
			for _, port := range ports {
				conn, err := c.Net.Host(balancer).Dial(context.Background(), n.Addr+":"+port)
				if err != nil {
					w.Fatalf("probe %s: %v", n.Name, err)
				}
				if round%2 == 1 { // HAProxy resets its probes
					c.Sleep(10 * time.Millisecond)
					c.Net.Reset(balancer)
				}
				conn.Close()
			}
		}
		w.pass(2 * time.Second)
	}
}

// Nothing that happens in a healthy cluster causes a warning, a gauge above zero or a problem that stays listed.
func TestHealthyClusterStaysQuiet(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name    string
		servers int
		secure  bool
		how     string
		stop    func(*Node)
	}{
		{"plain", 3, false, "after kill -9", (*Node).Crash},
		{"TLS and ACLs", 3, true, "after power failures", (*Node).Kill},
		{"one server", 1, true, "without leave", (*Node).Shutdown},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			Run(t, 0, 0, quietConfig, func(c *Cluster) {
				issuer := newCertIssuer(c)
				add := func(name, kind string, hcl ...string) {
					if tc.secure {
						hcl = append(hcl, quietSecureConfig, issuer.issue(name, kind, "dc1"))
					}
					c.newNode(name, kind == "server", hcl...)
				}
				add("c1", "client")
				for i := range tc.servers {
					add(fmt.Sprint("s", i+1), "server", fmt.Sprint("bootstrap_expect = ", tc.servers))
				}
				add("c2", "client")
				for _, n := range c.all {
					n.RetryJoin = []string{"10.0.0.2", "10.0.0.3", "10.0.0.4"}[:tc.servers]
				}

				watchQuiet(c, []*Cluster{c}, func(w *quietWatch) {
					w.expectQuiet("the first start", func() {
						for _, n := range c.all {
							n.Start()
							w.pass(4 * time.Second)
						}
					})
					w.pass(2 * time.Minute)
					w.expectOnlyStartupWarnings()
					w.expectQuiet("TCP probes", func() { w.probePorts(c) })
					w.expectOnlyStartupWarnings()
					w.expectQuiet("lost packets", func() {
						c.Cut(c.Leader())
						w.pass(time.Second) // the interval of gossip's probes
						c.Heal()
					})
					if tc.servers > 1 {
						w.expectQuiet("an election", func() {
							if r := c.Leader().Request("POST", "/v1/operator/raft/transfer-leader", ""); !r.OK() {
								c.Fatalf("transfer leadership: %d %s", r.Status, r.Body)
							}
						})
						w.restartAll("with leave", (*Node).Quit)
					}
					w.restartAll(tc.how, tc.stop)
				})
			})
		})
	}
}

// Replication and the other loops between datacenters are quiet as well.
func TestHealthyFederationStaysQuiet(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	replication := ` primary_datacenter = "dc1" acl { enable_token_replication = true tokens { replication = "` + managementToken + `" } }`
	Federate(t, 2, 3, 0, quietConfig+"\n"+quietSecureConfig+replication, func(f *Federation) {
		watchQuiet(f, f.All, func(w *quietWatch) {
			w.expectQuiet("the first start", func() {})
			w.expectOnlyStartupWarnings()
			w.restartAll("after kill -9", (*Node).Crash)
		})
	})
}
