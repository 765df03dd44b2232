package proccluster

import (
	"io"
	"os"
	"strings"
)

// excerptSize limits the part of a log that an error or a failed test shows.
const excerptSize = 8 << 10

// Log returns the output of all runs.
func (p *Process) Log() string { return p.readLog(0) }

// LatestLog returns the output of the latest run.
func (p *Process) LatestLog() string {
	if r := p.latest(); r != nil {
		return p.readLog(r.logOffset)
	}
	return ""
}

// LogTail returns the last few kilobytes of Log.
func (p *Process) LogTail() string { return tail(p.Log()) }

// readLog returns the log from offset on, or "" if there is none yet.
func (p *Process) readLog(offset int64) string {
	f, err := os.Open(p.LogPath)
	if err != nil {
		return ""
	}
	defer f.Close()
	var text strings.Builder
	if _, err := f.Seek(offset, io.SeekStart); err == nil {
		_, _ = io.Copy(&text, f)
	}
	return text.String()
}

func tail(log string) string { return log[max(0, len(log)-excerptSize):] }

// findCrash returns the start of the first report of a panic, fatal error or data race by a Go program, or "" if there is none.
func findCrash(log string) string {
	offset := 0
	for line := range strings.Lines(log) {
		fatal := strings.HasPrefix(line, "panic: ") || strings.HasPrefix(line, "fatal error: ")
		// Lictor and net/http log the panics that they recover from.
		recovered := strings.Contains(line, "panic in ") || strings.Contains(line, "panicked") || strings.Contains(line, "panic serving")
		if fatal || recovered || strings.Contains(line, "WARNING: DATA RACE") {
			return log[offset:min(len(log), offset+excerptSize)]
		}
		offset += len(line)
	}
	return ""
}
