package audit

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"sync"
	"sync/atomic"
	"time"

	"lictor/internal/foundation/abandon"
	"lictor/internal/foundation/logging"
	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/retry"
)

// The types of sinks.
const (
	FileSink   = "file"
	SyslogSink = "syslog"
)

// A Sink configures a destination for records.
type Sink struct {
	Name     string
	Type     string             // FileSink or SyslogSink
	File     logging.FileConfig // for FileSink
	Facility string             // for SyslogSink
}

// destination returns a key that no two sinks may share.
func (s *Sink) destination() string {
	if s.Type == SyslogSink {
		return SyslogSink + " " + s.Facility
	}
	return FileSink + " " + s.File.Path
}

const (
	// queueSize is the number of records that a sink buffers.
	queueSize = 4096
	// maxWait is how long a request waits for full queues before its records are dropped, in total over all sinks and both records.
	maxWait = time.Second
	// drainTimeout is how long closing or reopening a sink waits for its queue.
	drainTimeout = 5 * time.Second
	// maxHungOpens limits the abandoned attempts to open one sink.
	maxHungOpens = 8
)

// A lineWriter is an open file or syslog connection.
type lineWriter interface {
	Write(line []byte) error
	Close() error
}

// An entry is a queued line or a request to reopen the sink.
type entry struct {
	line   []byte
	change *change
}

// A change is a request to reopen a sink. It is applied only if the requester receives the result.
type change struct {
	Sink
	done      chan error      // unbuffered
	abandoned <-chan struct{} // closed when the requester has stopped waiting
}

// apply returns the writer to use instead of w.
func (c *change) apply(w lineWriter) lineWriter {
	if retry.Closed(c.abandoned) {
		return w
	}
	next, err := open(c.Sink)
	keep, discard := next, w // the old writer has nothing left to write
	select {
	case c.done <- err:
	case <-c.abandoned:
		keep, discard = w, next
	}
	if err != nil {
		return w
	}
	_ = discard.Close()
	return keep
}

// A sink queues lines for one goroutine, which writes them until close is called. Senders wait briefly for a full queue, so that a
// fast client cannot evade the log. Once the writer has been blocked for maxWait, they drop their records without waiting.
type sink struct {
	log         *Log
	name        string
	destination string
	queue       chan entry
	senders     sync.WaitGroup            // senders in progress; none starts after the sink is replaced
	fullSince   atomic.Pointer[time.Time] // when the queue was first found full since a line was last written
	dropped     atomic.Int64              // since a line was last written
	done        chan struct{}
	err         error // result of Close; set before done is closed
}

func (l *Log) openSink(ctx context.Context, c Sink) (*sink, error) {
	w, err := abandon.Do(ctx, &l.opens, fmt.Sprintf("audit.sink %q: open %s", c.Name, c.destination()), func() (lineWriter, error) { return open(c) })
	if err != nil {
		return nil, err
	}
	return l.startSink(c, w), nil
}

// startSink starts a sink that writes to w and eventually closes it.
func (l *Log) startSink(c Sink, w lineWriter) *sink {
	s := &sink{log: l, name: c.Name, destination: c.destination(), queue: make(chan entry, queueSize), done: make(chan struct{})}
	go s.run(w)
	return s
}

func open(c Sink) (lineWriter, error) {
	if c.Type == SyslogSink {
		w, err := logging.OpenSyslog(c.Facility)
		if err != nil {
			return nil, fmt.Errorf("audit.sink %q: %w", c.Name, err)
		}
		return w, nil
	}
	if c.File.Mode == 0 {
		c.File.Mode = fs.FileMode(0o600)
	}
	w, err := logging.OpenFile(c.File)
	if err != nil {
		return nil, fmt.Errorf("audit.sink %q: path: %w", c.Name, err)
	}
	return w, nil
}

// run writes queued entries until the queue is closed.
func (s *sink) run(w lineWriter) {
	defer close(s.done)
	defer s.log.Problems.Report(problem.AuditFailed, s.name, nil)
	var failed int64 // consecutive failed writes
	for e := range s.queue {
		if e.change != nil {
			w = e.change.apply(w)
			continue
		}
		err := w.Write(e.line)
		s.fullSince.Store(nil)
		s.log.Problems.Report(problem.AuditFailed, s.name, err)
		if err != nil {
			s.log.Lost()
			failed++
			continue
		}
		s.log.Written()
		if lost := s.dropped.Swap(0) + failed; lost > 0 {
			s.log.Log.Warn("audit log writes recovered", "sink", s.name, "lost", lost)
			failed = 0
		}
	}
	if lost := s.dropped.Load() + failed; lost > 0 {
		s.log.Log.Error("closed an audit sink that has lost records", "sink", s.name, "lost", lost)
	}
	s.err = w.Close()
}

// A waitBudget is how much longer a request may wait for full queues.
type waitBudget struct{ left time.Duration }

// enqueue queues a line, or drops it if the queue stays full for the rest of the budget.
func (s *sink) enqueue(line []byte, budget *waitBudget) {
	select {
	case s.queue <- entry{line: line}:
	default:
		if !s.enqueueBlocking(line, budget) {
			s.dropped.Add(1)
			s.log.Lost()
		}
	}
}

// enqueueBlocking waits for space in a full queue and reports whether the line was queued.
func (s *sink) enqueueBlocking(line []byte, budget *waitBudget) bool {
	begin := time.Now()
	s.fullSince.CompareAndSwap(nil, &begin)
	left := budget.left
	if since := s.fullSince.Load(); since != nil {
		left = min(left, maxWait-begin.Sub(*since))
	}
	timer := time.NewTimer(max(left, 0))
	defer timer.Stop()
	select {
	case s.queue <- entry{line: line}:
		budget.left -= time.Since(begin)
		return true
	case <-timer.C:
	}
	budget.left -= time.Since(begin)
	if since := s.fullSince.Load(); since != nil && time.Since(*since) >= maxWait {
		s.log.Problems.Report(problem.AuditFailed, s.name, errors.New("a write is blocked, and the queue is full"))
	}
	return false
}

// reopen applies new settings. If opening fails or takes too long, the sink keeps its old ones.
func (s *sink) reopen(ctx context.Context, c Sink) error {
	ctx, cancel := context.WithTimeout(ctx, drainTimeout)
	defer cancel()
	request := &change{c, make(chan error), ctx.Done()}
	select {
	case s.queue <- entry{change: request}:
	case <-ctx.Done():
		return fmt.Errorf("audit.sink %q: write is blocked", c.Name)
	}
	select {
	case err := <-request.done:
		return err
	case <-ctx.Done():
		return fmt.Errorf("audit.sink %q: write is blocked", c.Name)
	}
}

// close flushes and closes the sink. After drainTimeout it abandons a blocked writer. No new sender may start once close is called.
func (s *sink) close() error {
	s.senders.Wait() // takes at most maxWait
	close(s.queue)
	timer := time.NewTimer(drainTimeout)
	defer timer.Stop()
	select {
	case <-s.done:
		return s.err
	case <-timer.C:
		return fmt.Errorf("audit.sink %q: failed to write %d records", s.name, len(s.queue))
	}
}
