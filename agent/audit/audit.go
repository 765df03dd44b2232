// Package audit writes audit records as JSON lines to rotating files and syslog. Sinks can be reconfigured without
// losing records.
package audit

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"lictor/internal/foundation/abandon"
	"lictor/internal/foundation/problem"
)

// Config configures a Log. Log is required.
type Config struct {
	Datacenter string
	Node       string
	Log        *slog.Logger // receives sink errors
	Problems   *problem.Tracker
	Written    func() // called for each record that a sink writes; may be nil
	Lost       func() // called for each record that a sink drops; may be nil
}

// A Log writes audit records to its sinks. It is safe for concurrent use.
type Log struct {
	Config
	current atomic.Pointer[sinkSet] // nil if there are no sinks

	opens abandon.Runner // for new sinks

	reloadMu sync.Mutex // serializes reloads and shutdown; taken before mu
	mu       sync.Mutex // guards the fields below
	enabled  bool
	stopped  bool
	inFlight int // operations between Begin and End

	closing sync.WaitGroup // closeIfDisabled goroutines; none starts after Stop
}

// New returns a disabled Log. Reload enables it.
func New(c Config) *Log {
	for _, f := range []*func(){&c.Written, &c.Lost} {
		if *f == nil {
			*f = func() {}
		}
	}
	return &Log{Config: c, opens: abandon.Runner{Max: maxHungOpens}}
}

// Reload replaces the sinks; an empty list disables the log. A sink with the same destination as a current one keeps its queue.
// Operations in flight still get their completion record, even if the log is disabled. If a sink cannot be opened, nothing changes.
// ctx ends the wait for a sink to open.
func (l *Log) Reload(ctx context.Context, configs []Sink) error {
	l.reloadMu.Lock()
	defer l.reloadMu.Unlock()
	if len(configs) == 0 {
		l.mu.Lock()
		l.enabled = false
		idle := l.inFlight == 0
		l.mu.Unlock()
		if idle {
			l.replace(nil)
		}
		return nil
	}
	next, err := l.open(ctx, configs)
	if err != nil {
		return err
	}
	l.replace(next)
	l.mu.Lock()
	l.enabled = true
	l.mu.Unlock()
	return nil
}

// Stop flushes and closes the sinks. Later records are dropped.
func (l *Log) Stop() error {
	l.mu.Lock()
	l.enabled, l.stopped = false, true
	l.mu.Unlock()
	l.closing.Wait()
	l.reloadMu.Lock()
	defer l.reloadMu.Unlock()
	return l.replace(nil)
}

// An Operation is a request whose start has been recorded.
type Operation struct {
	log    *Log
	event  Event
	budget waitBudget
}

// Begin records the start of an operation. The caller must call End on the result, which is nil if the log is disabled.
func (l *Log) Begin(kind string, auth *Auth, req Request) *Operation {
	l.mu.Lock()
	on := l.enabled
	if on {
		l.inFlight++
	}
	l.mu.Unlock()
	if !on {
		return nil
	}
	o := &Operation{l, l.event(kind, auth, req), waitBudget{maxWait}}
	o.event.Stage = Start
	l.write(o.event.line(), &o.budget)
	return o
}

// End records the end of an operation. It does nothing for nil.
func (o *Operation) End(r Response) {
	if o == nil {
		return
	}
	e := o.event
	e.Timestamp, e.Stage, e.Response = time.Now(), Complete, &r
	o.log.write(e.line(), &o.budget)
	o.log.finishOperation()
}

// finishOperation closes the sinks of a disabled log after its last operation. It does so in the background, so that the request
// does not wait.
func (l *Log) finishOperation() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.inFlight--; l.inFlight == 0 && !l.enabled && !l.stopped {
		l.closing.Go(l.closeIfDisabled)
	}
}

// closeIfDisabled closes the sinks if the log is still disabled and idle.
func (l *Log) closeIfDisabled() {
	l.reloadMu.Lock()
	defer l.reloadMu.Unlock()
	l.mu.Lock()
	idle := l.inFlight == 0 && !l.enabled
	l.mu.Unlock()
	if idle {
		_ = l.replace(nil) // sinks log their own write errors
	}
}

// Record writes a single completion record, if the log is enabled.
func (l *Log) Record(kind string, auth *Auth, req Request, r Response) {
	l.mu.Lock()
	on := l.enabled
	l.mu.Unlock()
	if on {
		e := l.event(kind, auth, req)
		e.Stage, e.Response = Complete, &r
		l.write(e.line(), &waitBudget{maxWait})
	}
}

// Enabled reports whether the log is enabled.
func (l *Log) Enabled() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.enabled
}

func (l *Log) event(kind string, auth *Auth, req Request) Event {
	return Event{ID: uuid.NewString(), Version: "1", Type: kind, Timestamp: time.Now(), Datacenter: l.Datacenter, Node: l.Node, Auth: auth, Request: req}
}

// write queues a line on all current sinks, retrying if a reload replaces them.
func (l *Log) write(line []byte, budget *waitBudget) {
	for {
		s := l.current.Load()
		if s == nil || s.write(line, budget) {
			return
		}
	}
}

// A sinkSet is the sinks of one configuration.
type sinkSet struct {
	mu       sync.RWMutex // guards replaced
	replaced bool
	all      []*sink
}

// write queues a line on all sinks. It returns false if the set has been replaced.
func (s *sinkSet) write(line []byte, budget *waitBudget) bool {
	if !s.acquire() {
		return false
	}
	for _, dst := range s.all {
		dst.enqueue(line, budget)
		dst.senders.Done()
	}
	return true
}

// acquire prevents the sinks from closing until the caller calls senders.Done on each. It returns false if the set has been
// replaced. mu is not held while waiting for queue space: that would block a reload, which would in turn block all other senders.
func (s *sinkSet) acquire() bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.replaced {
		return false
	}
	for _, dst := range s.all {
		dst.senders.Add(1)
	}
	return true
}

// open opens the configured sinks, reusing those that are already open. The caller holds reloadMu.
func (l *Log) open(ctx context.Context, configs []Sink) (*sinkSet, error) {
	old := l.current.Load()
	next := &sinkSet{}
	var opened []*sink
	for _, w := range configs {
		if old != nil {
			if i := slices.IndexFunc(old.all, func(s *sink) bool { return s.destination == w.destination() }); i >= 0 {
				if err := old.all[i].reopen(ctx, w); err != nil {
					return nil, errors.Join(err, closeAll(opened))
				}
				next.all = append(next.all, old.all[i])
				continue
			}
		}
		s, err := l.openSink(ctx, w)
		if err != nil {
			return nil, errors.Join(err, closeAll(opened))
		}
		opened = append(opened, s)
		next.all = append(next.all, s)
	}
	return next, nil
}

// replace installs next and closes the old sinks that it does not reuse. The caller holds reloadMu.
func (l *Log) replace(next *sinkSet) error {
	old := l.current.Swap(next)
	if old == nil {
		return nil
	}
	old.mu.Lock()
	old.replaced = true
	old.mu.Unlock()
	var unused []*sink
	for _, s := range old.all {
		if next == nil || !slices.Contains(next.all, s) {
			unused = append(unused, s)
		}
	}
	return closeAll(unused)
}

// closeAll closes the sinks in parallel, so that the waits for blocked ones do not add up.
func closeAll(all []*sink) error {
	errs := make([]error, len(all))
	var closers sync.WaitGroup
	for i, s := range all {
		closers.Go(func() { errs[i] = s.close() })
	}
	closers.Wait()
	return errors.Join(errs...)
}
