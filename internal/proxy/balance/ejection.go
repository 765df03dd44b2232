package balance

import (
	"cmp"
	"slices"
	"time"

	"lictor/internal/mesh/configentry"
)

// maxEjectionTime limits an ejection, unless BaseEjectionTime is longer.
const maxEjectionTime = 5 * time.Minute

// An ejectionPolicy is a passive health check with the defaults filled in.
type ejectionPolicy struct {
	maxFailures      uint32
	enforcingPercent uint32
	maxPercent       uint32
	interval         time.Duration
	baseTime         time.Duration
}

func newEjectionPolicy(check *configentry.PassiveHealth) ejectionPolicy {
	p := ejectionPolicy{maxFailures: 5, enforcingPercent: 100, maxPercent: 10, interval: 10 * time.Second, baseTime: 30 * time.Second}
	if check == nil {
		return p
	}
	p.maxFailures = cmp.Or(check.MaxFailures, p.maxFailures)
	if check.EnforcingConsecutive5xx != nil {
		p.enforcingPercent = min(*check.EnforcingConsecutive5xx, 100)
	}
	if check.MaxEjectionPercent != nil {
		p.maxPercent = min(*check.MaxEjectionPercent, 100)
	}
	if check.Interval > 0 {
		p.interval = time.Duration(check.Interval)
	}
	if check.BaseEjectionTime != nil && *check.BaseEjectionTime > 0 {
		p.baseTime = time.Duration(*check.BaseEjectionTime)
	}
	return p
}

// An ejection is a period in which an instance gets no requests. It is immutable.
type ejection struct {
	until      time.Time
	multiplier int64 // of the base time
}

// next returns an ejection that starts now. Each ejection raises the multiplier by one, and each interval since the end
// of the last one, which may be nil, lowers it by one.
func (p ejectionPolicy) next(last *ejection) *ejection {
	multiplier := int64(1)
	if last != nil {
		multiplier += max(last.multiplier-int64(time.Since(last.until)/p.interval), 0)
	}
	limit := max(maxEjectionTime, p.baseTime)
	if multiplier > int64(limit/p.baseTime) {
		return &ejection{time.Now().Add(limit), int64(limit / p.baseTime)}
	}
	duration := p.baseTime * time.Duration(multiplier)
	if rest := duration % p.interval; rest > 0 { // round up to whole intervals
		duration += min(p.interval-rest, limit-duration)
	}
	return &ejection{time.Now().Add(duration), multiplier}
}

func (i *Instance) isEjected() bool {
	e := i.ejection.Load()
	return e != nil && time.Until(e.until) > 0
}

// Report records the outcome of a request, and reports whether that ejects the instance. Failures during an ejection do not count.
func (i *Instance) Report(failed bool) (ejected bool) {
	if !failed {
		i.answered.Store(i.pool.answers.Add(1))
		if i.failures.Load() != 0 {
			i.failures.Store(0)
		}
		return false
	}
	i.pool.mu.Lock()
	defer i.pool.mu.Unlock()
	if i.isEjected() {
		return false
	}
	b := i.pool.latest
	failures := i.failures.Add(1)
	if failures < b.ejection.maxFailures {
		return false
	}
	i.failures.Store(0)
	enforced := i.pool.randomFraction()*100 < float64(b.ejection.enforcingPercent)
	if !enforced || !slices.Contains(b.instances, i) || !b.canEjectAnother() {
		return false
	}
	i.ejection.Store(b.ejection.next(i.ejection.Load()))
	return true
}

// canEjectAnother applies MaxEjectionPercent. Any percentage above zero allows one ejection.
func (b *Balancer) canEjectAnother() bool {
	ejected := 0
	for _, i := range b.instances {
		if i.isEjected() {
			ejected++
		}
	}
	percent := int(b.ejection.maxPercent)
	return percent > 0 && ejected < max(len(b.instances)*percent/100, 1)
}

// Silent reports whether the instance has answered no request since Begin returned answers, and another instance has
// answered more recently. Without that comparison, clients that give up on long polls would eject healthy instances.
func (i *Instance) Silent(answers uint64) bool {
	last := i.answered.Load()
	return last <= answers && last < i.pool.answers.Load()
}

// SetMayDeny records whether the instance's last result could have been a denial.
func (i *Instance) SetMayDeny(may bool) { i.mayDeny.Store(may) }

// MayDeny reports whether that is so for any instance.
func (b *Balancer) MayDeny() bool {
	return slices.ContainsFunc(b.instances, func(i *Instance) bool { return i.mayDeny.Load() })
}
