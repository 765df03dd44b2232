package clusterreg

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"lictor/catalog"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/telemetry"
)

// TTLConfig configures TTLs.
type TTLConfig struct {
	Log     state.Log
	Logger  *slog.Logger
	Metrics *telemetry.Registry

	OutputMaxSize  int           // check_output_max_size
	UpdateInterval time.Duration // check_update_interval: how long a change of output alone may stay unwritten
	DiscardOutput  func() bool   // discard_check_output
	DeregisterMin  time.Duration // the shortest deregister_critical_service_after
}

// TTLs tracks the TTL checks of cluster registrations. Deadlines exist only in the leader's memory, so that a heartbeat needs no
// Raft entry. It holds one timer for each definition. See expiry.go for what happens when a deadline passes.
type TTLs struct {
	TTLConfig
	heartbeats, expired *telemetry.Counter

	mu     sync.Mutex        // guards timers and their fields; never held during a Raft write
	timers map[string]*timer // by key; nil unless Run is active
}

// A timer is the state of one TTL check.
type timer struct {
	def           *Definition
	deadline      time.Time // when the TTL passes
	criticalSince time.Time // zero unless the check failed or expired; its initial status does not count
	output        string    // of the last heartbeat; valid if outputDue is set
	outputDue     time.Time // when output must be written; zero if the catalog has it
	// writing is set while a write for the check is in flight, and closed after it. Without it, a heartbeat could find the check
	// passing and write nothing just before an expiry commits.
	writing chan struct{}
}

// NewTTLs returns a tracker that is idle until Run is called.
func NewTTLs(c TTLConfig) *TTLs {
	t := &TTLs{TTLConfig: c, heartbeats: c.Metrics.Counter("cluster_registration.heartbeats"), expired: c.Metrics.Counter("cluster_registration.expired")}
	c.Metrics.GaugeFunc("cluster_registration.ttl_checks", func() float64 { return float64(t.Len()) })
	return t
}

// Len returns the number of tracked checks. It is 0 except on the leader.
func (t *TTLs) Len() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.timers)
}

// renew restarts the TTL of a check and returns its timer. The caller holds mu, and timers is not nil. It must have read
// d under mu too, or an old definition could replace a newer one.
func (t *TTLs) renew(d *Definition, from time.Time) *timer {
	e := t.timers[key(d.CheckID)]
	if e == nil {
		e = &timer{}
		t.timers[key(d.CheckID)] = e
	}
	e.def, e.deadline = d, from.Add(time.Duration(d.Target.TTL))
	return e
}

// registered restarts the TTL and the deregistration delay of a check that was just registered, perhaps again.
func (t *TTLs) registered(checkID string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	d := definitions.Get(t.Log.DB().Read().Unwatched(), key(checkID))
	if t.timers != nil && d != nil && d.IsTTL() {
		t.renew(d, time.Now()).criticalSince = time.Time{}
	}
}

// heartbeat restarts a TTL. When it returns nil, the catalog has the status.
func (t *TTLs) heartbeat(ctx context.Context, h *Heartbeat) error {
	t.heartbeats.Inc()
	for {
		step, err := t.record(h)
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

// record stores a heartbeat in memory.
func (t *TTLs) record(h *Heartbeat) (heartbeatStep, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.timers == nil { // leadership was just won or lost; the caller retries
		return heartbeatStep{}, state.ErrNoLeader
	}
	tx := t.Log.DB().Read().Unwatched()
	row, d := catalog.FindCheck(tx, Node, h.CheckID), definitions.Get(tx, key(h.CheckID))
	if row == nil {
		return heartbeatStep{}, errUnknownCheck(h.CheckID)
	}
	if d == nil || !d.IsTTL() {
		return heartbeatStep{}, rpc.Errorf(rpc.Internal, "CheckID %q does not have associated TTL", h.CheckID) // as on an agent
	}
	status, output, now := h.Status, t.limitOutput(d, h.Output), time.Now()
	e := t.renew(d, now)
	if status != catalog.Critical {
		e.criticalSince = time.Time{}
	} else if e.criticalSince.IsZero() {
		e.criticalSince = now
	}
	switch {
	case e.writing != nil:
		return heartbeatStep{wait: e.writing}, nil
	case row.Status == status && row.Output == output:
		e.output, e.outputDue = "", time.Time{}
	case row.Status == status && t.UpdateInterval > 0:
		if e.output = output; e.outputDue.IsZero() {
			e.outputDue = now.Add(t.UpdateInterval)
		}
	default:
		w := e.beginWrite(row.Result(status, output))
		return heartbeatStep{write: &w}, nil
	}
	return heartbeatStep{}, nil
}

// limitOutput applies discard_check_output and the size limits.
func (t *TTLs) limitOutput(d *Definition, output string) string {
	if t.DiscardOutput() {
		return ""
	}
	limit := t.OutputMaxSize
	if d.OutputMaxSize > 0 {
		limit = min(limit, d.OutputMaxSize)
	}
	return catalog.TruncateOutput(output, limit)
}

// A write is a result whose timer is marked as writing.
type write struct {
	timer  *timer
	result catalog.CheckResult
}

// beginWrite marks the timer as writing. The caller holds mu, and must pass the result to TTLs.write.
func (e *timer) beginWrite(r catalog.CheckResult) write {
	e.writing = make(chan struct{})
	e.output, e.outputDue = "", time.Time{}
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
	}
	applied, _ := result.([]catalog.CheckResult)
	return applied, err
}

// addDeferredOutput replaces the checks whose latest output is not in the catalog yet with copies that have it.
func (t *TTLs) addDeferredOutput(checks []*catalog.Check) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for n, c := range checks {
		if e := t.timers[key(c.CheckID)]; e != nil && !e.outputDue.IsZero() {
			row := *c
			row.Output = e.output
			checks[n] = &row
		}
	}
}
