package enroll

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"lictor/agent/token"
	"lictor/gossip"
	"lictor/internal/enrollment"
	"lictor/internal/foundation/abandon"
	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/retry"
	"lictor/internal/foundation/telemetry"
	"lictor/internal/foundation/tlsconfig"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/view"
)

const (
	pollInterval = time.Second
	minBackoff   = time.Second
	maxBackoff   = 30 * time.Second
	// maxClockStep is how far the clock can be set back before the saved renewal time counts as wrong.
	maxClockStep = time.Minute
	// delayPerMember limits the retries of a whole pool to about 100 a second.
	delayPerMember = 20 * time.Millisecond
)

// RenewerConfig holds the parts of an agent that use its credentials.
type RenewerConfig struct {
	Certs    *tlsconfig.Store
	Tokens   *token.Store
	Metrics  *telemetry.Registry
	Log      *slog.Logger
	Problems *problem.Tracker
}

// Cluster is a running agent's connection to its servers.
type Cluster struct {
	LAN    *gossip.Pool
	Caller rpc.Caller
	Views  *view.Views
	// Connected reports whether the agent sees a live server, and on a server also a leader.
	Connected func() bool
	// Rejoin joins the gossip pool at the servers' addresses.
	Rejoin func(context.Context, []string) error
	// TokenChanged reports a new agent token.
	TokenChanged func()
	// State reads the replicated state. It is nil on client agents.
	State func() *state.Tx
	// Replayed reports whether State has caught up since the start. It is nil on client agents.
	Replayed func() bool
}

// A Renewer keeps the credentials of a running agent current.
type Renewer struct {
	cfg       RenewerConfig
	host      *Host
	cluster   Cluster
	files     abandon.Runner
	wake      chan struct{} // ends a backoff
	requested time.Time     // start of the last request; used only by requestLoop
	confirmAt time.Time     // when confirm is due, or zero; used only by requestLoop

	wanted     atomic.Bool               // a request is due regardless of the certificate's age
	distrusted atomic.Bool               // a TLS handshake suggests that the agent has missed a step of a CA rotation
	readmitted atomic.Bool               // the host has joined again after a removal, and has yet to rejoin gossip
	revision   atomic.Pointer[string]    // of the servers' roots, if it has changed since the last request
	notBefore  atomic.Pointer[time.Time] // of the installed certificate
	notAfter   atomic.Pointer[time.Time] // of the installed certificate
	failing    atomic.Pointer[time.Time] // when the leader began to refuse this agent, or its certificates to be unusable
	unsaved    atomic.Pointer[time.Time] // when the record began to differ from the file

	mu       sync.Mutex // serializes changes of the host's record, and guards the fields below; never held during a request
	disputed []string   // see applyKeys
	needsID  bool       // see reportNodeID
}

// NewRenewer installs the saved credentials, even if they have expired. A server first signs a new certificate if it needs one.
func NewRenewer(h *Host, c RenewerConfig) (*Renewer, error) {
	r := &Renewer{files: abandon.Runner{Timeout: abandon.FileTimeout}, cfg: c, host: h, wake: make(chan struct{}, 1)}
	r.wanted.Store(true)
	for name, secret := range h.state.Load().Superseded {
		if c.Tokens.Get(name) == secret {
			if err := c.Tokens.Set(name, ""); err != nil {
				return nil, err
			}
		}
	}
	r.install()
	r.signIfDue()
	c.Metrics.GaugeFunc("agent.enrollment.renewal_overdue", func() float64 { return r.overdue().Seconds() })
	c.Metrics.GaugeFunc("agent.enrollment.cert.expiry", func() float64 { return time.Until(*r.notAfter.Load()).Seconds() })
	return r, nil
}

// overdue returns for how long a renewal has been due, refused or impossible to save.
func (r *Renewer) overdue() (longest time.Duration) {
	for _, since := range []*time.Time{&r.host.state.Load().RenewAt, r.failing.Load(), r.unsaved.Load()} {
		if since != nil {
			longest = max(longest, time.Since(*since))
		}
	}
	return longest
}

// Renew schedules a request to the servers.
func (r *Renewer) Renew() {
	r.wanted.Store(true)
	retry.Wake(r.wake)
}

// Run blocks until ctx is done. Requests have their own goroutine, so that unreachable servers cannot delay the local work.
func (r *Renewer) Run(ctx context.Context, c Cluster) {
	r.cluster = c
	var tasks sync.WaitGroup
	tasks.Go(func() { r.requestLoop(ctx) })
	tasks.Go(func() { r.watchRoots(ctx) })
	for keyChanges := c.LAN.WatchKeys(ctx); ctx.Err() == nil; {
		select {
		case acknowledge := <-keyChanges:
			r.maintain()
			acknowledge()
		case <-time.After(pollInterval):
			r.maintain()
		case <-ctx.Done():
		}
	}
	tasks.Wait()
	r.maintain()
}

func (r *Renewer) watchRoots(ctx context.Context) {
	backoff := retry.Backoff{Min: minBackoff, Max: 5 * minBackoff, Jitter: true}
	for ctx.Err() == nil {
		options := view.Options{Internal: true, Header: rpc.Header{Agent: true}}
		// The RPC layer logs the outage that ends a subscription.
		_ = view.Subscribe(ctx, r.cluster.Views, enrollment.RootsQuery, options, struct{}{}, func(roots view.Answer[enrollment.Roots]) {
			r.revision.Store(new(roots.Value().Revision))
			r.exclude(roots.Value().Evicted)
		})
		retry.Wait(ctx, nil, backoff.Next())
	}
}

func (r *Renewer) requestLoop(ctx context.Context) {
	backoff := retry.Backoff{Min: minBackoff, Max: maxBackoff, Jitter: true}
	for ; ctx.Err() == nil; retry.Wait(ctx, nil, pollInterval/2+rand.N(pollInterval)) {
		if !r.isDue() {
			backoff.Reset()
			r.confirmIfDue(ctx)
			continue
		}
		r.requested = time.Now()
		err := r.renew(ctx)
		r.reportRenewal(err)
		if ctx.Err() != nil || (err == nil && r.cluster.Connected()) {
			backoff.Reset()
			r.confirmIfDue(ctx)
			continue
		}
		delay := backoff.Next() + r.jitter()
		if err != nil {
			r.wanted.Store(true)
		}
		retry.Wait(ctx, r.wake, delay)
	}
}

// reportRenewal reports the result of a renewal.
func (r *Renewer) reportRenewal(err error) {
	code, other := problem.CredentialRequestFailed, problem.EnrollmentRefused
	if isRefusal(err) {
		code, other = other, code
	}
	if isLimited(err) { // normal while a large cluster renews after a CA rotation
		r.cfg.Log.Debug("renewal of the agent's credentials was rate limited", "error", err)
		err = nil
	}
	r.cfg.Problems.Forget(other)
	r.cfg.Problems.Report(code, "enrollment", err, "not_after", r.notAfter.Load().Format(time.RFC3339))
}

// jitter returns a random delay that grows with the pool.
func (r *Renewer) jitter() time.Duration {
	members, _ := r.cluster.LAN.Live()
	return rand.N(time.Duration(members+1) * delayPerMember)
}

// isDue reports whether to send a request now, and clears the reasons that are events.
func (r *Renewer) isDue() bool {
	saved := r.host.state.Load()
	if saved.Founding != nil {
		return false
	}
	revision := r.revision.Swap(nil)
	rotated := revision != nil && *revision != saved.Response.Revision
	rotated = rotated || (time.Since(r.requested) > maxBackoff && r.distrusted.Swap(false))
	setBack := r.notValidYet() || time.Until(saved.ScheduledAt) > maxClockStep
	return r.wanted.Swap(false) || rotated || setBack || time.Now().After(saved.RenewAt) || !r.cluster.Connected()
}

func (r *Renewer) notValidYet() bool { return time.Now().Before(*r.notBefore.Load()) }

// renew gets new credentials, and joins the gossip pool again if necessary.
func (r *Renewer) renew(ctx context.Context) error {
	saved, keys := r.host.state.Load(), r.cluster.LAN.Keys()
	q, resp, err := r.request(ctx, saved)
	r.followRemoval(resp, err)
	if isRefusal(err) || r.notValidYet() {
		r.failing.CompareAndSwap(nil, new(time.Now()))
	}
	if err != nil {
		return err
	}
	if err := r.accept(resp, q, saved, keys); err != nil {
		r.failing.CompareAndSwap(nil, new(time.Now()))
		return err
	}
	if resp.Confirm {
		r.confirmAt = time.Now()
	}
	// With outdated keys, the agent may have joined only servers that missed the same rotation.
	if !r.cluster.Connected() || !sameKeyring(keys, r.cluster.LAN.Keys()) {
		_ = r.cluster.Rejoin(ctx, gossipAddresses(resp)) // the agent's join loop retries, and logs failures
	}
	if r.readmitted.Swap(false) {
		if err := r.cluster.LAN.Announce(ctx, gossipAddresses(resp)); err != nil && ctx.Err() == nil {
			r.cfg.Log.Warn("failed to rejoin gossip; the servers may list this agent as left until its next push/pull", "error", err)
		}
	}
	return nil
}

// accept saves and installs a response. saved and keys are the record and the keyring from before its request.
func (r *Renewer) accept(resp *enrollment.Response, q *request, saved *record, keys []string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.host.state.Load().Response.AgentToken != saved.Response.AgentToken {
		return nil // lictor cluster join has replaced the identity meanwhile
	}
	next, err := r.host.accept(resp, q)
	if err != nil {
		return err
	}
	r.failing.Store(nil)
	r.distrusted.Store(false)
	r.host.state.Store(next)
	r.markUnsaved()
	r.apply(saved, keys)
	r.persist()
	r.cfg.Log.Info("renewed the agent's credentials", "not_after", r.notAfter.Load().Format(time.RFC3339))
	return nil
}

// request uses the agent's RPC connections if they can work. It always sends the agent token, by which the servers recognize a
// removed host.
func (r *Renewer) request(ctx context.Context, saved *record) (*request, *enrollment.Response, error) {
	h := r.host
	q, err := h.newRequest(saved, "")
	if err != nil {
		return nil, nil, err
	}
	self, _ := r.cluster.LAN.Local()
	q.args.NodeID = self.Meta.ID
	if r.cluster.Connected() && time.Now().Before(*r.notAfter.Load()) {
		call, cancel := context.WithTimeout(ctx, dialTimeout)
		defer cancel()
		if resp, err := enrollment.EnrollMethod.Call(call, r.cluster.Caller, rpc.Header{}, new(q.args)); err == nil || isLimited(err) {
			return q, resp, err
		}
	}
	settings := &h.cfg.Settings().Enrollment
	joinToken, err := abandon.Do(ctx, &r.files, "read enrollment.token_file "+settings.TokenFile, settings.JoinToken)
	if errors.Is(err, abandon.ErrTimeout) { // other errors are expected: an enrolled host may have deleted or replaced the file
		r.cfg.Log.Warn("renewing the agent's credentials without the join token", "error", err)
	}
	if withToken, err := h.newRequest(saved, joinToken); err == nil {
		withToken.args.NodeID, q = q.args.NodeID, withToken
	}
	resp, err := h.send(ctx, q, h.savedServers, h.configuredServers)
	return q, resp, err
}
