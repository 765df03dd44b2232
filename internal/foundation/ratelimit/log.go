package ratelimit

import "log/slog"

// A Log reports requests that exceed a limit, without flooding the agent's log: one line per source and method every ten
// seconds, and ten lines a second in total. It is safe for concurrent use.
type Log struct{ lines *Limiter }

// NewLog returns a Log that has reported nothing yet.
func NewLog() *Log { return &Log{New(Rates{Write: 10, SourceWrite: 0.1})} }

// Exceeded reports a request from a source address. attrs are added to the line.
func (l *Log) Exceeded(log *slog.Logger, enforced bool, method, from string, attrs ...any) {
	const maxMethod = 128 // callers choose the method, and the limiter retains it
	if method = method[:min(len(method), maxMethod)]; !l.lines.Allow(false, from+" "+method) {
		return
	}
	message := "request exceeded the rate limit in limits.request_limits; allowed in permissive mode"
	if enforced {
		message = "request exceeded the rate limit in limits.request_limits; refused"
	}
	log.Warn(message, append([]any{"method", method, "from", from}, attrs...)...)
}
