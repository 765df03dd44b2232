package dataplane

import (
	"context"
	"math"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"lictor/internal/foundation/retry"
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
			d.dismiss(d.all(), leaving)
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

// dismiss also ends the xDS streams of the watches' connections, which would otherwise stay on this server.
func (d *Discovery) dismiss(watches []*watch, reason string) {
	for _, w := range watches {
		w.connection.SetDismissed(true)
		w.end(status.Error(codes.Unavailable, "this server is "+reason+": use another one"))
	}
	if len(watches) > 0 {
		d.dismissals[reason].Add(float64(len(watches)))
		d.Log.Info("sent consul-dataplane clients to other servers", "count", len(watches), "reason", reason)
	}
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
// One that arrives later starts with the shortest interval. pauses is nil at the start of an outage.
func (d *Discovery) dismissOutdated(pauses map[client]*pause) map[client]*pause {
	begins := pauses == nil
	if begins {
		pauses = map[client]*pause{}
	}
	var due []*watch
	ended := map[*pause]bool{}
	for _, w := range d.all() {
		key := w.client
		if pauses[key] == nil && len(pauses) >= maxOutageClients {
			key = client{}
		}
		if pauses[key] == nil {
			pauses[key] = &pause{length: leaderTimeout}
			if !begins {
				pauses[key].until = time.Now().Add(leaderTimeout)
			}
		}
		if p := pauses[key]; !time.Now().Before(p.until) {
			due, ended[p] = append(due, w), true
		}
	}
	for p := range ended {
		p.extend(leaderTimeout)
	}
	d.dismiss(due, outdated)
	return pauses
}

// A balancer moves the pods that exceed this server's share of the registered ones. Each server decides alone.
type balancer struct {
	servers  []Server
	pause    pause
	lastPods int // before the last round, if that moved any
}

// excess returns the pods to move now. Other clients, such as Kubernetes controllers, have no xDS stream and stay.
func (b *balancer) excess(d *Discovery) []*watch {
	servers, _ := d.Cluster.Servers()
	if !slices.Equal(servers, b.servers) {
		*b = balancer{servers: servers, pause: pause{until: time.Now().Add(settleTime)}}
	}
	if time.Now().Before(b.pause.until) {
		return nil
	}
	pods := slices.DeleteFunc(d.all(), func(w *watch) bool { return !w.connection.HasProxy() })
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
