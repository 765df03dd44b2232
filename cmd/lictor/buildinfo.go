package main

import (
	"os"
	"runtime/debug"
	"strings"
	"time"
)

// The Makefile sets these with the linker's -X flag. It reads the default version from this file.
var (
	lictorVersion = "0.14.0"
	buildCommit   string
	buildDate     string
)

// git archive expands these placeholders (see .gitattributes).
const (
	archiveCommit = "$Format:%H$"
	archiveDate   = "$Format:%cI$"
)

// stamp is one source of build information. Either field may be missing.
type stamp struct{ commit, date string }

// revision returns the commit that this binary was built from, and its time in RFC 3339 format. If the source had no git
// metadata, the commit is empty and the time is the executable's modification time.
func revision() (commit, date string) {
	// The archive precedes Go's stamp because it may have been unpacked inside an unrelated repository.
	return mergeStamps(stamp{buildCommit, buildDate}, stamp{archiveCommit, archiveDate}, vcsStamp(), executableStamp())
}

// mergeStamps returns the first valid commit, abbreviated, and the first valid date, in UTC.
func mergeStamps(stamps ...stamp) (commit, date string) {
	for _, s := range stamps {
		if commit == "" && !strings.HasPrefix(s.commit, "$") {
			commit = s.commit[:min(8, len(s.commit))]
		}
		if t, err := time.Parse(time.RFC3339, s.date); date == "" && err == nil {
			date = t.UTC().Format(time.RFC3339)
		}
	}
	return commit, date
}

func vcsStamp() (s stamp) {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return s
	}
	for _, setting := range info.Settings {
		switch setting.Key {
		case "vcs.revision":
			s.commit = setting.Value
		case "vcs.time":
			s.date = setting.Value
		}
	}
	return s
}

// executableStamp always has a date, because API clients parse it.
func executableStamp() stamp {
	var modified time.Time
	if path, err := os.Executable(); err == nil {
		if info, err := os.Stat(path); err == nil {
			modified = info.ModTime()
		}
	}
	return stamp{date: modified.Format(time.RFC3339)}
}
