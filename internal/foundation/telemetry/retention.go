package telemetry

import (
	"cmp"
	"slices"
	"time"
)

const (
	// minIdleTime must exceed the period of programs that poll. A series that is replaced between two of their lookups starts at 1
	// each time, so its rate is 0.
	minIdleTime = time.Hour
	// idleScanPeriod is how often a full vector may look for idle series.
	idleScanPeriod = time.Second
)

// A retention lets new label values replace the idle series of a full vector.
type retention struct {
	idleTime time.Duration // 0 if series are never replaced
	epoch    time.Time     // the origin of all other times

	// vector.mu guards the fields below.
	nextScan time.Duration
	idle     []vectorKey // found by the last scan, and perhaps used since
}

// ReplaceableCounters is Counters for label values that come and go. With Config.PrometheusRetention, new values in a full vector
// replace a series that has been idle for that long, and for at least minIdleTime. Create one vector per name, and call With for each update.
func (r *Registry) ReplaceableCounters(name string, labels ...string) *Counters {
	c := r.Counters(name, labels...)
	if c != nil && r.cfg.PrometheusRetention > 0 {
		c.retention = retention{idleTime: max(r.cfg.PrometheusRetention, minIdleTime), epoch: r.started}
	}
	return c
}

// use returns the series of an entry, and restarts its idle time. The caller holds v.mu, at least for reading.
func (v *vector[T]) use(e *vectorEntry[T]) *T {
	if v.idleTime > 0 {
		e.used.Store(int64(time.Since(v.epoch)))
	}
	return e.series
}

// replaceIdle gives key the place of an idle series. It returns nil if there is none. The caller holds v.mu.
func (v *vector[T]) replaceIdle(key vectorKey) *T {
	if v.idleTime == 0 || key == v.overflowKey() {
		return nil
	}
	now := time.Since(v.epoch)
	isIdle := func(k vectorKey) bool { return now-time.Duration(v.cache[k].used.Load()) >= v.idleTime }
	if len(v.idle) == 0 && now >= v.nextScan {
		v.nextScan = now + idleScanPeriod
		for k := range v.cache {
			if isIdle(k) && k != v.overflowKey() {
				v.idle = append(v.idle, k)
			}
		}
		slices.SortFunc(v.idle, func(a, b vectorKey) int { return cmp.Compare(v.cache[a].used.Load(), v.cache[b].used.Load()) })
	}
	for len(v.idle) > 0 {
		old := v.idle[0]
		if v.idle = v.idle[1:]; !isIdle(old) {
			continue
		}
		if series := v.store.replace(v.id(old), v.id(key)); series != nil {
			delete(v.cache, old)
			return series
		}
	}
	return nil
}
