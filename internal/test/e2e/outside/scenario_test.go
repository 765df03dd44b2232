//go:build e2e && linux

package outside

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
)

// The limits tell a wait from a hang on a loaded machine. They measure no latency.
const (
	promptLimit  = 10 * time.Second // for an unrelated request
	reloadLimit  = 20 * time.Second
	stopLimit    = 20 * time.Second
	defaultLimit = 90 * time.Second
	defaultHold  = 5 * time.Second
	pause        = time.Second // between repeated requests
	// failingReloadLimit is for a reload that waits 20 s for a hung file, after one of the row's own reloads has done so.
	failingReloadLimit = time.Minute
	// baselineLimit outlasts an idle RPC connection. A new server may open one to itself after the baseline, to probe for a leader.
	baselineLimit = 150 * time.Second
	// maxProcesses is how many processes one broken instance of a party may add.
	maxProcesses = 6
)

// work is what the agent does with one instance of a party.
type work struct {
	// start, if set, is called once the agent runs, until it succeeds.
	start func() error
	// try reports whether the work succeeds now. It is never called concurrently.
	try func() error
	// bounded, if set, checks what the broken party costs, apart from what a usage counts.
	bounded func() error
}

// A scenario runs one row with one agent.
type scenario struct {
	*host
	row
	works []work // one for each fault
}

func newScenario(t *testing.T, r row) *scenario {
	r.hold, r.limit = cmp.Or(r.hold, defaultHold), cmp.Or(r.limit, defaultLimit)
	s := &scenario{host: newHost(t), row: r}
	for _, f := range r.faults {
		s.works = append(s.works, r.stage(s.host, f))
	}
	return s
}

func (s *scenario) run() {
	s.startAgents(s.cluster)
	for i, w := range s.works {
		if w.start != nil {
			s.await(fmt.Sprintf("the work is set up (%s)", s.faults[i]), w.start)
		}
	}
	s.require("unrelated work beside the healthy party", s.unrelatedWork())
	s.disturb()
	s.awaitWorking("before the fault")
	baseline := s.baseline()

	logged := len(s.agent.Log())
	s.breakParties()
	attempts := s.exercise()
	s.observe(attempts, baseline, logged)
	s.disturb()
	s.require("unrelated work after a reload", s.unrelatedWork())
	if s.restartRefusal != "" {
		s.requireRefusedRestart()
	}
	s.requireBounded()

	s.repairParties()
	s.await("the last attempt returns", attempts.stop)
	s.awaitWorking("after the repair")
	s.require("waiting until the agent is back at its baseline",
		proccluster.Poll(max(s.limit, baselineLimit), proccluster.Every(pause/2, func() error { return s.backAt(baseline) })))
	if s.restartRefusal != "" {
		_, err := s.agent.CLI("restart").Run()
		s.require("restart after the repair", err)
		s.awaitWorking("after the restart")
	}

	s.breakParties()
	defer s.exercise().cancel()
	for start := time.Now(); time.Since(start) < defaultHold; time.Sleep(pause) {
		s.require("unrelated work after the second fault", s.unrelatedWork())
	}
	code, err := s.stop()
	s.require("stop beside the broken party", err)
	if code < 0 {
		s.t.Errorf("a signal ended the agent")
	}
}

// stop sends SIGTERM. Linux ends no process while one of its open files hangs, so that fault is repaired once the agent has reacted.
func (s *scenario) stop() (code int, err error) {
	if !slices.Contains(s.faults, hungOpenFile) {
		return s.agent.StopWith(syscall.SIGTERM, stopLimit)
	}
	var stopped sync.WaitGroup
	stopped.Go(func() { code, err = s.agent.StopWith(syscall.SIGTERM, 2*stopLimit) })
	reacted := proccluster.Poll(stopLimit, proccluster.Every(pause/4, func() error {
		if s.within(promptLimit, "GET", "/v1/status/leader", "") == nil {
			return errors.New("the agent still serves after SIGTERM")
		}
		return nil
	}))
	s.repairParties()
	stopped.Wait()
	return code, errors.Join(reacted, err)
}

func (s *scenario) requireRefusedRestart() {
	s.t.Helper()
	out, err := s.agent.CLI("restart").Run()
	if said := fmt.Sprint(out, err); err == nil || !strings.Contains(said, "restart refused") || !strings.Contains(said, s.restartRefusal) {
		s.t.Fatalf("restart beside the broken party: want a refusal with %q, got %s", s.restartRefusal, said)
	}
	s.require("unrelated work after a refused restart", s.unrelatedWork())
}

func (s *scenario) requireBounded() {
	s.t.Helper()
	for _, w := range s.works {
		if w.bounded != nil {
			s.require("the cost of the broken party", w.bounded())
		}
	}
}

func (s *scenario) require(what string, err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatalf("%s: %v", what, err)
	}
}

func (s *scenario) await(what string, condition func() error) {
	s.t.Helper()
	s.require("waiting until "+what, proccluster.Poll(s.limit, proccluster.Every(pause/2, condition)))
}

func (s *scenario) awaitWorking(when string) {
	s.t.Helper()
	errs := make([]error, len(s.works))
	var all sync.WaitGroup
	for i, w := range s.works {
		all.Go(func() {
			if err := proccluster.Poll(s.limit, proccluster.Every(pause, w.try)); err != nil {
				errs[i] = fmt.Errorf("%s: %w", s.faults[i], err)
			}
		})
	}
	all.Wait()
	s.require("the party's work "+when, errors.Join(errs...))
}

// observe does unrelated work until each instance of the party has shown its expected outcome, and the log has named the party.
func (s *scenario) observe(a *attempts, baseline usage, logOffset int) {
	s.t.Helper()
	named := regexp.MustCompile(`\[(WARN|ERROR)\].*(` + s.log + `)`)
	for start := time.Now(); ; time.Sleep(max(pause, time.Since(start)/20)) {
		s.require("unrelated work beside the broken party", s.unrelatedWork())
		if now := processes(); len(now) > len(baseline.processes)+maxProcesses*len(s.works) {
			s.t.Fatalf("processes pile up: %v", now)
		}
		s.requireBounded()
		pending := a.pending()
		if s.log != "" && !named.MatchString(s.agent.Log()[logOffset:]) {
			pending = errors.Join(pending, fmt.Errorf("no warning or error in the log matches %q", s.log))
		}
		if pending == nil {
			return
		}
		if time.Since(start) > s.hold+s.limit {
			s.t.Errorf("%s after the fault: %v", s.hold+s.limit, pending)
			return
		}
	}
}

// disturb does what must wait for other work in the agent: a garbage collection, a reload, and in a cluster two changes of leader.
func (s *scenario) disturb() {
	s.t.Helper()
	s.require("garbage collection", s.collectGarbage())
	limit := reloadLimit
	if s.reloadNeeds {
		limit = failingReloadLimit
	}
	err := s.within(limit, "PUT", "/v1/agent/reload", "")
	if _, refused := errors.AsType[*proccluster.StatusError](err); !refused || !s.reloadNeeds {
		s.require("reload", err)
	}
	if s.cluster {
		s.require("move the leadership away", s.makeLeader(s.others[0]))
		s.require("move the leadership back", s.makeLeader(s.agent))
	}
}

// attempts repeats the work of each instance of a broken party in the background, until cancel is called.
type attempts struct {
	cancel  func()
	stopped chan struct{}

	mu         sync.Mutex // guards unexpected
	unexpected []error    // for each fault; nil once an attempt after the hold time has had the expected outcome
}

func (s *scenario) exercise() *attempts {
	ctx, cancel := context.WithCancel(context.Background())
	a := &attempts{cancel: cancel, stopped: make(chan struct{}), unexpected: make([]error, len(s.works))}
	judged := time.Now().Add(s.hold)
	var all sync.WaitGroup
	for i, w := range s.works {
		f := s.faults[i]
		a.unexpected[i] = fmt.Errorf("%s: the party's work has neither succeeded nor failed", f)
		all.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(pause) {
				counts := time.Now().After(judged)
				if err := w.try(); counts {
					a.record(i, judge(f, slices.Contains(s.survives, f), err))
				}
			}
		})
	}
	go func() {
		all.Wait()
		close(a.stopped)
	}()
	return a
}

// judge returns an error unless err is the expected outcome of the party's work.
func judge(f fault, survives bool, err error) error {
	switch {
	case survives && err != nil:
		return fmt.Errorf("%s: the party's work must survive: %w", f, err)
	case !survives && err == nil:
		return fmt.Errorf("%s: the party's work is still reported as a success", f)
	}
	return nil
}

func (a *attempts) record(i int, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.unexpected[i] != nil {
		a.unexpected[i] = err
	}
}

func (a *attempts) pending() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	return errors.Join(a.unexpected...)
}

// stop cancels the attempts, and fails while one is still running.
func (a *attempts) stop() error {
	a.cancel()
	select {
	case <-a.stopped:
		return nil
	default:
		return errors.New("an attempt is still running")
	}
}
