package config

import (
	"cmp"
	"time"

	"lictor/catalog/timeline"
)

// HealthHistory configures the log of check transitions, registrations and deregistrations. Use the same settings on all servers:
// disabling it or lowering a limit takes effect only once all agree.
type HealthHistory struct {
	Enabled  bool          `config:"enabled"`   // record events; false also deletes the recorded ones
	MaxAge   time.Duration `config:"max_age"`   // age at which events are removed, except the newest of each existing check; 0s means the default
	MaxBytes int           `config:"max_bytes"` // memory for events on each server, in bytes; 0 means the default
}

const minHealthHistoryBytes = 64 << 10

func defaultHealthHistory() HealthHistory {
	return HealthHistory{Enabled: true, MaxAge: week, MaxBytes: 32 << 20}
}

// Settings returns the settings that this server replicates as the leader.
func (h *HealthHistory) Settings() timeline.Settings {
	defaults := defaultHealthHistory()
	return timeline.Settings{Enabled: h.Enabled, MaxAge: cmp.Or(h.MaxAge, defaults.MaxAge), MaxBytes: int64(cmp.Or(h.MaxBytes, defaults.MaxBytes))}
}

func (h *HealthHistory) check(r *report) {
	if h.MaxAge != 0 && h.MaxAge < time.Second {
		r.reject("health_history.max_age", "is %s, but must be 1s or more", h.MaxAge)
	}
	if h.MaxBytes != 0 {
		atLeast(r, "health_history.max_bytes", h.MaxBytes, minHealthHistoryBytes)
	}
}
