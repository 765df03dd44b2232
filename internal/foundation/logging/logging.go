// Package logging provides log/slog handlers for Consul's text and JSON formats. It writes to standard output, a
// rotating file, syslog and live subscribers, each subscriber with its own level.
//
// Each output has its own queue. A log call waits up to 5 ms until standard output and the file have its line, so that a crash
// loses nothing. After a timeout, calls stop waiting for that output until it has caught up, so it is safe to log under a lock.
// A full queue drops lines, and the log later gives their number. Calls never wait for syslog or for subscribers.
package logging

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
)

// DefaultModule is the module of records that set none.
const DefaultModule = "agent"

// drainTimeout limits how long Flush and Close wait for blocked outputs. With the second that a last message may wait for
// standard error, an exit takes five.
const drainTimeout = 4 * time.Second

// The indexes of a Logger's outputs.
const (
	streamOutput = iota
	fileOutput
	syslogOutput
	outputCount
)

// Config configures a Logger.
type Config struct {
	// Level (log_level) is the minimum level; empty means info.
	Level string
	// JSON (log_json) selects JSON instead of text.
	JSON bool
	// Output is usually standard output. It may be nil.
	Output io.Writer
	// AsyncOutput makes log calls never wait for Output, so a crash can lose the last lines.
	AsyncOutput bool

	// File (log_file) is the log file, or its directory if it ends in a slash. Empty disables file logging.
	File string
	// RotateBytes (log_rotate_bytes) is the size at which the file is rotated; 0 means no limit.
	RotateBytes int
	// RotateDuration (log_rotate_duration) is the age at which the file is rotated; 0 means 24 hours.
	RotateDuration time.Duration
	// RotateMaxFiles (log_rotate_max_files) is how many rotated files are kept; 0 means all and -1 means none.
	RotateMaxFiles int

	// Syslog (enable_syslog) enables logging to the local syslog.
	Syslog bool
	// SyslogFacility (syslog_facility) is the name of the facility; empty means LOCAL0.
	SyslogFacility string
}

// Logger writes an agent's log records to its outputs and subscribers. It is safe for concurrent use.
type Logger struct {
	json   bool
	module string

	// level is the configured level. minLevel is the minimum of level, warn and all subscribers' levels.
	level    atomic.Int64
	minLevel atomic.Int64

	// mu guards outputs, and gives all of them their lines in the same order. It is never held during a write.
	mu      sync.Mutex
	outputs [outputCount]*output // nil if disabled or closed

	// subscribersMu serializes changes to the subscribers and levels. The slice is copied on write.
	subscribersMu sync.Mutex
	subscribers   atomic.Pointer[[]*Subscription]

	recent recentWarnings
}

// New opens the outputs. It fails, leaving nothing open, if the level or facility is unknown or an output cannot be opened. The
// caller must close the Logger.
func New(cfg Config) (*Logger, error) {
	level := slog.LevelInfo
	if cfg.Level != "" {
		var err error
		if level, err = ParseLevel(cfg.Level); err != nil {
			return nil, err
		}
	}
	l := &Logger{json: cfg.JSON, module: DefaultModule}
	l.subscribers.Store(&[]*Subscription{})
	l.SetLevel(level)
	if cfg.Syslog {
		if _, err := facilityCode(cfg.SyslogFacility); err != nil {
			return nil, err
		}
		sys, err := dialSyslog(cfg.SyslogFacility)
		if err != nil {
			return nil, fmt.Errorf("enable_syslog: %w", err)
		}
		l.outputs[syslogOutput] = l.newOutput("syslog", syslogDestination{sys}, false)
	}
	if cfg.File != "" {
		file, err := l.openLogFile(cfg)
		if err != nil {
			return nil, errors.Join(err, l.Close())
		}
		l.outputs[fileOutput] = file
	}
	if cfg.Output != nil {
		l.outputs[streamOutput] = l.newOutput("stdout", stream{out: cfg.Output}, !cfg.AsyncOutput)
	}
	return l, nil
}

// Slog returns a slog.Logger that writes to l. Components identify themselves with the Module attribute.
func (l *Logger) Slog() *slog.Logger { return slog.New(&handler{logger: l, module: l.module}) }

// SetLevel changes the configured level, for example on a configuration reload.
func (l *Logger) SetLevel(level slog.Level) {
	l.subscribersMu.Lock()
	defer l.subscribersMu.Unlock()
	l.level.Store(int64(level))
	l.updateMinLevel()
}

// Level returns the configured level.
func (l *Logger) Level() slog.Level { return slog.Level(l.level.Load()) }

// Print writes text to Output only, at any level and without formatting. It waits as a log call does.
func (l *Logger) Print(text string) {
	if o := l.currentOutputs()[streamOutput]; o != nil {
		line := o.queue.add(slog.LevelInfo, []byte(text), false)
		o.queue.await(line, time.Now().Add(maxWait))
	}
}

func (l *Logger) currentOutputs() [outputCount]*output {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.outputs
}

// Flush waits up to four seconds for queued lines. Close does not wait again for an output that has not caught up since.
func (l *Logger) Flush() { _ = drain(l.currentOutputs(), time.Now().Add(drainTimeout)) } // only closing can fail

// Close waits up to four seconds for queued lines, and closes the file and syslog. It abandons a blocked output, which is no
// error. Later records go only to subscribers and to Output. Close is idempotent.
func (l *Logger) Close() error {
	deadline := time.Now().Add(drainTimeout)
	_ = drain(l.currentOutputs(), deadline) // first, so that the outputs get the reports of dropped lines
	l.mu.Lock()
	outputs := l.outputs
	l.outputs[fileOutput], l.outputs[syslogOutput] = nil, nil
	l.mu.Unlock()
	for i, o := range outputs {
		if o != nil && i != streamOutput {
			o.queue.close()
		}
	}
	return drain(outputs, deadline)
}

// drain waits for the outputs' queues, and returns the errors of those that have closed.
func drain(outputs [outputCount]*output, deadline time.Time) error {
	var errs []error
	for _, o := range outputs {
		if o != nil {
			_, err := o.queue.drain(deadline)
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// updateMinLevel recomputes minLevel. The caller must hold subscribersMu.
func (l *Logger) updateMinLevel() {
	lowest := min(l.level.Load(), int64(slog.LevelWarn)) // for Recent
	for _, s := range *l.subscribers.Load() {
		lowest = min(lowest, int64(s.level))
	}
	l.minLevel.Store(lowest)
}

// write sends a record to the outputs and subscribers whose level admits it. It waits for the outputs, unless the record is the
// report of one of them.
func (l *Logger) write(r *record, reporter *output) {
	var cache [2]formatted
	if r.level >= slog.LevelWarn {
		f := cache[formatIndex(false)].encode(r, false)
		l.recent.add(r, f.bytes[f.timeLen:])
	}
	if int64(r.level) >= l.level.Load() {
		l.writeOutputs(r.level, cache[formatIndex(l.json)].encode(r, l.json), reporter)
	}
	for _, s := range *l.subscribers.Load() {
		if r.level >= s.level {
			s.offer(cache[formatIndex(s.json)].encode(r, s.json).bytes)
		}
	}
}

func (l *Logger) writeOutputs(level slog.Level, f *formatted, reporter *output) {
	texts := [outputCount][]byte{streamOutput: f.bytes, fileOutput: f.bytes, syslogOutput: f.bytes[f.timeLen:]}
	var numbers [outputCount]uint64
	l.mu.Lock()
	outputs := l.outputs
	for i, o := range outputs {
		if o != nil {
			numbers[i] = o.queue.add(level, texts[i], o == reporter)
		}
	}
	l.mu.Unlock()
	deadline := time.Now().Add(maxWait)
	for i, o := range outputs {
		if o != nil && reporter == nil {
			o.queue.await(numbers[i], deadline)
		}
	}
}

// formatted caches a record's text or JSON encoding. The first timeLen bytes are the timestamp, which syslog does not need.
type formatted struct {
	bytes   []byte
	timeLen int
}

func (f *formatted) encode(r *record, json bool) *formatted {
	switch {
	case f.bytes != nil:
	case json:
		f.bytes = r.json()
	default:
		f.bytes = r.text()
		f.timeLen = max(0, bytes.IndexByte(f.bytes, '['))
	}
	return f
}

func formatIndex(json bool) int {
	if json {
		return 1
	}
	return 0
}

// enabled reports whether the level is enabled for the outputs or any subscriber.
func (l *Logger) enabled(_ context.Context, level slog.Level) bool {
	return int64(level) >= l.minLevel.Load()
}
