package agent

import (
	"slices"

	"lictor/agent/audit"
	"lictor/agent/config"
	"lictor/internal/foundation/logging"
)

// awaitSyslog waits for a syslog daemon that starts after the agent. Reloads and the check before a restart do not wait.
func (c Config) awaitSyslog(cfg *config.Config) error {
	if !usesSyslog(cfg) {
		return nil
	}
	logs, err := logging.New(logging.Config{Level: cfg.Log.Level, JSON: cfg.Log.JSON, Output: c.Output})
	if err != nil {
		return err
	}
	logging.AwaitSyslog(logs.Slog(), func() bool { return len(c.Signals) > 0 })
	return logs.Close()
}

func usesSyslog(c *config.Config) bool {
	return c.Log.Syslog || slices.ContainsFunc(auditSinks(c), func(s audit.Sink) bool { return s.Type == audit.SyslogSink })
}
