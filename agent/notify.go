package agent

import (
	"context"
	"fmt"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"lictor/internal/foundation/retry"
)

const (
	// joinWait limits how long after the start READY=1 waits for a join. It is below TimeoutStartSec of dist/lictor.service,
	// so that systemd does not kill the first agent of a cluster while the others are still being set up.
	joinWait = 50 * time.Second
	joinPoll = 50 * time.Millisecond

	// While a server loads its state, it asks systemd every extendInterval for startExtension more.
	extendInterval = 5 * time.Second
	startExtension = time.Minute
)

// readiness tracks the startup state reported to systemd.
type readiness struct {
	*lifecycle
	pools    *gossipPools
	notified atomic.Bool // READY=1 has been sent
}

// notifyReady sends READY=1. With retry_join it first waits in the background for a LAN join, so that units ordered after
// the agent find a cluster.
func (r *readiness) notifyReady(started time.Time, retryJoin bool) {
	send := func() {
		notify("READY=1")
		r.notified.Store(true)
	}
	if !retryJoin || os.Getenv("NOTIFY_SOCKET") == "" {
		send()
		return
	}
	r.tasks.Go(func() {
		ctx, cancel := context.WithDeadline(r.ctx, started.Add(joinWait))
		defer cancel()
		for !r.pools.joined.Load() && r.pools.lan.NumMembers() < 2 && ctx.Err() == nil {
			retry.Wait(ctx, nil, joinPoll)
		}
		if r.ctx.Err() != nil {
			return
		}
		if ctx.Err() != nil {
			r.Log.Warn("reporting readiness to systemd although retry_join has not succeeded yet", "waited", joinWait)
		}
		send()
	})
}

// extendingStartTimeout runs a step whose duration grows with the server's state. Without the extensions, systemd would kill a server
// with a large snapshot at every start.
func extendingStartTimeout(step func() error) error {
	done := make(chan struct{})
	var extender sync.WaitGroup
	defer extender.Wait()
	defer close(done)
	extender.Go(func() {
		tick := time.NewTicker(extendInterval)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				notify(fmt.Sprintf("EXTEND_TIMEOUT_USEC=%d", startExtension.Microseconds()))
			case <-done:
				return
			}
		}
	})
	return step()
}

// notifyReload reports a reload state to systemd, unless that would end the wait of notifyReady.
func (r *readiness) notifyReload(state string) {
	if r.notified.Load() {
		notify(state)
	}
}

// notify sends a state change to systemd if NOTIFY_SOCKET is set (sd_notify(3)).
func notify(state string) {
	path := os.Getenv("NOTIFY_SOCKET")
	if path == "" {
		return
	}
	if path[0] == '@' {
		path = "\x00" + path[1:]
	}
	conn, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		return
	}
	defer conn.Close()
	conn.Write([]byte(state))
}
