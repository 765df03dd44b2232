//go:build e2e

package chaos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"
)

// A nemesis injects one kind of fault. begin applies it to the victim and returns a description and a function that undoes it.
type nemesis struct {
	name   string
	weight int
	begin  func(c *cluster, victim *agent, random *rand.Rand) (desc string, undo func() error, err error)
}

var nemeses = []nemesis{
	{"isolate", 3, isolate},
	{"drop inbound", 2, dropInbound},
	{"drop outbound", 2, dropOutbound},
	{"partition pair", 2, partitionPair},
	{"pause", 4, pauseServer},
	{"kill", 4, kill},
	{"kill all", 1, killAll},
	{"transfer", 3, transfer},
	{"packet loss", 2, packetLoss},
	{"slow", 1, slow},
	{"reset", 3, reset},
	{"proxy", 2, restartProxy},
}

// others returns all agents except victim.
func (c *cluster) others(victim *agent) (all []*agent) {
	for _, a := range c.all() {
		if a != victim {
			all = append(all, a)
		}
	}
	return all
}

// cut drops the packets from src to dst for each pair, and returns a function that heals the network.
func (c *cluster) cut(pairs func(yield func(dst, src *agent))) (undo func() error, err error) {
	pairs(func(dst, src *agent) { err = errors.Join(err, dst.dropFrom(src.host)) })
	return c.heal, err
}

func (c *cluster) heal() (err error) {
	for _, a := range c.all() {
		err = errors.Join(err, a.host.heal())
	}
	return err
}

// isolate partitions a server from all other agents. The test's clients can still reach it.
func isolate(c *cluster, victim *agent, _ *rand.Rand) (string, func() error, error) {
	undo, err := c.cut(func(yield func(a, b *agent)) {
		for _, o := range c.others(victim) {
			yield(victim, o)
			yield(o, victim)
		}
	})
	return "isolate " + victim.name, undo, err
}

// dropInbound drops the packets that other agents send to a server.
func dropInbound(c *cluster, victim *agent, _ *rand.Rand) (string, func() error, error) {
	undo, err := c.cut(func(yield func(a, b *agent)) {
		for _, o := range c.others(victim) {
			yield(victim, o)
		}
	})
	return "drop-inbound " + victim.name, undo, err
}

// dropOutbound drops the packets that a server sends to other agents.
func dropOutbound(c *cluster, victim *agent, _ *rand.Rand) (string, func() error, error) {
	undo, err := c.cut(func(yield func(a, b *agent)) {
		for _, o := range c.others(victim) {
			yield(o, victim)
		}
	})
	return "drop-outbound " + victim.name, undo, err
}

// partitionPair partitions a server from one other agent, which may be the client agent. The remaining agents still reach both.
func partitionPair(c *cluster, victim *agent, random *rand.Rand) (string, func() error, error) {
	others := c.others(victim)
	other := others[random.IntN(len(others))]
	undo, err := c.cut(func(yield func(a, b *agent)) {
		yield(victim, other)
		yield(other, victim)
	})
	return fmt.Sprintf("partition %s and %s", victim.name, other.name), undo, err
}

// pauseServer stops a server with SIGSTOP.
func pauseServer(_ *cluster, victim *agent, _ *rand.Rand) (string, func() error, error) {
	return "pause " + victim.name, victim.Thaw, victim.Freeze()
}

// kill kills a server or, one time in eight, the client agent.
func kill(c *cluster, victim *agent, random *rand.Rand) (string, func() error, error) {
	if random.IntN(8) == 0 {
		victim = c.client
	}
	victim.Kill()
	return "kill " + victim.name, victim.Start, nil
}

// killAll kills all servers.
func killAll(c *cluster, _ *agent, _ *rand.Rand) (string, func() error, error) {
	for _, s := range c.servers {
		s.Kill()
	}
	return "kill all servers", func() (err error) {
		for _, s := range c.servers {
			err = errors.Join(err, s.Start())
		}
		return err
	}, nil
}

// transfer requests a leadership transfer.
func transfer(c *cluster, _ *agent, _ *rand.Rand) (string, func() error, error) {
	noop := func() error { return nil }
	l := c.leader()
	if l == nil {
		return "transfer: no leader", noop, nil
	}
	r, err := l.request("POST", "/v1/operator/raft/transfer-leader", "")
	return fmt.Sprintf("transfer from %s: %d %s %v", l.name, r.Status, r.Body, err), noop, nil
}

// packetLoss drops a random fraction of the packets between a server and the other agents.
func packetLoss(c *cluster, victim *agent, random *rand.Rand) (string, func() error, error) {
	fraction := 0.05 + random.Float64()/2
	var err error
	for _, o := range c.others(victim) {
		err = errors.Join(err, victim.dropFractionFrom(o.host, fraction), o.dropFractionFrom(victim.host, fraction))
	}
	return fmt.Sprintf("%s loses %.0f%%", victim.name, 100*fraction), c.heal, err
}

// slow delays a server's outgoing packets.
func slow(c *cluster, victim *agent, _ *rand.Rand) (string, func() error, error) {
	return "slow " + victim.name, c.heal, victim.slow()
}

// reset makes a server's firewall answer all TCP packets from other agents with a reset.
func reset(c *cluster, victim *agent, _ *rand.Rand) (string, func() error, error) {
	var sources []string
	for _, o := range c.others(victim) {
		sources = append(sources, o.address)
	}
	err := victim.run("iptables", "-w", "-A", "INPUT", "-s", strings.Join(sources, ","), "-p", "tcp", "-j", "REJECT", "--reject-with", "tcp-reset")
	return "reset " + victim.name, c.heal, err
}

// restartProxy stops the proxy of the victim, or of the first server if the victim has none. The other proxies restart
// at once, which closes the leader's connections and makes the followers dial it.
func restartProxy(c *cluster, victim *agent, _ *rand.Rand) (string, func() error, error) {
	if victim.proxy == nil {
		victim = c.servers[0]
	}
	victim.proxy.stop()
	var err error
	for _, o := range c.others(victim) {
		if o.proxy != nil {
			o.proxy.stop()
			err = errors.Join(err, o.proxy.start())
		}
	}
	return "proxy of " + victim.name + " restarts", victim.proxy.start, err
}

// pick chooses a nemesis by weight.
func pick(random *rand.Rand) nemesis {
	sum := 0
	for _, n := range nemeses {
		sum += n.weight
	}
	at := random.IntN(sum)
	for _, n := range nemeses {
		if at -= n.weight; at < 0 {
			return n
		}
	}
	panic("weights do not add up")
}

// injectFaults injects random faults, with quiet intervals between them, until ctx is done. At least half of the time it targets
// the leader, if there is one. It returns the faults after undoing the last one. elapsed returns the time since the start of the
// history.
func injectFaults(ctx context.Context, c *cluster, random *rand.Rand, elapsed func() int64) (injected []injectedFault) {
	sleepBetween := func(lo, hi time.Duration) {
		select {
		case <-ctx.Done():
		case <-time.After(lo + time.Duration(random.Int64N(int64(hi-lo)))):
		}
	}
	for sleepBetween(500*time.Millisecond, 3*time.Second); ctx.Err() == nil; sleepBetween(500*time.Millisecond, 4*time.Second) {
		victim := c.servers[random.IntN(len(c.servers))]
		if l := c.leader(); random.IntN(2) == 0 && l != nil {
			victim = l
		}
		n := pick(random)
		d := injectedFault{Begin: elapsed()}
		desc, undo, err := n.begin(c, victim, random)
		if err == nil {
			sleepBetween(500*time.Millisecond, 6*time.Second)
		}
		err = errors.Join(err, undo())
		d.Description, d.End = desc, elapsed()
		if err != nil {
			d.Error = err.Error()
		}
		injected = append(injected, d)
	}
	return injected
}
