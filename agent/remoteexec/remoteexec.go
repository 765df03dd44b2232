// Package remoteexec runs lictor exec jobs on this node. A user event announces a job, and a session limits its
// lifetime. The job and its results are stored in KV:
//
//	PREFIX/SESSION/job              the Job, as JSON
//	PREFIX/SESSION/NODE/ack         empty: the node acknowledged the job
//	PREFIX/SESSION/NODE/out/00000   output chunks
//	PREFIX/SESSION/NODE/exit        decimal exit code
package remoteexec

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"lictor/internal/foundation/abandon"
	"lictor/internal/foundation/sys/subprocess"
)

// Job limits.
const (
	maxJobs              = 4         // concurrent jobs; others are queued
	maxQueue             = 64        // queued jobs; others are dropped
	maxTime              = time.Hour // run time of one job
	sessionCheckInterval = 2 * time.Second
	maxPrefix            = 512
)

// exitFailure is the exit code of a job that could not start or was killed.
const exitFailure = 255

// A Job is a script, an argument list or a shell command, in that order of precedence.
type Job struct {
	Command string        `json:",omitempty"`
	Args    []string      `json:",omitempty"`
	Script  []byte        `json:",omitempty"`
	Wait    time.Duration // how long the client waits for output or a heartbeat
}

// An Event is the payload of the user event that announces a job.
type Event struct{ Prefix, Session string }

var sessionID = regexp.MustCompile(`^[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}$`)

// ParseEvent decodes and validates an event payload.
func ParseEvent(payload []byte) (Event, error) {
	var c Event
	if err := json.Unmarshal(payload, &c); err != nil {
		return c, fmt.Errorf("decode remote exec event: %w", err)
	}
	c.Prefix = strings.TrimSuffix(c.Prefix, "/")
	switch {
	case c.Prefix == "" || len(c.Prefix) > maxPrefix:
		return c, fmt.Errorf("remote exec prefix has %d bytes, but must have 1 to %d", len(c.Prefix), maxPrefix)
	case !sessionID.MatchString(c.Session):
		return c, errors.New("remote exec session ID is not a UUID")
	}
	return c, nil
}

// A Store gives access to KV and sessions.
type Store interface {
	// Get returns a key's value, or nil if it does not exist.
	Get(ctx context.Context, key string) ([]byte, error)
	// Put writes a key and acquires it for a session. It reports false if it cannot, as when the session is invalid.
	Put(ctx context.Context, key string, value []byte, session string) (bool, error)
	// SessionExists reports whether a session is valid.
	SessionExists(ctx context.Context, session string) (bool, error)
}

// A Runner runs jobs.
type Runner struct {
	store Store
	node  string
	log   *slog.Logger

	slots   chan struct{}
	queue   chan struct{}
	running sync.WaitGroup
	drainer subprocess.Drainer
	files   abandon.Runner // writes and removes scripts
}

// New returns a Runner for a node.
func New(store Store, node string, log *slog.Logger) *Runner {
	return &Runner{store: store, node: node, log: log, slots: make(chan struct{}, maxJobs), queue: make(chan struct{}, maxJobs+maxQueue),
		files: abandon.Runner{Timeout: abandon.FileTimeout, Max: maxJobs}}
}

// Start runs an event's job in the background until it exits, its session is invalidated or ctx is done.
func (r *Runner) Start(ctx context.Context, c Event) {
	select {
	case r.queue <- struct{}{}:
	default:
		r.log.Warn("dropped remote exec job: queue is full", "session", c.Session)
		return
	}
	r.running.Go(func() {
		defer func() { <-r.queue }()
		select {
		case r.slots <- struct{}{}:
		case <-ctx.Done():
			return
		}
		defer func() { <-r.slots }()
		if err := r.run(ctx, c); err != nil && ctx.Err() == nil {
			r.log.Warn("remote exec job failed", "session", c.Session, "error", err)
		}
	})
}

// Wait blocks until all jobs have ended, and closes the output of processes that they left behind.
func (r *Runner) Wait() {
	r.running.Wait()
	r.drainer.Close()
}

func (r *Runner) run(ctx context.Context, c Event) error {
	base := c.Prefix + "/" + c.Session + "/"
	text, err := r.store.Get(ctx, base+"job")
	if err != nil {
		return fmt.Errorf("read the job: %w", err)
	}
	if text == nil {
		return errors.New("no such job: its session was invalidated")
	}
	var job Job
	if err := json.Unmarshal(text, &job); err != nil {
		return fmt.Errorf("read the job: %w", err)
	}
	report := &reporter{store: r.store, session: c.Session, base: base + r.node + "/"}
	if job.Wait > 0 {
		report.heartbeat = max(job.Wait/2, minHeartbeat)
	}
	if err := report.put(ctx, "ack", nil); err != nil {
		return fmt.Errorf("acknowledge job: %w", err)
	}
	r.log.Info("remote exec job started", "session", c.Session, "command", job.Command)
	jobCtx, cancel := context.WithTimeout(ctx, maxTime)
	defer cancel()
	code, err := r.execute(jobCtx, job, report)
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case jobCtx.Err() != nil:
		code, err = exitFailure, report.putLine(ctx, fmt.Sprintf("[killed after %s]", maxTime))
	}
	if err != nil {
		return err
	}
	r.log.Info("remote exec job finished", "session", c.Session, "exit", code)
	return report.put(ctx, "exit", []byte(strconv.Itoa(code)))
}

// execute runs a job, streams its output and returns its exit code. A failure to start is reported as output, not as an error.
func (r *Runner) execute(ctx context.Context, job Job, report *reporter) (int, error) {
	args, cleanup, err := r.arguments(ctx, job)
	defer cleanup()
	if err != nil {
		return exitFailure, report.putLine(ctx, err.Error())
	}
	runCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	out := newOutputBuffer()
	var sending sync.WaitGroup
	var sendErr error
	sending.Go(func() {
		if sendErr = report.stream(runCtx, out); sendErr != nil {
			cancel() // the output can no longer be delivered
		}
	})
	sending.Go(func() { r.watchSession(runCtx, report.session, cancel) })
	code, err := subprocess.Run(runCtx, subprocess.Command{Args: args, Output: out, Drainer: &r.drainer})
	if _, abandoned := errors.AsType[*subprocess.AbandonedError](err); abandoned {
		r.log.Warn("remote exec job could not be ended", "session", report.session, "error", err)
	}
	if err != nil {
		fmt.Fprintf(out, "%s\n", err)
		code = exitFailure
	}
	out.close()
	if code < 0 {
		code = exitFailure
	}
	select {
	case <-out.drained:
	case <-runCtx.Done():
	}
	cancel()
	sending.Wait()
	return code, sendErr
}

// watchSession polls the session and calls lost once it is invalid.
func (r *Runner) watchSession(ctx context.Context, session string, lost func()) {
	tick := time.NewTicker(sessionCheckInterval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			if exists, err := r.store.SessionExists(ctx, session); err == nil && !exists {
				lost()
				return
			}
		case <-ctx.Done():
			return
		}
	}
}
