package local

import (
	"context"
	"errors"
	"time"

	"lictor/catalog"
	"lictor/catalog/checkrule"
	"lictor/internal/foundation/abandon"
)

// A reaper implements deregister_critical_service_after.
type reaper struct {
	*inventory
	registrar *registrar
	persister *persister
}

// Reap deregisters the service of a check that has exceeded deregister_critical_service_after. The scheduler calls it as
// health.Config.Reap.
func (s *reaper) Reap(serviceID, checkID string) {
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
	affected := func() []key { return s.persister.serviceKeys(serviceID) }
	abandon.Start(func() {
		_, err := s.persister.change(s.lifetime, affected, func() error { return s.registrar.updateTable(dropIfDue) })
		if err != nil && !errors.Is(err, context.Canceled) {
			s.Log.Error("failed to deregister a critical service", "service", serviceID, "error", err)
		}
	}).Wait(s.lifetime) // Stop waits for Reap
}

// mayHaveMissedHeartbeats reports whether the agent may have refused a heartbeat that would have kept a TTL check's service
// registered until now.
func (s *reaper) mayHaveMissedHeartbeats(checkID string) bool {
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
