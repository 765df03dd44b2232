package dataplane

import (
	"context"
	"math"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"lictor/internal/foundation/retry"
	"lictor/internal/grpcserver"
)

// The reasons for sending a pod away.
const (
	outdated   = "outdated"
	leaving    = "leaving"
	unbalanced = "unbalanced"
)

const (
	checkInterval = time.Second
	// leaderTimeout is how long a server may lack a leader before its pods could miss a deny for too long.
	leaderTimeout = 15 * time.Second
	// watcherPause lets a pod that has returned reset its backoff, during which it has no DNS. That takes three minutes on one server.
	watcherPause = 5 * time.Minute
	// maxPause limits the doubling pauses after pods have returned.
	maxPause = 10 * time.Minute
	// maxOutageClients limits the clients whose pauses are remembered during an outage. Further ones share a pause.
	maxOutageClients = 1 << 16

	settleTime      = 30 * time.Second // after a change of the servers, before any pod is moved
	balanceInterval = 5 * time.Second
	tolerance       = 1.1 // times a server's share of the pods
	excessPerMove   = 20  // each round moves one in so many of the pods above that
)

// Run sends pods away when that is due, until ctx ends.
func (d *Discovery) Run(ctx context.Context) {
	var outage map[client]*pause
	var b balancer
	for retry.Sleep(ctx, checkInterval) == nil {
		switch withoutLeader, stalled, isLeaving := d.Cluster.Status(); {
		case isLeaving:
			d.dismiss(d.pods.where((*pod).canMove), leaving)
		case stalled || withoutLeader >= leaderTimeout:
			outage, b = d.dismissOutdated(outage), balancer{}
		case d.Balance:
			outage = nil
			d.dismiss(b.excess(d), unbalanced)
		default:
			outage = nil
		}
	}
}

// dismiss also ends the pods' xDS streams, which would otherwise stay on this server.
func (d *Discovery) dismiss(pods []*pod, reason string) {
	if len(pods) == 0 {
		return
	}
	servers, _ := d.Cluster.Servers()
	message := "this server is " + reason + ": use another one"
	d.pods.mu.Lock()
	for _, p := range pods {
		p.sendAway(message, reason == outdated && len(servers) > 1)
	}
	d.pods.mu.Unlock()
	d.dismissals[reason].Add(float64(len(pods)))
	d.Log.Info("sent consul-dataplane clients to other servers", "count", len(pods), "reason", reason)
}

// sendAway can also end a bootstrap call. The program then exits, and may reach another server after its restart.
func (p *pod) sendAway(message string, endBootstrap bool) {
	p.started = time.Time{}
	if p.client.watches {
		p.connection.Dismiss(status.Error(codes.Unavailable, message))
	} else if p.connection.HasProxy() {
		p.connection.Dismiss(status.Error(codes.ResourceExhausted, message)) // no other status moves it
	}
	for call := range p.calls {
		if call.isWatch || endBootstrap {
			call.end(status.Error(codes.Unavailable, message))
		}
	}
}

// closeIfReturned closes the connection on which a pod without a watch has returned, so that its load balancer can choose another server.
// It must stay open until then: Envoy retries while the pod looks for a server, and on a new connection it would count as a direct Envoy.
func (d *Discovery) closeIfReturned(ctx context.Context) {
	if grpcserver.ConnectionOf(ctx).Dismissed().Err() == nil {
		return
	}
	d.pods.update(ctx, func(p *pod) {
		if !p.client.watches {
			p.connection.CloseWithoutProxies()
		}
	})
}

// A pause delays the next attempt to move pods that keep returning.
type pause struct {
	length time.Duration
	until  time.Time
}

func (p *pause) extend(first time.Duration) {
	p.length = min(max(2*p.length, first), maxPause)
	p.until = time.Now().Add(p.length)
}

// dismissOutdated sends each client away at once, and again at doubling intervals if it returns, as it does when the quorum is lost.
// One that arrives or starts later stays for leaderTimeout. pauses is nil at the start of an outage.
func (d *Discovery) dismissOutdated(pauses map[client]*pause) map[client]*pause {
	firstPause := leaderTimeout
	if pauses == nil {
		pauses, firstPause = map[client]*pause{}, 0
	}
	ended := map[*pause]time.Duration{} // with the shortest next pause
	due := d.pods.where(func(p *pod) bool {
		if !p.canMove() && (p.started.IsZero() || len(p.calls) == 0) {
			return false
		}
		key := p.client
		if pauses[key] == nil && len(pauses) >= maxOutageClients {
			key = client{watches: key.watches}
		}
		if pauses[key] == nil {
			pauses[key] = &pause{length: leaderTimeout, until: time.Now().Add(firstPause)}
		}
		remaining := time.Until(pauses[key].until)
		if remaining > 0 && (p.started.IsZero() || time.Since(p.started) < leaderTimeout) {
			return false
		}
		if remaining <= leaderTimeout { // a pod that keeps restarting must not postpone the others of its pause
			ended[pauses[key]] = key.shortestPause()
		}
		return true
	})
	for p, shortest := range ended {
		p.extend(shortest)
	}
	d.dismiss(due, outdated)
	return pauses
}

func (c client) shortestPause() time.Duration {
	if c.watches {
		return watcherPause
	}
	return leaderTimeout
}

// A balancer moves the pods that exceed this server's share of the registered ones. Each server decides alone.
type balancer struct {
	servers  []Server
	pause    pause
	lastPods int // before the last round, if that moved any
}

// excess returns the pods to move now. Other clients, such as Kubernetes controllers, have no xDS stream and stay.
func (b *balancer) excess(d *Discovery) []*pod {
	servers, _ := d.Cluster.Servers()
	if !slices.Equal(servers, b.servers) {
		*b = balancer{servers: servers, pause: pause{until: time.Now().Add(settleTime)}}
	}
	if time.Now().Before(b.pause.until) {
		return nil
	}
	pods := d.pods.where(func(p *pod) bool { return p.isWatching() && p.connection.HasProxy() })
	returned := b.lastPods > 0 && len(pods) >= b.lastPods // the other servers may not serve consul-dataplane
	b.lastPods, b.pause.until = 0, time.Now().Add(max(balanceInterval, b.pause.length))
	if returned {
		b.pause.extend(2 * balanceInterval)
		return nil
	}
	if len(pods) == 0 {
		return nil
	}
	total := d.Cluster.Pods() // too low if pods are registered with agents
	excess := len(pods) - int(math.Ceil(tolerance*float64(total)/float64(len(servers))))
	if excess <= 0 || total < len(pods) || !d.Cluster.OthersReady() {
		b.pause.length = 0
		return nil
	}
	b.lastPods = len(pods)
	return pods[:max(1, excess/excessPerMove)]
}
