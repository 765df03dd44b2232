package proxystate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"sync"
	"time"

	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/retry"
	"lictor/internal/rpc"
)

const (
	minBackoff = 100 * time.Millisecond
	maxBackoff = 10 * time.Second
)

// errLoading is the state of a source before its first result or error.
var errLoading = errors.New("loading")

// A sourceKey identifies one input of snapshots.
type sourceKey struct {
	name, datacenter, token string
	args                    any // comparable
}

// A feed publishes the values of an input until it fails or ctx ends.
type feed func(ctx context.Context, publish func(any)) error

// A source holds the latest value of one input for all watches that read it.
type source struct {
	cancel context.CancelFunc

	mu      sync.Mutex
	value   any   // nil until the first result; retained after an error
	err     error // since the last result
	readers map[*Watch]struct{}
}

func (s *source) get() (any, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.value, s.err
}

func (s *source) publish(value any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err != nil || !reflect.DeepEqual(s.value, value) {
		s.value, s.err = value, nil
		s.notify()
	}
}

// fail records an error and reports whether it is the first since the last result. An outage does not lift a denial.
func (s *source) fail(err error) (first bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	first = s.err == nil || errors.Is(s.err, errLoading)
	if !denied(s.err) || denied(err) {
		s.err = err
	}
	s.notify()
	return first
}

func (s *source) notify() {
	for w := range s.readers {
		retry.Wake(w.changed)
	}
}

// acquire adds a reader to a source, and starts the source if it is the first.
func (m *Manager) acquire(w *Watch, key sourceKey, run feed) *source {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := m.sources[key]
	if s == nil {
		ctx, cancel := context.WithCancel(context.Background())
		s = &source{cancel: cancel, err: errLoading, readers: map[*Watch]struct{}{}}
		m.sources[key] = s
		m.running.Go(func() { m.runSource(ctx, key, s, run) })
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.readers[w] = struct{}{}
	return s
}

// release removes a reader, and stops the source if it was the last.
func (m *Manager) release(w *Watch, key sourceKey) {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := m.sources[key]
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.readers, w)
	if len(s.readers) == 0 {
		s.cancel()
		delete(m.sources, key)
	}
}

func (m *Manager) runSource(ctx context.Context, key sourceKey, s *source, run feed) {
	backoff := retry.Backoff{Min: minBackoff, Max: maxBackoff, Jitter: true}
	subject := strings.TrimSpace(fmt.Sprintf("%s %v %s", key.name, cmp.Or(key.args, any("")), key.datacenter))
	defer m.Problems.Report(problem.ProxyReadFailed, subject, nil)
	publish := func(value any) {
		m.Problems.Report(problem.ProxyReadFailed, subject, nil)
		s.publish(value)
	}
	for {
		err := run(ctx, publish)
		if ctx.Err() != nil {
			return
		}
		m.Problems.Report(problem.ProxyReadFailed, subject, err)
		if s.fail(err) {
			backoff.Reset()
		}
		if backoff.Sleep(ctx) != nil {
			return
		}
	}
}

func denied(err error) bool { return rpc.CodeOf(err) == rpc.PermissionDenied }

// unanswered reports whether err says only that no server has answered yet, as opposed to rejecting the query.
func unanswered(err error) bool {
	if code := rpc.CodeOf(err); code != rpc.Internal {
		return code != rpc.PermissionDenied && code != rpc.Invalid && code != rpc.NotFound
	}
	_, fromServer := errors.AsType[*rpc.Error](err)
	return !fromServer
}
