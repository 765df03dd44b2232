package logging

import (
	"errors"
	"log/slog"
	"time"
)

const (
	syslogWait  = time.Minute
	syslogRetry = 250 * time.Millisecond
)

// errNoSyslog is the only failure to open syslog that waiting can fix.
var errNoSyslog = errors.New("no syslog daemon is reachable on this host (check /dev/log)")

// AwaitSyslog waits up to a minute for the local syslog daemon, which may start after the agent, or until interrupted returns true.
// It warns on log if it has to wait. Opening syslog afterwards reports any failure.
func AwaitSyslog(log *slog.Logger, interrupted func() bool) {
	awaitDial(log, interrupted, func() error {
		w, err := dialSyslog("")
		if err != nil {
			return err
		}
		return w.Close()
	})
}

func awaitDial(log *slog.Logger, interrupted func() bool, dial func() error) {
	err := dial()
	if errors.Is(err, errNoSyslog) {
		log.Warn("waiting for syslog", "timeout", syslogWait, "error", err)
	}
	for end := time.Now().Add(syslogWait); errors.Is(err, errNoSyslog) && time.Now().Before(end) && !interrupted(); err = dial() {
		time.Sleep(syslogRetry)
	}
}
