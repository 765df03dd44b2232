package observe

import (
	"cmp"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"lictor/catalog"
	"lictor/internal/foundation/logging"
)

// An accessLog formats requests for a sink. It is immutable.
type accessLog struct {
	format  format
	sink    *sink
	entries sync.Pool // of *entry
}

// An entry is the scratch space for one line. It holds a copy of the request, which lets the original stay on the caller's stack.
type entry struct {
	request Request
	line    []byte
}

func (l *accessLog) write(r *Request) {
	e, _ := l.entries.Get().(*entry)
	if e == nil {
		e = new(entry)
	}
	e.request = *r
	e.line = l.format.appendLine(e.line[:0], &e.request)
	l.sink.queue.Write(e.line)
	e.request = Request{}
	l.entries.Put(e)
}

// A destination is the Type and Path of AccessLogs.
type destination struct{ kind, path string }

func (o *Observer) openFlagAccessLog() error {
	switch path := o.options.AccessLog; path {
	case "":
	case "-":
		o.configureAccessLog(catalog.AccessLogs{Enabled: true})
	default:
		file := &appendFile{path: path}
		if err := file.open(); err != nil {
			return err
		}
		o.setAccessLog(&accessLog{format: defaultFormat(), sink: o.newSink(destination{"file", path}, file)})
	}
	return nil
}

// configureAccessLog leaves opening a file to the sink's goroutine, so that a hung disk cannot delay other settings.
func (o *Observer) configureAccessLog(config catalog.AccessLogs) {
	if !config.Enabled {
		o.setAccessLog(nil)
		return
	}
	to := destination{cmp.Or(config.Type, "stdout"), config.Path}
	out := o.writerFor(to)
	if out == nil {
		o.log.Warn("access logs are disabled: AccessLogs needs the Type stdout, stderr, or file with a Path", "type", to.kind)
		o.setAccessLog(nil)
		return
	}
	l := &accessLog{format: o.formatFor(config)}
	old := o.accessLog.Load()
	if old != nil && old.sink.destination == to {
		l.sink = old.sink
	} else {
		l.sink = o.newSink(to, out)
	}
	o.setAccessLog(l)
}

// writerFor returns nil if the destination is invalid.
func (o *Observer) writerFor(to destination) io.Writer {
	switch {
	case to.kind == "stdout":
		return cmp.Or(o.options.Stdout, io.Discard)
	case to.kind == "stderr":
		return cmp.Or(o.options.Stderr, io.Discard)
	case to.kind == "file" && to.path != "":
		return &appendFile{path: to.path}
	}
	return nil
}

func (o *Observer) formatFor(config catalog.AccessLogs) format {
	f, unsupported, err := compileFormat(config)
	if err != nil {
		o.log.Warn("using the default access log format", "error", err)
		return defaultFormat()
	}
	if len(unsupported) > 0 {
		o.log.Warn("access log format has operators that need Envoy: their values stay empty", "operators", unsupported)
	}
	return f
}

// setAccessLog replaces the access log, and flushes the previous one in the background.
func (o *Observer) setAccessLog(l *accessLog) {
	old := o.accessLog.Swap(l)
	if old != nil && (l == nil || l.sink != old.sink) {
		o.flushing.Go(old.sink.flush)
	}
}

// A sink queues lines for one destination, and reports those that are lost.
type sink struct {
	destination
	queue *logging.AsyncWriter
	out   io.Writer
	log   *slog.Logger

	dropped  atomic.Int64 // lines since the last warning
	warnings rate.Sometimes
}

func (o *Observer) newSink(to destination, out io.Writer) *sink {
	s := &sink{destination: to, out: out, log: o.log.With("destination", cmp.Or(to.path, to.kind)), warnings: rate.Sometimes{Interval: time.Minute}}
	s.queue = logging.NewAsyncWriter(s, func(lines int) {
		s.dropped.Add(int64(lines))
		o.metrics.droppedLines.Add(float64(lines))
	})
	return s
}

// Write runs on the queue's goroutine, so its warnings delay no request.
func (s *sink) Write(batch []byte) (int, error) {
	n, err := s.out.Write(batch)
	if err != nil {
		s.warnings.Do(func() { s.log.Warn("failed to write the access log", "error", err) })
	} else if s.dropped.Load() > 0 {
		s.warnings.Do(func() { s.log.Warn("dropped access log lines", "lines", s.dropped.Swap(0)) })
	}
	return n, err
}

// Close runs on the queue's goroutine. It leaves standard output and standard error open.
func (s *sink) Close() error {
	if file, ok := s.out.(*appendFile); ok {
		return file.close()
	}
	return nil
}

// flush waits up to a second for the queued lines, and closes the sink.
func (s *sink) flush() {
	if err := s.queue.Close(); err != nil {
		s.log.Warn("failed to flush the access log", "error", err)
	}
}
