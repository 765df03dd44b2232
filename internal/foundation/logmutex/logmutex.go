// Package logmutex provides a mutex that postpones log lines until it is unlocked. A blocked log output delays its caller by up to
// a second, and must not also delay the requests that need the lock.
package logmutex

import "sync"

// A Mutex is a sync.Mutex whose holder can postpone log lines. The zero value is unlocked.
type Mutex struct {
	sync.Mutex
	lines []func() // guarded by the Mutex
}

// LogLater makes Unlock call log, which is a method such as slog.Logger.Warn. The caller holds m. args must not refer to data that m guards.
func (m *Mutex) LogLater(log func(string, ...any), message string, args ...any) {
	m.lines = append(m.lines, func() { log(message, args...) })
}

// Unlock unlocks m, and then writes the caller's postponed lines in order. Those of the next holder may be written first.
func (m *Mutex) Unlock() {
	lines := m.lines
	m.lines = nil
	m.Mutex.Unlock()
	for _, write := range lines {
		write()
	}
}
