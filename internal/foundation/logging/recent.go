package logging

import (
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"

	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/shorten"
)

const (
	// RecentWindow is how long a warning stays listed after its last occurrence.
	RecentWindow = 15 * time.Minute

	maxRecent      = 64
	maxVariants    = 4 // of one message, so that a flood of it cannot evict the others
	maxRecentBytes = 1024
)

// A Warning is a recent log line at the level warn or error. Lines that differ only in their numbers count as one.
type Warning struct {
	Level   string       // warn or error
	Text    string       // the last such line, shortened and without its time and level
	Problem problem.Code `json:",omitempty"` // the code in that line
	Count   uint64       // occurrences without a pause of 15 minutes
	Last    time.Time    // of the last occurrence
	Startup bool         // it has not occurred since shortly after the agent found its cluster
}

// recentWarnings holds the recent distinct warnings and errors. The zero value is ready to use.
type recentWarnings struct {
	mu      sync.Mutex      // guards the fields below
	entries []recentWarning // by their last occurrence, oldest first
	started bool
}

type recentWarning struct {
	Warning
	message, key string // the message and the text, without numbers
}

// add records a line in the text format, without its time.
func (w *recentWarnings) add(r *record, line []byte) {
	line = line[len(levelLabel(r.level)):]
	text := shorten.WithEllipsis(string(line[:min(len(line), maxRecentBytes+1)]), maxRecentBytes)
	text = strings.Join(strings.Fields(text), " ")
	e := recentWarning{
		Warning: Warning{Level: LevelName(r.level), Text: text, Problem: r.problem(), Count: 1, Last: time.Now()},
		message: strings.Clone(withoutNumbers(shorten.Text(r.message, maxRecentBytes))),
		key:     withoutNumbers(text),
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.expire()
	if i := slices.IndexFunc(w.entries, func(old recentWarning) bool { return old.key == e.key }); i >= 0 {
		e.Count += w.entries[i].Count
		w.entries = slices.Delete(w.entries, i, i+1)
	} else {
		w.makeRoom(e.message)
	}
	e.Startup = !w.started
	w.entries = append(w.entries, e)
}

// expire removes the entries that are too old. The caller holds mu.
func (w *recentWarnings) expire() {
	for len(w.entries) > 0 && time.Since(w.entries[0].Last) > RecentWindow {
		w.entries = slices.Delete(w.entries, 0, 1)
	}
}

// makeRoom evicts the oldest variant of a message, or else the oldest entry, if either is at its limit. The caller holds mu.
func (w *recentWarnings) makeRoom(message string) {
	var variants []int
	for i, e := range w.entries {
		if e.message == message {
			variants = append(variants, i)
		}
	}
	switch {
	case len(variants) >= maxVariants:
		w.entries = slices.Delete(w.entries, variants[0], variants[0]+1)
	case len(w.entries) >= maxRecent:
		w.entries = slices.Delete(w.entries, 0, 1)
	}
}

// withoutNumbers omits what changes between repetitions of a line, such as ports, durations and indexes.
func withoutNumbers(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsDigit(r) || r == '.' {
			return -1
		}
		return r
	}, text)
}

// problem returns the code among the record's attributes, or "".
func (r *record) problem() problem.Code {
	for _, f := range r.fields {
		if f.key == problem.Attribute {
			return problem.Code(f.value.String())
		}
	}
	return ""
}

// Recent returns the distinct warnings and errors of the last RecentWindow, whatever the configured level, oldest first.
// The result is never nil.
func (l *Logger) Recent() []Warning {
	w := &l.recent
	w.mu.Lock()
	defer w.mu.Unlock()
	w.expire()
	all := make([]Warning, len(w.entries))
	for i, e := range w.entries {
		all[i] = e.Warning
	}
	return all
}

// EndStartup makes later warnings lack the mark Warning.Startup.
func (l *Logger) EndStartup() {
	l.recent.mu.Lock()
	defer l.recent.mu.Unlock()
	l.recent.started = true
}
