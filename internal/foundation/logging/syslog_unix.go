//go:build !windows && !plan9

package logging

import (
	"fmt"
	"log/slog"
	"log/syslog"
)

// syslogWriter maps log levels to syslog severities. Package syslog reconnects automatically.
type syslogWriter struct{ *syslog.Writer }

func dialSyslog(facility string) (priorityWriter, error) {
	code, err := facilityCode(facility)
	if err != nil {
		return nil, err
	}
	w, err := syslog.New(syslog.Priority(code<<3)|syslog.LOG_INFO, syslogTag)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errNoSyslog, err)
	}
	return syslogWriter{w}, nil
}

func (w syslogWriter) write(level slog.Level, line []byte) error {
	text := string(line)
	switch LevelName(level) {
	case "trace", "debug":
		return w.Debug(text)
	case "info":
		return w.Info(text)
	case "warn":
		return w.Warning(text)
	}
	return w.Err(text)
}
