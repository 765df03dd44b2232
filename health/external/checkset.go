package external

import (
	"cmp"
	"maps"
	"reflect"
	"sync"
	"time"

	"lictor/catalog"
	"lictor/catalog/checkrule"
	"lictor/health"
	"lictor/internal/state"
)

// defaultInterval applies to a check that has no interval, as in consul-esm.
const defaultInterval = catalog.Duration(30 * time.Second)

// A checkSet holds the checks that this server runs, with their latest results.
type checkSet struct {
	conf      *Config
	scheduler *health.Scheduler

	mu       sync.Mutex               // guards the maps and the checks' results
	checks   map[string]*runningCheck // by checkKey
	pending  map[string]*runningCheck // those with a result that the catalog may lack
	refused  map[string]uint64        // the hash of those whose target the allow list refused in the last run
	suspects map[string]time.Time     // when those failed whose failure is not confirmed yet; see admit
}

// A runningCheck is a scheduled check with its latest result.
type runningCheck struct {
	check
	standby        bool // see assignedCheck
	status, output string
	verified       time.Time // when this server last reached the cluster after the check's first failure; see admit
	deregister     bool      // it has been critical for its deregister_critical_service_after
	deregisterSent bool      // the leader may reject a deregistration, so one is sent for each result
	deferral       checkrule.Deferral
	sentFor        uint64 // ModifyIndex of the row for which the last result was sent
	compared       bool   // a result has been compared with the catalog
}

// An assignedCheck is a check that this server must run.
type assignedCheck struct {
	check
	standby bool // this server has refused the target, and another one is the owner
}

func newCheckSet(c *Config) *checkSet {
	s := &checkSet{conf: c, checks: map[string]*runningCheck{}, pending: map[string]*runningCheck{},
		refused: map[string]uint64{}, suspects: map[string]time.Time{}}
	s.scheduler = health.New(health.Config{Dial: c.Dial, AgentTLS: withoutClientCertificate(c.AgentTLS), OutputMaxSize: c.OutputMaxSize,
		MaxFirstDelay: maxFirstDelay, DeregisterMin: c.DeregisterMin, Reap: s.reap})
	return s
}

// close stops all checks and waits for them.
func (s *checkSet) close() { s.scheduler.Stop() }

func (s *checkSet) len() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.checks)
}

// replace makes wanted the set of checks. Those whose definition is unchanged keep running.
func (s *checkSet) replace(tx *state.Tx, wanted map[string]assignedCheck) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, running := range s.checks {
		if c, ok := wanted[key]; !ok || !reflect.DeepEqual(c.check, running.check) {
			s.scheduler.Remove(key)
			delete(s.checks, key)
			delete(s.pending, key)
			delete(s.refused, key)
			delete(s.suspects, key)
		}
	}
	for key, c := range wanted {
		if s.checks[key] == nil {
			s.start(key, c.check, catalog.FindCheck(tx, c.node, c.id).Status)
		}
		s.checks[key].standby = c.standby
	}
}

// start schedules a check that has the given status in the catalog. The caller holds mu.
func (s *checkSet) start(key string, c check, status string) {
	running := &runningCheck{check: c}
	s.checks[key] = running
	node, id := c.node, c.id
	err := s.scheduler.Add(health.Check{ID: key, ServiceID: c.serviceID, Definition: s.definition(c), Status: status,
		Admit: func(run health.Run) bool { return s.admit(key, running, run) },
		LogFirstFailure: func(attrs ...any) {
			s.conf.Log.With("node", node, "check", id).Info("external check failed for the first time", attrs...)
		},
		Report: func(status, output string) {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.record(key, running, status, output)
		}})
	if err != nil {
		s.record(key, running, catalog.Critical, err.Error())
	}
}

// definition returns the definition of a check with the defaults applied.
func (s *checkSet) definition(c check) *catalog.CheckDefinition {
	d := c.target.CheckDefinition()
	d.OutputMaxSize = c.outputMaxSize
	if d.Interval <= 0 {
		d.Interval = defaultInterval
	}
	defaults := s.conf.Thresholds
	d.SuccessBeforePassing = cmp.Or(d.SuccessBeforePassing, defaults.SuccessBeforePassing)
	if d.FailuresBeforeWarning == 0 && d.FailuresBeforeCritical == 0 {
		d.FailuresBeforeWarning, d.FailuresBeforeCritical = defaults.FailuresBeforeWarning, defaults.FailuresBeforeCritical
	}
	return d
}

// record stores a result, unless the check has been replaced. The caller holds mu.
func (s *checkSet) record(key string, c *runningCheck, status, output string) {
	if s.checks[key] != c {
		return
	}
	if status != c.status && c.status != "" {
		s.conf.Log.Info("external check status changed", "node", c.node, "check", c.id, "from", c.status, "to", status)
	}
	c.status, c.output = status, checkrule.StoredOutput(output, s.conf.DiscardOutput())
	c.deregister, c.deregisterSent = c.deregister && status == catalog.Critical, false
	s.pending[key] = c
}

// reap implements health.Config.Reap.
func (s *checkSet) reap(_, key string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, refused := s.refused[key]
	if c := s.checks[key]; c != nil && c.status == catalog.Critical && !refused {
		c.deregister = true
		s.pending[key] = c
	}
}

// A batch is what one round of the Runner sends or acts on.
type batch struct {
	results  []catalog.CheckResult
	refused  []uint64 // for Lease.Refused
	suspects map[string]time.Time
}

// collect returns up to MaxCheckResults results that differ from the catalog, with the refusals and suspects of the same instant. A
// result is returned again until the catalog has it. With holdRefusals, those of refused checks are left out.
func (s *checkSet) collect(tx *state.Tx, holdRefusals bool) batch {
	s.mu.Lock()
	defer s.mu.Unlock()
	b := batch{refused: s.refusals(), suspects: maps.Clone(s.suspects)}
	now := time.Now()
	for key, c := range s.pending {
		if len(b.results) == catalog.MaxCheckResults {
			break
		}
		if _, refused := s.refused[key]; c.standby || (refused && holdRefusals) {
			continue
		}
		row := catalog.FindCheck(tx, c.node, c.id)
		if row == nil {
			delete(s.pending, key)
			continue
		}
		result := row.Result(c.status, c.output)
		result.Deregister = c.deregister && !c.deregisterSent && row.Status == catalog.Critical
		action := c.deferral.Observe(row, c.status, c.output, s.conf.UpdateInterval, now)
		switch {
		case result.Deregister:
			c.deregisterSent = true
			b.results = append(b.results, result)
		case action == checkrule.Write, action == checkrule.Defer && c.outputDue(row, now):
			c.sentFor = row.ModifyIndex
			c.deferral.Clear()
			b.results = append(b.results, result)
		case action == checkrule.Skip:
			delete(s.pending, key)
		}
		c.compared = true
	}
	return b
}

// outputDue reports whether a deferred output must be sent. The first output of a check is not deferred, because the stored one may
// describe another target.
func (c *runningCheck) outputDue(row *catalog.Check, now time.Time) bool {
	unwritten := c.sentFor == row.ModifyIndex
	return !c.compared || unwritten || c.deferral.Due(now)
}
