package local

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"lictor/catalog"
	"lictor/catalog/checkrule"
	"lictor/internal/rpc"
)

// RegisterCheck adds or replaces a service or node check from the HTTP API. The definition must be valid. token is the request's
// token, used if the definition has none. The check is persisted before RegisterCheck returns.
func (s *State) RegisterCheck(ctx context.Context, d *catalog.CheckDefinition, token string) error {
	d = normalizeCheck(d)
	return s.changeAndSync(ctx, checkScope(d.ID, d.ServiceID), func() error { return s.addCheck(d, token, API) })
}

// addCheck persists a check, adds it to the table and starts it. The caller holds the ID locks.
func (s *State) addCheck(d *catalog.CheckDefinition, token string, source Source) error {
	svc, _ := s.Service(d.ServiceID)
	if d.ServiceID != "" && svc == nil {
		return missingService(d.ServiceID)
	}
	if err := s.admitCheck(d, source); err != nil {
		return err
	}
	c := &check{def: d, row: checkOf(d, s.Node.Node, svc, true), standalone: true}
	c.source, c.token = source, firstOf(d.Token, token)
	if source == File {
		if err := s.persister.write(d.ServiceID, fileUpdate{key: key{checkKind, d.ID}}); err != nil {
			return err
		}
	} else if err := s.persistCheck(d, c.row, c.token); err != nil {
		return err
	}
	return s.installCheck(c)
}

// missingService is the error for a check that names a service that is not registered here.
func missingService(id string) error {
	return rpc.Errorf(rpc.NotFound, "ServiceID %q does not exist", id)
}

// installCheck adds an already persisted check to the table and starts it. The caller holds the ID locks.
func (s *State) installCheck(c *check) error {
	return s.updateTable(func(fx *effects) error {
		fx.start = append(fx.start, s.putCheck(c))
		s.table.checksChanged(c.row.ServiceID)
		return nil
	})
}

// DeregisterCheck removes a check.
func (s *State) DeregisterCheck(ctx context.Context, id string) error {
	affected := func() []key {
		if c := s.table.check(id); c != nil {
			return checkScope(id, c.row.ServiceID)() // a later change of the service must not be acknowledged before the file is gone
		}
		return checkScope(id, "")()
	}
	return s.changeAndSync(ctx, affected, func() error { return s.removeCheck(id) })
}

// removeCheck removes a check. The caller holds the ID locks.
func (s *State) removeCheck(id string) error {
	return s.updateTable(func(fx *effects) error {
		c := s.table.check(id)
		if c == nil {
			return UnknownCheck(id)
		}
		s.dropCheck(c, fx)
		return nil
	})
}

// dropCheck marks a check as deregistered. The caller holds mu.
func (s *State) dropCheck(c *check, fx *effects) {
	stopTimer(&c.outputTimer)
	s.table.dropCheck(c)
	s.table.checksChanged(c.row.ServiceID)
	fx.removed[key{checkKind, c.row.CheckID}] = c.row.ServiceID
}

func stopTimer(t **time.Timer) {
	if *t != nil {
		(*t).Stop()
		*t = nil
	}
}

// handleResult records a result from the runner, unless the check has been replaced, restarted or removed.
func (s *State) handleResult(c *check, generation uint64, status, output string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.table.check(c.row.CheckID) == c && c.generation == generation {
		if c.resumed.pending {
			c.resumed = resumption{}
			signal(s.checkpointer.changed)
		}
		s.setCheckState(c, status, output)
	}
}

// setCheckState updates a check and schedules its sync: immediately if the status changed, deferred if only the output did. The
// caller holds mu.
func (s *State) setCheckState(c *check, status, output string) {
	output = checkrule.StoredOutput(output, s.settings.DiscardCheckOutput)
	action := checkrule.ActionFor(c.row, status, output, s.settings.CheckUpdateInterval)
	if action == checkrule.Skip {
		return
	}
	if status != c.row.Status {
		signal(s.checkpointer.changed)
	}
	row := *c.row
	row.Status, row.Output = status, output
	c.row = &row
	if action == checkrule.Defer {
		s.deferOutput(c)
	} else {
		stopTimer(&c.outputTimer)
		s.markCheckDirty(c)
	}
	s.table.checksChanged(row.ServiceID)
}

func (s *State) markCheckDirty(c *check) {
	s.table.markDirty(key{checkKind, c.row.CheckID}, &c.entry)
	signal(s.syncer.wake)
}

// deferOutput schedules the sync of an output change after a jittered CheckUpdateInterval.
func (s *State) deferOutput(c *check) {
	if _, dirty := s.table.dirty[key{checkKind, c.row.CheckID}]; dirty || c.outputTimer != nil {
		return // a sync is already pending
	}
	d := s.settings.CheckUpdateInterval
	c.outputTimer = s.afterFunc(d/2+rand.N(d), func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if c.outputTimer != nil && s.table.check(c.row.CheckID) == c {
			c.outputTimer = nil
			s.markCheckDirty(c)
		}
	})
}

// consulDeregisterMin is the value to which Consul raises a shorter deregister_critical_service_after.
const consulDeregisterMin = time.Minute

// warnEarlyDeregistration warns about a check that can deregister its service sooner than it would in Consul.
func (s *State) warnEarlyDeregistration(c *check) {
	delay := checkrule.DeregisterDelay(c.def.DeregisterCriticalServiceAfter, s.Health.DeregisterMin)
	if delay == 0 || c.row.ServiceID == "" || delay >= consulDeregisterMin {
		return
	}
	s.Log.Warn("deregister_critical_service_after is below one minute and applies as given, whereas Consul raises it to one minute; "+
		"raise it, or set check_deregister_interval_min to 1m",
		"check", c.row.CheckID, "service", c.row.ServiceID, "after", c.def.DeregisterCriticalServiceAfter.String())
}

// Reap deregisters the service of a check that has exceeded deregister_critical_service_after. The scheduler calls it as
// health.Config.Reap.
func (s *State) Reap(serviceID, checkID string) {
	if s.mayHaveMissedHeartbeats(checkID) {
		s.Log.Warn("postponing deregister_critical_service_after: the agent could not verify ACL tokens, so it may have refused heartbeats",
			"service", serviceID, "check", checkID)
		return
	}
	dropIfDue := func(fx *effects) error {
		c := s.table.check(checkID)
		if c == nil || c.row.ServiceID != serviceID || c.row.Status != catalog.Critical {
			return nil
		}
		if time.Since(c.registered) < checkrule.DeregisterDelay(c.def.DeregisterCriticalServiceAfter, s.Health.DeregisterMin) {
			return nil // registered again while this call waited for the locks
		}
		s.Log.Info("deregistering service: check exceeded deregister_critical_service_after",
			"service", serviceID, "check", checkID, "after", c.def.DeregisterCriticalServiceAfter.String())
		return s.dropService(serviceID, fx)
	}
	runUntil(s.lifetime, func() { // Stop waits for Reap
		_, err := s.change(s.lifetime, func() []key { return s.serviceKeys(serviceID) }, func() error { return s.updateTable(dropIfDue) })
		if err != nil && !errors.Is(err, context.Canceled) {
			s.Log.Error("failed to deregister a critical service", "service", serviceID, "error", err)
		}
	})
}

// mayHaveMissedHeartbeats reports whether the agent may have refused a heartbeat that would have kept a TTL check's service
// registered until now.
func (s *State) mayHaveMissedHeartbeats(checkID string) bool {
	tokens := s.Tokens()
	s.mu.Lock()
	c := s.table.check(checkID)
	if c == nil || c.def.Type() != catalog.TypeTTL || s.HeartbeatsRefused == nil {
		s.mu.Unlock()
		return false
	}
	token := s.table.checkToken(c, tokens)
	within := time.Duration(c.def.TTL) + checkrule.DeregisterDelay(c.def.DeregisterCriticalServiceAfter, s.Health.DeregisterMin)
	s.mu.Unlock()
	return s.HeartbeatsRefused(token, within)
}

// afterFunc calls fn after d, unless the State has stopped. Stop waits for a running fn.
func (s *State) afterFunc(d time.Duration, fn func()) *time.Timer {
	return time.AfterFunc(d, func() {
		if s.addRunning() {
			defer s.running.Done()
			fn()
		}
	})
}

// addRunning adds the caller to the goroutines that Stop waits for. It returns false if the State has stopped.
func (s *State) addRunning() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped {
		return false
	}
	s.running.Add(1)
	return true
}
