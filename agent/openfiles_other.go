//go:build !linux

package agent

// tryOpenFiles needs the /proc of Linux.
func (process) tryOpenFiles() error { return nil }
