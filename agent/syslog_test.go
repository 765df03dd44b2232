package agent

import (
	"testing"

	"lictor/agent/audit"
	"lictor/agent/config"
)

func TestOnlyUsersOfSyslogWaitForIt(t *testing.T) {
	for _, row := range []struct {
		syslog, audit bool
		sink          string
		want          bool
	}{
		{true, false, audit.FileSink, true},
		{false, true, audit.SyslogSink, true},
		{false, true, audit.FileSink, false},
		{false, false, audit.SyslogSink, false},
	} {
		c := config.Default()
		c.Log.Syslog, c.Paid.Audit.Enabled = row.syslog, row.audit
		c.Paid.Audit.Sink = map[string]config.AuditSink{"a": {Type: row.sink}}
		if got := usesSyslog(c); got != row.want {
			t.Errorf("%+v: got %t", row, got)
		}
	}
}
