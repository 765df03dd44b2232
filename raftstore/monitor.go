package raftstore

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/telemetry"
)

const (
	probeInterval   = 5 * time.Second // between rounds while the leader passes its probes
	minProbeTimeout = 2 * time.Second
	promptFraction  = 4 // a prompt response takes less than this fraction of the timeout
)

// A peerMonitor probes the other servers, and starts a failover if this server outperforms the leader. Heartbeats do not show that a
// leader works: they are small, need no disk and use the leader's own connections.
type peerMonitor struct {
	node    *Node
	last    atomic.Pointer[probeRound] // nil before the first round
	backoff replacementBackoff         // only run uses it
	hold    overloadHold               // only run uses it
}

// A probeRound is the result of probing the servers once.
type probeRound struct {
	view        peerView
	replaceTerm uint64 // the term whose leader this server should replace, or 0
}

func (m *peerMonitor) view() peerView {
	if round := m.last.Load(); round != nil {
		return round.view
	}
	return nil
}

// leaderDegraded reports whether the last round found that this server should replace the current leader.
func (m *peerMonitor) leaderDegraded() bool {
	round := m.last.Load()
	return round != nil && round.replaceTerm != 0 && round.replaceTerm == m.node.raft.CurrentTerm()
}

var errDegraded = errors.New("vote refused: a quorum of healthy servers finds the candidate slow or unreachable")

// refusesVote reports whether this server outperforms a candidate. The quorum that agrees can elect one of its own.
func (m *peerMonitor) refusesVote(candidate []byte) bool {
	return m.view().outperforms(m.node.ID, string(candidate), m.node.store.Membership())
}

// timeout limits a probe. probeStreak of them outlast the heartbeat timeout, so that a pause that Raft tolerates degrades no server.
func (m *peerMonitor) timeout() time.Duration {
	return max(minProbeTimeout, m.node.HeartbeatTimeout*2/5)
}

// run probes in rounds until Stop.
func (m *peerMonitor) run() {
	n := m.node
	for next := time.Now().Add(probeInterval); n.sleep(time.Until(next)); {
		start, before, term := time.Now(), m.view(), n.raft.CurrentTerm()
		_, id := n.raft.LeaderWithID()
		leader := string(id)
		round := &probeRound{view: m.probeAll(m.targets(leader, before), before)}
		if n.ctx.Err() != nil {
			return
		}
		suspected := leader == "" || round.view.suspects(leader)
		m.backoff.observe(start, suspected)
		m.hold.observe(start, suspected)
		if m.shouldReplace(start, leaderTerm{id, term}, round.view) {
			round.replaceTerm = term
		}
		m.last.Store(round)
		if round.replaceTerm != 0 {
			n.failover.suspect()
		}
		m.logChanges(before, round.view, leader)
		m.reportProblems(before, round.view)
		if next = start.Add(max(probeInterval, m.timeout())); suspected {
			next = start.Add(m.timeout())
		}
	}
}

// shouldReplace decides whether this server supports replacing the leader, and records that.
func (m *peerMonitor) shouldReplace(now time.Time, leader leaderTerm, view peerView) bool {
	n, id := m.node, string(leader.id)
	if !view.outperforms(n.ID, id, n.store.Membership()) {
		return false
	}
	if view[id].reason == reasonDisk || !m.acceptsConnections(leader.id) {
		return m.backoff.allow(now, leader.term)
	}
	if m.hold.detect(now, view) {
		n.Log.Warn("not replacing the slow leader, because the load follows the leadership; find its source with lictor top, or add CPU", "leader", id)
	}
	if m.hold.active(now) || !m.backoff.allow(now, leader.term) {
		return false
	}
	m.hold.replaced = id
	return true
}

// acceptsConnections reports whether the leader's host completes a TCP handshake, which its kernel does even for a busy process.
func (m *peerMonitor) acceptsConnections(leader raft.ServerID) bool {
	err, ok := errors.AsType[*net.OpError](m.node.failover.dialLeader(leader, m.timeout()/promptFraction))
	return !ok || err.Op != "dial"
}

// targets returns the IDs of the servers to probe. While no server is suspected, a follower probes only the leader.
func (m *peerMonitor) targets(leader string, view peerView) (ids []string) {
	all := leader == "" || leader == m.node.ID
	for _, s := range m.node.store.Membership().Servers {
		all = all || view.suspects(string(s.ID))
		if string(s.ID) != m.node.ID {
			ids = append(ids, string(s.ID))
		}
	}
	if !all {
		return []string{leader}
	}
	return ids
}

// probeAll probes servers concurrently, and returns the view that follows before.
func (m *peerMonitor) probeAll(ids []string, before peerView) peerView {
	n := m.node
	ctx, cancel := context.WithTimeout(n.ctx, m.timeout())
	defer cancel()
	request := &ProbeRequest{Padding: make([]byte, probePadding)}
	results := make([]peerHealth, len(ids))
	var probes sync.WaitGroup
	start := time.Now()
	for i, id := range ids {
		probes.Go(func() {
			address := n.peers.address(raft.ServerID(id), "")
			report, err := n.SendProbe(ctx, id, address, request)
			results[i] = before[id].after(report, time.Since(start) < m.timeout()/promptFraction, err)
			results[i].address, results[i].err = address, err
			if err == nil {
				n.Problems.Report(problem.ClockSkew, address, compareClocks(report.Time, start, time.Now()))
			}
		})
	}
	probes.Wait()
	view := peerView{}
	for i, id := range ids {
		view[id] = results[i]
	}
	return view
}

// reportProblems reports the failed probes of a round, and ends the problems of servers that it no longer included.
func (m *peerMonitor) reportProblems(before, after peerView) {
	problems := m.node.Problems
	for id, h := range before {
		if after[id].address != h.address {
			problems.Report(problem.ServerProbeFailed, h.address, nil)
			problems.Report(problem.ClockSkew, h.address, nil)
		}
	}
	for _, h := range after {
		problems.Report(problem.ServerProbeFailed, h.address, h.err)
	}
}

func (m *peerMonitor) logChanges(before, after peerView, leader string) {
	for id, h := range after {
		if h.isDegraded() == before[id].isDegraded() {
			continue
		}
		log := m.node.Log.With("server", id, "address", m.node.peers.address(raft.ServerID(id), ""), "leader", id == leader)
		switch h.reason {
		case reasonNetwork:
			log.Warn("server is slow or unreachable; check its process, its RPC port, the TLS certificates and the network between the servers",
				"error", h.err)
		case reasonDisk:
			log.Warn("server has a slow or failing disk; check its disk latency and free space")
		default:
			log.Info("server is no longer slow or unreachable")
		}
	}
}

// gauges emits a series for each other server and reason. It includes zeros, because statsd retains the last value of a gauge.
func (m *peerMonitor) gauges(emit telemetry.Emit) {
	degraded := m.view().degraded()
	for _, s := range m.node.store.Membership().Servers {
		id := string(s.ID)
		if id == m.node.ID {
			continue
		}
		for _, reason := range []string{reasonNetwork, reasonDisk} {
			value := 0.0
			if degraded[id] == reason {
				value = 1
			}
			emit("raft.peer.degraded", value, telemetry.Label{Name: "peer_id", Value: id},
				telemetry.Label{Name: "address", Value: m.node.peers.address(s.ID, "")}, telemetry.Label{Name: "reason", Value: reason})
		}
	}
}

// Degraded returns "network" or "disk" if a server repeatedly fails this server's probes, and otherwise "". For this server itself,
// most of the others must report that. Only the leader always probes all servers.
func (n *Node) Degraded(id string) (reason string) {
	view := n.monitor.view()
	if id != n.ID {
		return view.degraded()[id]
	}
	return view.reported(id)
}
