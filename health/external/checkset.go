package external

import (
	"cmp"
	"reflect"
	"sync"
	"time"

	"lictor/catalog"
	"lictor/catalog/clusterreg"
	"lictor/health"
	"lictor/internal/state"
)

// defaultInterval applies to a check that has no interval, as in consul-esm.
const defaultInterval = catalog.Duration(30 * time.Second)

// A checkSet holds the checks that this server runs, with their latest results.
type checkSet struct {
	conf      *Config
	scheduler *health.Scheduler

	mu      sync.Mutex               // guards the maps and the checks' results
	checks  map[string]*runningCheck // by checkKey
	pending map[string]*runningCheck // those with a result that the catalog may lack
}

// A runningCheck is a scheduled check with its latest result.
type runningCheck struct {
	check
	status, output string
	deregister     bool      // it has been critical for its deregister_critical_service_after
	outputAfter    time.Time // a change of output alone is not sent before this time
	sentFor        uint64    // ModifyIndex of the row for which the last result was sent
}

func newCheckSet(c *Config) *checkSet {
	s := &checkSet{conf: c, checks: map[string]*runningCheck{}, pending: map[string]*runningCheck{}}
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
func (s *checkSet) replace(tx *state.Tx, wanted map[string]check) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, running := range s.checks {
		if c, ok := wanted[key]; !ok || !reflect.DeepEqual(c, running.check) {
			s.warnIfUnmarked(tx, running.check)
			s.scheduler.Remove(key)
			delete(s.checks, key)
			delete(s.pending, key)
		}
	}
	for key, c := range wanted {
		if s.checks[key] == nil {
			s.start(key, c, catalog.FindCheck(tx, c.node, c.id).Status)
		}
	}
}

// warnIfUnmarked warns if a check stops because a registration replaced its node's metadata, which is easily done by mistake.
func (s *checkSet) warnIfUnmarked(tx *state.Tx, c check) {
	if n := catalog.FindNode(tx, c.node); n != nil && !n.IsExternal() && n.Node != clusterreg.Node && catalog.FindCheck(tx, c.node, c.id) != nil {
		s.conf.Log.Warn("stopped an external check, which keeps its last status, because its node no longer has the metadata external-node=true: "+
			"repeat NodeMeta or set SkipNodeUpdate in every registration", "node", c.node, "check", c.id)
	}
}

// start schedules a check that has the given status in the catalog. The caller holds mu.
func (s *checkSet) start(key string, c check, status string) {
	running := &runningCheck{check: c}
	s.checks[key] = running
	err := s.scheduler.Add(health.Check{ID: key, ServiceID: c.serviceID, Definition: s.definition(c), Status: status,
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
	if s.conf.DiscardOutput() {
		output = ""
	}
	if status != c.status && c.status != "" {
		s.conf.Log.Info("external check status changed", "node", c.node, "check", c.id, "from", c.status, "to", status)
	}
	c.status, c.output = status, output
	c.deregister = c.deregister && status == catalog.Critical
	s.pending[key] = c
}

// reap implements health.Config.Reap.
func (s *checkSet) reap(_, key string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c := s.checks[key]; c != nil && c.status == catalog.Critical {
		c.deregister = true
		s.pending[key] = c
	}
}

// changes returns up to limit results that differ from the catalog. A result is returned again until the catalog has it.
func (s *checkSet) changes(tx *state.Tx, limit int) []catalog.CheckResult {
	s.mu.Lock()
	defer s.mu.Unlock()
	var results []catalog.CheckResult
	now := time.Now()
	for key, c := range s.pending {
		if len(results) == limit {
			break
		}
		row := catalog.FindCheck(tx, c.node, c.id)
		if row == nil || !c.differs(row, now) {
			delete(s.pending, key)
			continue
		}
		result := row.Result(c.status, c.output)
		result.Deregister = c.deregister && row.Status == catalog.Critical
		results = append(results, result)
		c.sentFor, c.outputAfter = row.ModifyIndex, now.Add(s.conf.UpdateInterval)
	}
	return results
}

// differs reports whether the latest result should be written over row.
func (c *runningCheck) differs(row *catalog.Check, now time.Time) bool {
	switch {
	case c.deregister || c.status != row.Status:
		return true
	case c.output == row.Output:
		return false
	}
	unwritten := c.sentFor == row.ModifyIndex
	return unwritten || row.Output == "" || !now.Before(c.outputAfter)
}
