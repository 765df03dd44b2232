package testcluster

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"lictor/internal/foundation/fanout"
	"lictor/internal/foundation/reason"
)

// turnTiming is the default timing of Raft, with which a server needs no turn after 20 s without a leader.
const turnTiming = `performance { raft_multiplier = 5 }`

// requestStop sends a request such as "restart" or "leave?force". It does not stop the agent.
func (n *Node) requestStop(path string) Response {
	n.NewRelease.Store(true)
	return n.Request("PUT", "/v1/agent/"+path, "")
}

// requireTurn requires that a request of requestStop succeeds, and stops the agent.
func (n *Node) requireTurn(path string) {
	n.cluster.Helper()
	if r := n.requestStop(path); !r.OK() {
		n.cluster.Fatalf("%s at %s: %d %s", path, n.Name, r.Status, r.Body)
	}
	n.Shutdown()
}

// requireNoTurn requires that a request of requestStop waits, and is refused because of another server.
func (n *Node) requireNoTurn(path string, notReady *Node) {
	n.cluster.Helper()
	start := time.Now()
	r := n.requestStop(path)
	if took := time.Since(start); took < 5*time.Second || took > 8*time.Second {
		n.cluster.Errorf("%s at %s took %s", path, n.Name, took)
	}
	n.checkRefusal(r, notReady)
}

func (n *Node) checkRefusal(r Response, notReady *Node) {
	n.cluster.Helper()
	kind, subject := reason.FromResponse(r.Header, r.Body)
	named := strings.Contains(subject, notReady.Name) && strings.Contains(r.Body, notReady.Name+" is not ready")
	if r.Status != http.StatusConflict || kind != reason.QuorumAtRisk || !named || !strings.Contains(r.Body, "-force") {
		n.cluster.Fatalf("%s must wait for %s, got %d %s (%s): %s", n.Name, notReady.Name, r.Status, kind, subject, r.Body)
	}
}

// readyVoters waits until all running servers are voters that have caught up, and returns them with the leader first.
func (c *Cluster) readyVoters() []*Node {
	c.Helper()
	for _, n := range c.servers() {
		c.Eventually(n.Name+" is a ready voter", func() bool { return n.Request("GET", "/v1/agent/ready?voter", "").OK() })
	}
	leader := c.Leader()
	return append([]*Node{leader}, slices.DeleteFunc(c.servers(), func(n *Node) bool { return n == leader })...)
}

// voterFaults make a voter useless for the quorum.
var voterFaults = map[string]func(n *Node){
	"killed":    (*Node).Crash,
	"power cut": (*Node).Kill,
	"full disk": func(n *Node) {
		n.Disk.SetFull(true)
		n.cluster.Leader().Put("fills", "the disk")
		n.cluster.Sleep(time.Second)
	},
}

// repairVoter undoes one of voterFaults.
func (n *Node) repairVoter() {
	n.Disk.SetFull(false)
	if n.running {
		n.Crash()
	}
	n.Start()
}

// With latency, both voters have sent their requests before either gets the other's.
func TestTurnGoesToOneOfTwoVotersThatAskAtOnce(t *testing.T) {
	t.Parallel()
	for _, size := range []int{3, 5} {
		t.Run(fmt.Sprint(size, " voters"), func(t *testing.T) {
			Run(t, size, 0, turnTiming, func(c *Cluster) {
				for first, latency := range []time.Duration{10 * time.Millisecond, 0} { // the leader and a follower, then two followers
					pair := c.readyVoters()[first : first+2]
					c.Net.Latency(latency)
					responses, _ := fanout.Call(pair, func(n *Node) (Response, error) { return n.requestStop("restart"), nil })
					i := slices.IndexFunc(responses, Response.OK)
					if i < 0 {
						c.Fatalf("neither voter got the turn: %v", responses)
					}
					winner, loser := pair[i], pair[1-i]
					loser.checkRefusal(responses[1-i], winner)
					winner.Shutdown()
					winner.Start()
					loser.requireTurn("restart")
					loser.Start()
				}
			})
		})
	}
}

func TestTurnsKeepWritesWorkingWhileAllServersRestart(t *testing.T) {
	t.Parallel()
	Run(t, 3, 1, turnTiming, func(c *Cluster) {
		servers, client := c.readyVoters(), c.Node("c1")
		c.Net.Latency(2 * time.Millisecond)
		var work sync.WaitGroup
		var done atomic.Bool
		defer work.Wait()
		defer done.Store(true)
		work.Go(func() {
			for ; !done.Load(); c.Sleep(100 * time.Millisecond) {
				client.requireResponse(time.Second, "PUT /v1/kv/load", http.StatusOK, "true")
			}
		})
		turns := make(chan *Node, len(servers))
		for _, n := range servers {
			work.Go(func() {
				for !done.Load() && !n.requestStop("restart").OK() {
					c.Sleep(100 * time.Millisecond)
				}
				turns <- n
			})
		}
		for range servers {
			var n *Node
			select {
			case n = <-turns:
			case <-time.After(time.Minute):
				c.Fatal("no server got a turn")
			}
			n.Shutdown()
			c.Sleep(7 * time.Second)
			if len(turns) > 0 {
				c.Fatalf("another server got a turn while %s was down", n.Name)
			}
			n.Start()
		}
	})
}

func TestTurnsLetTwoVotersLeaveAtOnce(t *testing.T) {
	t.Parallel()
	Run(t, 3, 0, turnTiming, func(c *Cluster) {
		servers := c.readyVoters()
		c.Net.Latency(10 * time.Millisecond)
		responses, _ := fanout.Call(servers[:2], func(n *Node) (Response, error) { return n.requestStop("leave"), nil })
		for i, r := range responses {
			if !r.OK() {
				c.Errorf("leave at %s: %d %s", servers[i].Name, r.Status, r.Body)
			}
			servers[i].Shutdown()
		}
		servers[2].Put("alone", "1")
	})
}

func TestTurnIsRefusedBesideBrokenVoter(t *testing.T) {
	t.Parallel()
	for name, inject := range voterFaults {
		t.Run(name, func(t *testing.T) {
			Run(t, 3, 0, turnTiming, func(c *Cluster) {
				servers := c.readyVoters()
				leader, follower, broken := servers[0], servers[1], servers[2]
				inject(broken)
				follower.requireNoTurn("leave", broken)
				leader.requireNoTurn("restart", broken)
				c.Sleep(time.Minute) // gossip declares a dead server failed
				leader.requireNoTurn("leave?force=false", broken)
				follower.requireNoTurn("restart?force=false", broken)
				follower.Put("still", "works")

				broken.repairVoter()
				c.readyVoters()
				follower.requireTurn("restart") // a refusal leaves no mark
				follower.Start()
			})
		})
	}
}

func TestTurnIsSkippedWithForce(t *testing.T) {
	t.Parallel()
	for _, path := range []string{"restart?force", "leave?force"} {
		t.Run(path, func(t *testing.T) {
			Run(t, 3, 0, turnTiming, func(c *Cluster) {
				servers := c.readyVoters()
				servers[2].Crash()
				servers[1].requireTurn(path)
				servers[1].Start()
				servers[1].PutWithRetry("quorum", "restored")
			})
		})
	}
}

func TestTurnWaitsForForcedRestart(t *testing.T) {
	t.Parallel()
	Run(t, 3, 0, turnTiming, func(c *Cluster) {
		servers := c.readyVoters()
		if r := servers[1].requestStop("restart?force"); !r.OK() {
			c.Fatalf("%d %s", r.Status, r.Body)
		}
		servers[2].requireNoTurn("leave", servers[1])
	})
}

func TestTurnIsNeededInElectionButNotInOutage(t *testing.T) {
	t.Parallel()
	Run(t, 3, 0, turnTiming, func(c *Cluster) {
		servers := c.readyVoters()
		leader, a, b := servers[0], servers[1], servers[2]
		leader.Kill()
		b.Kill()
		a.requireNoTurn("restart", leader)
		a.requireNoTurn("leave", b)
		c.Sleep(11 * time.Second)
		a.requireTurn("restart")
		for _, n := range servers {
			n.Start()
		}
	})
}

func TestTurnIsNotNeededWithoutVote(t *testing.T) {
	t.Parallel()
	Run(t, 3, 1, turnTiming, func(c *Cluster) {
		servers := c.readyVoters()
		others := []*Node{c.Node("c1"), c.Add("replica", true, "read_replica = true")}
		c.WaitStable()
		servers[2].Crash()
		for _, n := range others {
			n.requireTurn("restart")
			n.Start()
			c.Eventually(n.Name+" is ready", func() bool { return n.Request("GET", "/v1/agent/ready", "").OK() })
			n.requireTurn("leave")
		}
	})
}

// One or two voters can never spare one for a restart. But of two, one can leave only if the other is ready.
func TestTurnInSmallCluster(t *testing.T) {
	t.Parallel()
	Run(t, 2, 0, turnTiming, func(c *Cluster) {
		servers := c.readyVoters()
		a, b := servers[0], servers[1]
		b.Crash()
		a.requireNoTurn("leave", b)
		a.requireTurn("restart")
		a.Start()
		b.Start()
		c.readyVoters()
		b.requireTurn("leave")
		a.requireTurn("restart")
		a.Start()
		c.readyVoters()
		a.requireTurn("leave")
		a.Start()
	})
}

func TestTurnAmongFiveVotersWaitsOnlyForLiveOnes(t *testing.T) {
	t.Parallel()
	Run(t, 5, 0, turnTiming, func(c *Cluster) {
		servers := c.readyVoters()
		n, broken := servers[1], servers[4]
		voterFaults["full disk"](broken)
		n.requireNoTurn("restart", broken)
		broken.Crash()
		c.WaitStable()
		n.requireTurn("restart")
		n.Start()
	})
}

// After a mistake in a gossip key or port, servers consider each other failed, but Raft works. A restart is the repair.
func TestTurnAsksVotersThatFailedOnlyInGossip(t *testing.T) {
	t.Parallel()
	Run(t, 3, 0, turnTiming, func(c *Cluster) {
		servers := c.readyVoters()
		other, isolated := servers[1], servers[2]
		c.blockGossip(isolated)
		c.Sleep(time.Minute)
		isolated.requireNoTurn("leave", other) // the leader would not learn of it
		other.requireTurn("restart")
		isolated.requireNoTurn("restart", other)
		other.Start()
		c.readyVoters()
		isolated.requireTurn("restart")
		c.Heal()
		isolated.Start()
	})
}

func TestTurnRequestEndsWithItsClient(t *testing.T) {
	t.Parallel()
	Run(t, 3, 0, turnTiming, func(c *Cluster) {
		servers := c.readyVoters()
		n, dead := servers[1], servers[2]
		dead.Crash()
		n.NewRelease.Store(true)
		start := time.Now()
		if r := n.requestWithin(time.Second, "PUT", "/v1/agent/restart", ""); r.OK() || time.Since(start) > time.Second {
			c.Errorf("got %d after %s", r.Status, time.Since(start))
		}
		dead.Start()
		c.Sleep(time.Minute)
		n.requireResponse(time.Second, "GET /v1/agent/ready", http.StatusOK, "")
	})
}

// An invalid configuration is reported without a wait, and the files are validated again just before the restart.
func TestTurnWaitDoesNotRepeatValidation(t *testing.T) {
	t.Parallel()
	Run(t, 3, 0, turnTiming, func(c *Cluster) {
		servers := c.readyVoters()
		n, dead := servers[1], servers[2]
		dead.Crash()
		n.requireResponse(time.Second, "PUT /v1/agent/restart", http.StatusConflict, "no new release")
		for range 3 {
			n.requireNoTurn("restart", dead)
		}
		if got := n.validations.Load(); got != 1 {
			c.Errorf("%d validations during the wait, want 1", got)
		}
		dead.Start()
		c.Eventually("the restart is accepted", func() bool { return n.requestStop("restart").OK() })
		if got := n.validations.Load(); got < 2 {
			c.Error("the agent did not validate again before it restarted")
		}
	})
}

// A signal takes no turn. If the leader removed the server, the other two voters could not commit that, or elect a leader again.
func TestVoterThatLeftBesideBrokenVoterRestoresQuorum(t *testing.T) {
	t.Parallel()
	for name, inject := range voterFaults {
		t.Run(name, func(t *testing.T) {
			Run(t, 3, 0, turnTiming, func(c *Cluster) {
				servers := c.readyVoters()
				leader, follower, broken := servers[0], servers[1], servers[2]
				inject(broken)
				follower.Quit()
				follower.Start()
				leader.PutWithRetry("quorum", "restored")
				broken.repairVoter()
			})
		})
	}
}

func TestVoterIsNotDemotedBesideDeadVoter(t *testing.T) {
	t.Parallel()
	Run(t, 3, 0, turnTiming, func(c *Cluster) {
		servers := c.readyVoters()
		leader, replica, dead := servers[0], servers[1], servers[2]
		replica.Shutdown()
		leader.Put("newer", "log") // so that the replica cannot win the election
		dead.Crash()
		replica.Settings = "read_replica = true"
		replica.Start()
		c.Sleep(time.Minute)
		leader.PutWithRetry("still", "works")
		dead.Start()
		c.Eventually("the replica is demoted", func() bool { return len(c.Voters()) == 2 })
	})
}
