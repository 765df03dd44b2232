package clusterreg

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"lictor/catalog"
	"lictor/catalog/checkrule"
	"lictor/internal/acl"
	"lictor/internal/expiry"
	"lictor/internal/foundation/ratelimit"
	"lictor/internal/foundation/telemetry"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// TTLConfig configures TTLs.
type TTLConfig struct {
	Log     state.Log
	Logger  *slog.Logger
	Metrics *telemetry.Registry
	Members func() []Member

	OutputMaxSize  int           // check_output_max_size
	UpdateInterval time.Duration // check_update_interval: how long a change of output alone may stay unwritten
	DiscardOutput  func() bool   // discard_check_output
	DeregisterMin  time.Duration // the shortest deregister_critical_service_after
}

// TTLs tracks the TTL checks of cluster registrations. Deadlines exist only in the leader's memory, so that a heartbeat needs no
// Raft entry. Time counts against a check only while its heartbeats could have arrived:
//
//   - The queue's clock stops while the leader is paused or has no quorum, and while no agent reaches it (confirm).
//   - The loss of one agent extends the TTLs (checkDeadline).
//   - An instance is not deregistered while the agents or the load balancer that it uses are lost (checkCountdown).
type TTLs struct {
	TTLConfig
	heartbeats, expired *telemetry.Counter
	warnings            *ratelimit.Throttle
	queue               *expiry.Queue

	mu          sync.Mutex        // guards the fields below and the timers; taken before the queue's lock, and never held during a Raft write
	timers      map[string]*timer // one for each TTL definition, by key; nil unless Run is active
	sources     sources
	agents      agents
	membersRead time.Time // when Members was last called
	agentsSeen  time.Time // when an agent was last found to report
}

// NewTTLs returns a tracker that is idle until Run is called.
func NewTTLs(c TTLConfig) *TTLs {
	t := &TTLs{TTLConfig: c, warnings: ratelimit.NewThrottle(time.Minute),
		heartbeats: c.Metrics.Counter("cluster_registration.heartbeats"), expired: c.Metrics.Counter("cluster_registration.expired")}
	t.queue = expiry.New(expiry.Hooks{Load: t.load, Confirm: t.confirm, Due: t.due, Expire: t.expire}, c.Logger.With("ttls", "cluster registrations"))
	c.Metrics.GaugeFunc("cluster_registration.ttl_checks", func() float64 { return float64(t.Len()) })
	c.Metrics.GaugeFunc("cluster_registration.frozen_checks", func() float64 { return float64(t.frozen()) })
	return t
}

// frozen returns the number of checks whose time has stopped because no agent reaches the leader.
func (t *TTLs) frozen() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.agents.allSilent {
		return 0
	}
	return len(t.timers)
}

// Report serves ReportMethod.
func (s *Service) Report(_ context.Context, _ acl.Authorizer, r *Report) (bool, error) {
	t := s.TTLs
	t.mu.Lock()
	defer t.mu.Unlock()
	t.agents.report(r, t.queue.Now())
	return true, nil
}

// Len returns the number of tracked checks. It is 0 except on the leader.
func (t *TTLs) Len() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.timers)
}

// timerFor returns the timer of a check, which it creates if necessary. The caller holds mu, and timers is not nil.
func (t *TTLs) timerFor(d *Definition) *timer {
	id := key(d.CheckID)
	if t.timers[id] == nil {
		t.timers[id] = &timer{def: d}
	}
	return t.timers[id]
}

// remove drops a check's timer, if it has one. The caller holds mu.
func (t *TTLs) remove(id string) {
	if e := t.timers[id]; e != nil {
		t.sources.remove(e.from)
	}
	delete(t.timers, id)
	t.queue.Remove(id)
}

// registered restarts the TTL and the deregistration countdown of a check that was just registered, perhaps again.
func (t *TTLs) registered(checkID string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	d := definitions.Get(t.Log.DB().ReadUnwatched(), key(checkID))
	if t.timers == nil || d == nil || !d.IsTTL() {
		t.remove(key(checkID))
		return
	}
	e, now := t.timerFor(d), t.queue.Now()
	t.sources.all.lastRequest = now
	e.register(d, now)
	t.schedule(e, now)
}

// heartbeat restarts a TTL. When it returns nil, the catalog has the status.
func (t *TTLs) heartbeat(ctx context.Context, h *Heartbeat) error {
	t.heartbeats.Inc()
	for {
		step, err := t.record(h, rpc.SourceOf(ctx))
		switch {
		case err != nil:
			return err
		case step.wait != nil:
			select {
			case <-step.wait:
			case <-ctx.Done():
				return ctx.Err()
			}
		case step.write != nil:
			applied, err := t.write(ctx, []write{*step.write})
			if err != nil || len(applied) > 0 { // otherwise the check changed meanwhile
				return err
			}
		default:
			return nil
		}
	}
}

// A heartbeatStep says what a heartbeat must still do. The zero value means nothing.
type heartbeatStep struct {
	wait  <-chan struct{} // another write for the check is in flight: start again after it
	write *write
}

// record stores a heartbeat from a client address in memory.
func (t *TTLs) record(h *Heartbeat, source string) (heartbeatStep, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.timers == nil { // leadership was just won or lost; the caller retries
		return heartbeatStep{}, state.ErrNoLeader
	}
	tx := t.Log.DB().ReadUnwatched()
	row, d := catalog.FindCheck(tx, Node, h.CheckID), definitions.Get(tx, key(h.CheckID))
	if row == nil {
		return heartbeatStep{}, errUnknownCheck(h.CheckID)
	}
	if d == nil || !d.IsTTL() {
		return heartbeatStep{}, rpc.Errorf(rpc.Internal, "CheckID %q does not have associated TTL", h.CheckID) // as on an agent
	}
	e, now := t.timerFor(d), t.queue.Now()
	defer t.schedule(e, now)
	if i := catalog.FindInstance(tx, Node, row.ServiceID); i != nil && i.Address == source {
		source = "" // the instance itself, however many checks it has
	}
	e.from = t.sources.heartbeat(source, e.from, now)
	e.def, e.via = d, t.agents.forwarded(h.Agent, e.via)
	t.agents.heartbeatArrived(h.Agent, e.ttl(), now)
	e.renew(now)
	if h.Status == statusUnchanged {
		e.countdown.Reset()
		return heartbeatStep{}, nil
	}
	e.countdown.Observe(h.Status, now)
	if e.writing != nil {
		return heartbeatStep{wait: e.writing}, nil
	}
	output := checkrule.StoredOutput(checkrule.HeartbeatOutput(h.Output, t.OutputMaxSize, d.OutputMaxSize), t.DiscardOutput())
	if e.output.Observe(row, h.Status, output, t.UpdateInterval, now) != checkrule.Write && !e.unsettled {
		return heartbeatStep{}, nil
	}
	w := e.beginWrite(row.Result(h.Status, output))
	return heartbeatStep{write: &w}, nil
}

// A write is a result whose timer is marked as writing.
type write struct {
	timer  *timer
	result catalog.CheckResult
}

// beginWrite marks the timer as writing. The caller holds mu, and must pass the result to TTLs.write.
func (e *timer) beginWrite(r catalog.CheckResult) write {
	e.writing = make(chan struct{})
	e.output.Clear()
	return write{e, r}
}

// write applies results in one Raft entry, and returns those that took effect.
func (t *TTLs) write(ctx context.Context, writes []write) ([]catalog.CheckResult, error) {
	update := &catalog.UpdateChecks{}
	for _, w := range writes {
		update.Results = append(update.Results, w.result)
	}
	result, err := t.Log.Apply(ctx, update)
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, w := range writes {
		close(w.timer.writing)
		w.timer.writing = nil
		w.timer.unsettled = err != nil && (w.timer.unsettled || errors.Is(err, state.ErrOutcomeUnknown))
	}
	applied, _ := result.([]catalog.CheckResult)
	return applied, err
}

// addDeferredOutput replaces the checks whose latest output is not in the catalog yet with copies that have it.
func (t *TTLs) addDeferredOutput(checks []*catalog.Check) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for n, c := range checks {
		if e := t.timers[key(c.CheckID)]; e != nil && e.output.Pending() {
			row := *c
			row.Output = e.output.Latest(c.Output)
			checks[n] = &row
		}
	}
}
