package telemetry

import (
	"context"
	"time"
)

// runIntervals ends an interval at each multiple of Interval, until ctx is canceled.
func (r *Registry) runIntervals(ctx context.Context) {
	for {
		now := time.Now()
		end := now.Truncate(Interval).Add(Interval)
		timer := time.NewTimer(end.Sub(now))
		select {
		case <-timer.C:
			r.endInterval(end)
		case <-ctx.Done():
			timer.Stop()
			return
		}
	}
}

// endInterval finishes the current interval of every series and wakes Stream callers.
func (r *Registry) endInterval(end time.Time) {
	r.intervalMu.Lock()
	defer r.intervalMu.Unlock()
	for _, c := range r.counters.list() {
		c.endInterval()
	}
	for _, s := range r.samples.list() {
		s.endInterval()
	}
	r.lastEnd = end
	close(r.intervalDone)
	r.intervalDone = make(chan struct{})
}

// Stream calls encode with the summary of each finished interval. It returns encode's first error, or nil once ctx is done.
func (r *Registry) Stream(ctx context.Context, encode func(Summary) error) error {
	for {
		r.intervalMu.Lock()
		done := r.intervalDone
		r.intervalMu.Unlock()
		select {
		case <-done:
			if err := encode(r.Summary()); err != nil {
				return err
			}
		case <-ctx.Done():
			return nil
		}
	}
}
