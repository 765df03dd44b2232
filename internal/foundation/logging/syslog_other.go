//go:build windows || plan9

package logging

import "errors"

func dialSyslog(string) (priorityWriter, error) {
	return nil, errors.New("syslog is not supported on this platform; log to a file instead")
}
