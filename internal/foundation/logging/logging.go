// Package logging provides log/slog handlers for Consul's text and JSON formats. It writes to standard output, a
// rotating file, syslog and live subscribers, each subscriber with its own level.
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

// Config configures a Logger.
type Config struct {
	// Level (log_level) is the minimum level; empty means info.
	Level string
	// JSON (log_json) selects JSON instead of text.
	JSON bool
	// Output is usually standard output. It may be nil.
	Output io.Writer
	// AsyncOutput queues lines for Output, and drops them instead of blocking while it hangs.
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

	// level is the configured level. minLevel is the minimum of level and all subscribers' levels.
	level    atomic.Int64
	minLevel atomic.Int64

	async *AsyncWriter // the queue that out refers to, or nil

	// mu guards the outputs and serializes writes.
	mu     sync.Mutex
	out    io.Writer
	file   *rotatingFile
	syslog priorityWriter

	// subscribersMu serializes changes to the subscribers and levels. The slice is copied on write.
	subscribersMu sync.Mutex
	subscribers   atomic.Pointer[[]*Subscription]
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
	l := &Logger{json: cfg.JSON, module: DefaultModule, out: cfg.Output}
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
		l.syslog = newQueue(sys)
	}
	if cfg.File != "" && !isStream(cfg.File, cfg.Output) {
		file, err := openRotatingFile(cfg)
		if err != nil {
			return nil, errors.Join(err, l.Close())
		}
		l.file = file
	}
	if cfg.AsyncOutput && cfg.Output != nil {
		l.async = newAsyncOutput(cfg.Output, l.Slog())
		l.out = l.async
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

// Close closes the file and syslog. Later records go only to subscribers and, without AsyncOutput, to Output. Close is idempotent.
func (l *Logger) Close() error {
	var errs []error
	if l.async != nil {
		errs = append(errs, l.async.Close()) // without mu, because its goroutine logs
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.file != nil {
		errs = append(errs, l.file.close())
		l.file = nil
	}
	if l.syslog != nil {
		errs = append(errs, l.syslog.Close())
		l.syslog = nil
	}
	return errors.Join(errs...)
}

// updateMinLevel recomputes minLevel. The caller must hold subscribersMu.
func (l *Logger) updateMinLevel() {
	lowest := l.level.Load()
	for _, s := range *l.subscribers.Load() {
		lowest = min(lowest, int64(s.level))
	}
	l.minLevel.Store(lowest)
}

// write sends a record to the outputs and subscribers whose level admits it.
func (l *Logger) write(r *record) error {
	var cache [2]formatted
	err := l.writeOutputs(r, &cache)
	for _, s := range *l.subscribers.Load() {
		if r.level >= s.level {
			s.offer(cache[formatIndex(s.json)].encode(r, s.json).bytes)
		}
	}
	if failure, ok := errors.AsType[newRotationError](err); ok {
		l.Slog().Error("failed to rotate the log file, so logs may fill the disk; check that its directory is writable", "error", failure)
	}
	return err
}

func (l *Logger) writeOutputs(r *record, cache *[2]formatted) error {
	if int64(r.level) < l.level.Load() {
		return nil
	}
	f := cache[formatIndex(l.json)].encode(r, l.json)
	l.mu.Lock()
	defer l.mu.Unlock()
	var errs []error
	if l.out != nil {
		_, err := l.out.Write(f.bytes)
		errs = append(errs, err)
	}
	if l.file != nil {
		errs = append(errs, l.file.write(f.bytes))
	}
	if l.syslog != nil {
		errs = append(errs, l.syslog.write(r.level, f.bytes[f.timeLen:]))
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("log: %w", err)
	}
	return nil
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
