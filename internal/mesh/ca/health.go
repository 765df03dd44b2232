package ca

import (
	"context"
	"time"
)

// How often each server runs a trial of the stored CA. A change of the CA, or a failure of the built-in one, causes an earlier one.
const (
	vaultTrialInterval   = time.Minute
	builtinTrialInterval = time.Hour
)

// Health is the result of a server's last periodic trial.
type Health struct {
	Err error // nil if the server can sign

	time    time.Time
	version [2]uint64 // ModifyIndex of the root and the settings
}

// Health returns nil before the first trial, and while the datacenter has no CA and has not failed to start one.
func (s *Service) Health() *Health { return s.health.Load() }

// checkHealth runs a trial of the stored CA if one is due.
func (s *Service) checkHealth(ctx context.Context) {
	if !s.Enabled {
		return
	}
	current, err := s.state()
	result := &Health{Err: err, time: time.Now()}
	switch {
	case err != nil:
	case current.root == nil && s.startError.Load() == nil:
		result = nil
	case current.root == nil:
		result.Err = s.notInitialized()
	default:
		result.version = [2]uint64{current.root.ModifyIndex, current.config.ModifyIndex}
		last, interval := s.Health(), vaultTrialInterval
		if last != nil && last.Err == nil && current.config.vault == nil {
			interval = builtinTrialInterval
		}
		if last != nil && last.version == result.version && time.Since(last.time) < interval {
			return
		}
		result.Err = s.trial(ctx, current, s.Subjects.Agents)
	}
	if ctx.Err() == nil {
		s.health.Store(result)
	}
}
