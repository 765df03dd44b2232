package manager

import (
	"context"
	"fmt"
	"time"

	"lictor/internal/foundation/retry"
	"lictor/internal/foundation/telemetry"
	"lictor/internal/quota"
)

const (
	monitorInterval = 10 * time.Second
	warnInterval    = 10 * time.Minute // between warnings about one quota
)

// Monitor logs the quotas that are nearly full, until ctx ends. The leader reports size quotas, and each server its token quotas.
func (m *Manager) Monitor(ctx context.Context) {
	warned := map[string]time.Time{}
	for retry.Sleep(ctx, monitorInterval) == nil {
		m.collect()
		next := map[string]time.Time{}
		for _, s := range m.Limiter.Statuses() {
			if last, ok := warned[s.Name]; ok && time.Since(last) < warnInterval {
				next[s.Name] = last
			} else if s.Utilization >= quota.WarnAt && (s.LimitsTokens() || m.IsLeader()) {
				next[s.Name] = time.Now()
				m.Logger.Warn("quota is nearly full or full", "quota", s.Name, "percent", int(s.Utilization*100), "mode", s.Mode)
			}
		}
		warned = next
	}
}

// collect tallies, on the leader, the commands that exceeded size quotas in report mode since the last call. Such commands
// succeed, so only their accounts tell.
func (m *Manager) collect() {
	m.mu.Lock()
	defer m.mu.Unlock()
	tx, reported := m.Log.DB().ReadUnwatched(), map[string]int64{}
	for _, meter := range []*quota.Meter{quota.Keys, quota.Instances} {
		for a := range meter.Accounts.All(tx) {
			reported[a.Quota] = a.Reported
			if last, ok := m.reported[a.Quota]; ok && a.Reported > last && m.IsLeader() {
				detail := fmt.Sprintf("usage under prefix %q is above the limit", a.Prefix)
				m.tally.Add(&quota.Refusal{Quota: a.Quota, Detail: detail}, quota.Report, a.Reported-last)
			}
		}
	}
	m.reported = reported
	m.tally.Retain(func(name string) bool { return quota.Table.Get(tx, name) != nil })
}

// Gauges emits the usage and limits of all quotas, as this server counts them.
func (m *Manager) Gauges(emit telemetry.Emit) {
	for _, s := range m.Limiter.Statuses() {
		name := telemetry.Label{Name: "quota", Value: s.Name}
		emit("quota.utilization", s.Utilization, name)
		for _, measure := range s.Measures(s.Usage) {
			label := telemetry.Label{Name: "measure", Value: measure.Label}
			emit("quota.usage", measure.Usage, name, label)
			emit("quota.limit", measure.Limit, name, label)
		}
	}
}
