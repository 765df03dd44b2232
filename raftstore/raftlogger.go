package raftstore

import "github.com/hashicorp/go-hclog"

// raftLogger logs as information how hashicorp/raft finds the end of a follower's log. That happens whenever a server is added or
// has restarted, so as a warning it would appear in the diagnosis of a healthy cluster.
type raftLogger struct{ hclog.Logger }

// Warn implements hclog.Logger.
func (l raftLogger) Warn(message string, args ...any) {
	switch message {
	case "appendEntries rejected, sending older logs", "failed to get previous log":
		l.Logger.Info(message, args...)
	default:
		l.Logger.Warn(message, args...)
	}
}
