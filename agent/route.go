package agent

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"lictor/gossip"
	"lictor/internal/retry"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/telemetry"
)

// A router delivers calls to the servers of this datacenter: to the leader, or to whichever is best. While none can
// answer it tries again, for as long as rpc_hold_timeout says, so that an election passes unnoticed.
type router struct {
	ctx     context.Context // ends with the agent
	roster  *roster
	pool    *rpc.Pool
	leader  func() (rpc.Target, bool) // whom this agent takes for the leader
	hold    time.Duration             // how long to try again while there is no leader
	timeout time.Duration             // of one attempt
	limit   *rate.Limiter             // of calls; nil is none
	home    string                    // this agent's datacenter
	removed *atomic.Bool              // this server has left, and hears of no leader any more
	count   routeCounts
}

// routeCounts count the calls of a client agent.
type routeCounts struct{ made, exceeded, failed *telemetry.Counter }

// An attempt makes one call at one server.
type attempt func(ctx context.Context, t rpc.Target) error

// errRate is what a call gets that exceeds limits.rpc_rate. The text is Consul's.
var errRate = rpc.Errorf(rpc.Limited, "RPC rate limit exceeded")

// The pauses between attempts: a change of the roster or of the leader ends them.
const (
	pauseMin = 5 * time.Millisecond
	pauseMax = 200 * time.Millisecond
)

// deliver makes attempts at the servers that choose yields, until one succeeds, fails for a reason of the call's own, or
// the hold time is over. Unless the call may be repeated, an attempt whose connection breaks under way is the last: it may
// have been carried out.
func (r *router) deliver(ctx context.Context, choose func() (rpc.Target, bool), repeatable bool, try attempt) error {
	r.count.made.Add(1)
	if r.limit != nil && !r.limit.Allow() {
		r.count.exceeded.Add(1)
		return errRate
	}
	var end time.Time
	for pause := pauseMin; ; pause = min(2*pause, pauseMax) {
		changed := r.roster.next()
		err := errNoServers
		if t, ok := choose(); ok {
			if err = r.once(ctx, t, try); !r.again(err, t, repeatable) {
				if abandoned(err) {
					go r.there(t, doubtAfter)
				}
				return uncertain(r.failed(err), repeatable)
			}
		}
		if r.removed.Load() && noLeader(err) {
			return rpc.Unbegun(r.failed(err))
		}
		now := time.Now()
		if end.IsZero() {
			end = now.Add(r.hold - r.roster.deserted()) // who comes late does not wait for the dead as long as the first
		}
		if left := end.Sub(now); left <= 0 {
			return r.failed(err)
		} else if !retry.Wait(ctx, changed, min(left, pause/2+rand.N(pause/2))) {
			return unbegun(ctx)
		}
	}
}

// unbegun is the error of a call that ctx has ended while nobody carried it out.
func unbegun(ctx context.Context) error {
	if errors.Is(ctx.Err(), context.Canceled) {
		return rpc.Unbegun(state.ErrNoLeader)
	}
	return ctx.Err()
}

// once makes one attempt, bounded in time.
func (r *router) once(ctx context.Context, t rpc.Target, try attempt) error {
	bounded, free := rpc.Within(ctx, r.timeout)
	defer free()
	err := try(bounded, t)
	var broken *rpc.ConnError // a dial has a shorter time of its own
	if errors.Is(err, context.DeadlineExceeded) && !over(ctx) && !errors.As(err, &broken) {
		return rpc.Errorf(rpc.Internal, "no answer of the server at %s within %s", t.Address, r.timeout)
	}
	return err
}

// abandoned tells whether a call ended because its caller has not waited for the answer, which tells nothing of the server.
func abandoned(err error) bool {
	return errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded)
}

// there tells whether a server shows that it is there, by what was found out less than age ago or by asking it.
func (r *router) there(t rpc.Target, age time.Duration) bool {
	there, _ := r.roster.proofs.find(t, age, r.reaches)
	return there
}

// reaches asks a server whether it is there. One that takes long is shunned meanwhile, for those who do not wait that long.
func (r *router) reaches(t rpc.Target) bool {
	ctx, cancel := context.WithTimeout(r.ctx, proofTime)
	defer cancel()
	late := time.AfterFunc(suspectAfter, func() { r.roster.shun(t.ID) })
	defer late.Stop()
	switch {
	case r.pool.Reach(ctx, t) == nil:
		r.roster.trust(t.ID)
	case r.ctx.Err() == nil: // else nobody wants to know
		r.roster.shun(t.ID)
		return false
	}
	return true
}

// knowsLeader asks a server who leads its datacenter. One that does not say within proofTime may know.
func (r *router) knowsLeader(t rpc.Target) bool {
	ctx, cancel := context.WithTimeout(r.ctx, proofTime)
	defer cancel()
	knows := true
	_ = r.follow(ctx, t, rpc.Header{}, leaderMethod, nil, func(id []byte) error { // knows is what there is to find out
		knows = len(id) > 0
		return io.EOF
	})
	return knows
}

// over tells whether ctx has ended, or is just about to: its deadline can be seen by others first.
func over(ctx context.Context) bool {
	end, ok := ctx.Deadline()
	return ctx.Err() != nil || ok && !time.Now().Before(end)
}

// again tells whether another attempt may succeed where one failed with err.
func (r *router) again(err error, t rpc.Target, repeatable bool) bool {
	var broken *rpc.ConnError
	switch {
	case err == nil:
		return false
	case errors.As(err, &broken):
		r.roster.shun(t.ID)
		return !broken.Sent || repeatable
	case rpc.CodeOf(err) == rpc.NoLeader:
		r.roster.pass(t.ID)
		return true
	}
	return false
}

// failed counts a call that no server has answered, and returns its error.
func (r *router) failed(err error) error {
	var broken *rpc.ConnError
	if errors.As(err, &broken) || rpc.CodeOf(err) == rpc.NoLeader {
		r.count.failed.Add(1)
	}
	return err
}

// uncertain says what the loss of a connection means for a call that changes something.
func uncertain(err error, repeatable bool) error {
	var broken *rpc.ConnError
	if repeatable || !errors.As(err, &broken) || !broken.Sent {
		return err
	}
	return rpc.Errorf(rpc.CodeOf(state.ErrUncertain), "the server at %s went away before it answered, and may have carried out the call or not: %s", broken.Target.Address, broken.Err)
}

// leave ends the connections to servers that are gone from a roster. Who has left still answers what it was asked.
func (r *router) leave(gone []rpc.Target, how gossip.EventType) {
	end := r.pool.Forget
	if how == gossip.MemberLeave {
		end = r.pool.Retire
	}
	for _, t := range gone {
		end(t)
	}
}

// call brings an encoded call to the leader, or to the best server where any will do.
func (r *router) call(ctx context.Context, h rpc.Header, method string, args []byte, kind rpc.Traits) ([]byte, error) {
	var reply []byte
	choose := r.leaderOrBest
	if kind.Anywhere || h.Direct || r.abroad(h) {
		choose = r.roster.best
	}
	err := r.deliver(ctx, choose, kind.Repeatable, func(ctx context.Context, t rpc.Target) error {
		var err error
		reply, err = r.pool.Call(ctx, t, h, method, args)
		return err
	})
	return reply, err
}

// abroad tells whether a call is for another datacenter.
func (r *router) abroad(h rpc.Header) bool { return h.Datacenter != "" && h.Datacenter != r.home }

// leaderOrBest is the leader, if it is known and of use, or else a server that will send the call on. Servers may take one for the
// leader for a while that no longer takes itself for it.
func (r *router) leaderOrBest() (rpc.Target, bool) {
	if t, ok := r.leader(); ok && r.roster.isUseful(t.ID) {
		return t, true
	}
	return r.roster.best()
}

// noLeader is the error of a call that found nobody to answer it.
func noLeader(err error) bool {
	return errors.Is(err, state.ErrNoLeader) || rpc.CodeOf(err) == rpc.NoLeader
}
