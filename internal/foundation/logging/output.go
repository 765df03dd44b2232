package logging

import (
	"log/slog"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"
)

// An output is one of a Logger's destinations, with its queue. It reports its problems in the log.
type output struct {
	destination
	logger *Logger
	name   string
	queue  *queue

	dropped       atomic.Int64 // lines since the last report
	failing       bool         // the last write failed; belongs to the queue's goroutine
	stallWarnings rate.Sometimes
}

func (l *Logger) newOutput(name string, to destination, waits bool) *output {
	o := &output{destination: to, logger: l, name: name, stallWarnings: rate.Sometimes{Interval: time.Minute}}
	o.queue = newQueue(queueConfig{to: o, waits: waits, dropped: func(lines int) { o.dropped.Add(int64(lines)) },
		onStall: o.reportStall, onBatch: o.reportDropped})
	return o
}

func (o *output) write(level slog.Level, text []byte) (int, error) {
	n, err := o.destination.write(level, text)
	if err != nil && !o.failing {
		o.report(slog.LevelError, "failed to write the log; dropping lines until the output works again", slog.Any("error", err))
	}
	o.failing = err != nil
	return n, err
}

func (o *output) reportStall() {
	o.stallWarnings.Do(func() {
		o.report(slog.LevelWarn, "log output is blocked; queuing its lines, and dropping them if the queue fills")
	})
}

func (o *output) reportDropped() {
	if !o.failing && o.dropped.Load() > 0 {
		level := max(slog.LevelWarn, o.logger.Level()) // no log_level hides the gap
		o.report(level, "dropped log lines because the output was not accepting writes", slog.Int64("lines", o.dropped.Swap(0)))
	}
}

// report logs a problem of this output, even if its queue is full. It waits for no output, so the queue's goroutine can call it.
func (o *output) report(level slog.Level, message string, attrs ...slog.Attr) {
	r := record{time: time.Now(), level: level, message: message, module: o.logger.module}
	for _, a := range append(attrs, slog.String("output", o.name)) {
		r.fields = append(r.fields, field{a.Key, a.Value})
	}
	o.logger.write(&r, o)
}
