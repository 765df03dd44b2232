package agent

import (
	"context"
	"errors"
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

	// notifyTimeout limits the wait for a notify socket whose queue is full.
	notifyTimeout = time.Second
)

// readiness tracks the startup state reported to systemd.
type readiness struct {
	*lifecycle
	pools    *gossipPools
	notified atomic.Bool // READY=1 has been sent
	retrying atomic.Bool // a goroutine is repeating READY=1
}

// notifyReady sends READY=1. With retry_join it first waits in the background for a LAN join, so that units ordered after
// the agent find a cluster.
func (r *readiness) notifyReady(started time.Time, retryJoin bool) {
	send := func() {
		r.send("READY=1")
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
		late := ctx.Err() != nil
		if r.pools.Cfg.Server.JoinFirst { // its join may have reached only itself
			r.pools.awaitClusterID()
		}
		if r.ctx.Err() != nil {
			return
		}
		if late {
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
				_ = notify(fmt.Sprintf("EXTEND_TIMEOUT_USEC=%d", startExtension.Microseconds())) // the next tick repeats it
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
		r.send(state)
	}
}

// send reports a state to systemd. If the socket is not being read, it repeats READY=1 in the background until the agent stops,
// because systemd would otherwise fail the start or the reload.
func (r *readiness) send(state string) {
	if !errors.Is(notify(state), os.ErrDeadlineExceeded) {
		return
	}
	r.Log.Warn("failed to notify systemd: NOTIFY_SOCKET is not being read", "state", state)
	if state == "READY=1" && !r.retrying.Swap(true) {
		go func() {
			defer r.retrying.Store(false)
			for r.ctx.Err() == nil {
				if !errors.Is(notify(state), os.ErrDeadlineExceeded) {
					return
				}
			}
		}()
	}
}

// notify sends a state change to systemd if NOTIFY_SOCKET is set (sd_notify(3)).
func notify(state string) error {
	path := os.Getenv("NOTIFY_SOCKET")
	if path == "" {
		return nil
	}
	if path[0] == '@' {
		path = "\x00" + path[1:]
	}
	conn, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := conn.SetWriteDeadline(time.Now().Add(notifyTimeout)); err != nil {
		return err
	}
	_, err = conn.Write([]byte(state))
	return err
}
