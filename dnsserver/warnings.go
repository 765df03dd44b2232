package dnsserver

import (
	"context"
	"log/slog"
	"time"
)

const warningInterval = 10 * time.Second

// warn logs a warning once per warningInterval, message and kind, and its repetitions at debug level. Clients must not control kind.
func (s *Server) warn(kind, message string, args ...any) {
	level := slog.LevelDebug
	if s.warnings.Allow(message + kind) {
		level = slog.LevelWarn
	}
	s.Log.Log(context.Background(), level, message, args...)
}
