package agent

import (
	"context"
	"math/rand/v2"
	"time"

	"lictor/agent/token"
	"lictor/gossip"
	"lictor/internal/foundation/retry"
)

const (
	// handoffServers is the number of servers that a restarted agent contacts in each pool.
	handoffServers = 3
	// resumeTimeout limits how long HTTP and DNS stay closed after a restart. An operator needs them to diagnose an outage.
	resumeTimeout = 10 * time.Second
	// resumeWANTimeout is shorter, so that an unreachable datacenter does not hold up local requests.
	resumeWANTimeout = time.Second
	resumePoll       = 5 * time.Millisecond
)

// A Handoff is the in-memory state that survives a restart in place. Other releases read it as JSON, so never rename a field.
type Handoff struct {
	DataDir   string                    // with another data_dir, the successor is a new agent and ignores the rest
	LAN, WAN  []string                  // gossip addresses of other live servers
	HadLeader bool                      // this agent is a server that knew a leader
	Tokens    map[string]token.Override // not persisted, and must not reach the disk
}

func (a *Agent) handoff() *Handoff {
	return &Handoff{DataDir: a.Cfg.DataDir(), LAN: sampleServers(a.pools.lan), WAN: sampleServers(a.pools.wan), Tokens: a.Tokens.Unpersisted()}
}

func sampleServers(pool *gossip.Pool) (addresses []string) {
	if pool == nil {
		return nil
	}
	for _, m := range pool.Servers() {
		if m.Status == gossip.StatusAlive && m.AddrPort() != pool.Addr() {
			addresses = append(addresses, m.AddrPort().String())
		}
	}
	rand.Shuffle(len(addresses), func(i, j int) { addresses[i], addresses[j] = addresses[j], addresses[i] })
	return addresses[:min(len(addresses), handoffServers)]
}

// resume rejoins after a restart in place, and waits until the agent can serve what its predecessor could. HTTP and DNS refuse
// connections meanwhile. Holding requests instead would hide from a lock holder that its agent is cut off.
func (a *Agent) resume() error {
	h := &a.Handoff
	a.startJoinLoops()
	wanDeadline := time.Now().Add(resumeWANTimeout)
	ctx, cancel := context.WithTimeout(a.ctx, resumeTimeout)
	defer cancel()
	pending := func() bool {
		if a.server == nil {
			return len(h.LAN) > 0 && len(a.route.Servers.All()) == 0
		}
		if len(h.WAN) > 0 && len(sampleServers(a.pools.wan)) == 0 && time.Now().Before(wanDeadline) {
			return true
		}
		return h.HadLeader && process{a}.checkCaughtUp(ctx, false) != nil
	}
	for pending() {
		if retry.Sleep(ctx, resumePoll) != nil {
			a.Log.Warn("opening HTTP and DNS although the restarted agent has not caught up with its servers", "waited", resumeTimeout)
			break
		}
	}
	return nil
}
