package catalogsync

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"lictor/internal/foundation/retry"
)

// A source caches the Services, EndpointSlices and Nodes of the cluster, and knows whether the cache is current. It is safe for
// concurrent use, by one consumer of changes.
type source struct {
	*options
	kube *kube
	log  *slog.Logger
	wake chan struct{} // signals a change of the cache or of its state

	mu         sync.Mutex // guards the fields below, and the objects of the watchers
	services   map[key]*service
	nodes      map[key]*node
	slices     map[key]map[key]*endpointSlice // by Service, then by slice
	changed    map[key]bool                   // Services for takeChanges; nil without a consumer
	failures   map[string]error               // by resource, for those that are not being watched
	staleSince time.Time                      // when failing became true
	relist     chan struct{}                  // closed and replaced by refresh
	holdUntil  time.Time                      // end of the grace period after a restore
	confirmed  map[key]bool                   // Services with a watch event during that period
}

func newSource(k *kube, o *options, log *slog.Logger) *source {
	s := &source{options: o, kube: k, log: log, wake: make(chan struct{}, 1), services: map[key]*service{}, nodes: map[key]*node{},
		slices: map[key]map[key]*endpointSlice{}, failures: map[string]error{}, relist: make(chan struct{})}
	s.refresh()
	return s
}

// refresh marks the cache as not current until every resource has been listed again.
func (s *source) refresh() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, resource := range []string{"services", "endpointslices", "nodes"} {
		s.failures[resource] = errRelisting
	}
	close(s.relist)
	s.relist = make(chan struct{})
}

// nextRefresh returns a channel that the next call of refresh closes.
func (s *source) nextRefresh() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.relist
}

// setWatching records that a resource is current, unless refresh has closed relist since its list began.
func (s *source) setWatching(resource string, relist <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if relist == s.relist {
		delete(s.failures, resource)
		retry.Wake(s.wake)
	}
}

// run updates the cache until ctx ends.
func (s *source) run(ctx context.Context) {
	var tasks sync.WaitGroup
	tasks.Go(func() { newWatcher(s, s.kube.core, "services", stripService, s.services, s.serviceChanged).run(ctx) })
	tasks.Go(func() { newWatcher(s, s.kube.core, "nodes", stripNode, s.nodes, s.nodeChanged).run(ctx) })
	newWatcher(s, s.kube.discovery, "endpointslices", stripSlice, map[key]*endpointSlice{}, s.sliceChanged).run(ctx)
	tasks.Wait()
}

func (s *source) serviceChanged(k key, _, _ *service, live bool) { s.markChanged(k, live) }

func (s *source) nodeChanged(key, *node, *node, bool) {
	for k := range s.services {
		s.markChanged(k, false)
	}
}

func (s *source) sliceChanged(k key, before, after *endpointSlice, live bool) {
	if before != nil {
		delete(s.slices[before.service], k)
		if len(s.slices[before.service]) == 0 {
			delete(s.slices, before.service)
		}
		s.markChanged(before.service, live)
	}
	if after != nil {
		if s.slices[after.service] == nil {
			s.slices[after.service] = map[key]*endpointSlice{}
		}
		s.slices[after.service][k] = after
		s.markChanged(after.service, live)
	}
}

// markChanged requires mu. live means that the change came from a watch event, not from a list.
func (s *source) markChanged(k key, live bool) {
	if s.changed != nil {
		s.changed[k] = true
	}
	if live && time.Now().Before(s.holdUntil) {
		s.confirmed[k] = true
	}
	retry.Wake(s.wake)
}

// subscribe starts to collect changes, and returns all Services.
func (s *source) subscribe() []key {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.changed = map[key]bool{}
	return slices.Collect(maps.Keys(s.services))
}

func (s *source) unsubscribe() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.changed = nil
}

// takeChanges returns the Services that have changed since the last call.
func (s *source) takeChanges() []key {
	s.mu.Lock()
	defer s.mu.Unlock()
	keys := slices.Collect(maps.Keys(s.changed))
	clear(s.changed)
	return keys
}

// desired maps a Service, which need not exist, to its instances.
func (s *source) desired(k key) desired {
	s.mu.Lock()
	defer s.mu.Unlock()
	var ordered []*endpointSlice
	for _, name := range slices.SortedFunc(maps.Keys(s.slices[k]), compareKeys) {
		ordered = append(ordered, s.slices[k][name])
	}
	return s.mapService(s.services[k], ordered, s.nodes)
}

// setFailure records why a resource is not being watched.
func (s *source) setFailure(resource string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.failing() {
		s.staleSince = time.Now()
	}
	s.failures[resource] = err
}

// failing reports whether a resource is not being watched for another reason than a list in progress. It requires mu.
func (s *source) failing() bool {
	for _, err := range s.failures {
		if !errors.Is(err, errRelisting) {
			return true
		}
	}
	return false
}

// outage returns why the cache is not current, or nil, and for how long requests have been failing. A slow list is not a failure,
// because the next leader would have to list too.
func (s *source) outage() (time.Duration, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var errs []error
	for _, resource := range slices.Sorted(maps.Keys(s.failures)) {
		errs = append(errs, fmt.Errorf("watch Kubernetes %s: %w", resource, s.failures[resource]))
	}
	if !s.failing() {
		return 0, errors.Join(errs...)
	}
	return time.Since(s.staleSince), errors.Join(errs...)
}

func (s *source) current() bool {
	_, err := s.outage()
	return err == nil
}

// noteRestore starts the grace period. A restored cluster lacks the pods and Services that were created after the backup, although
// they may still be serving. The watches of the other resources are outdated too.
func (s *source) noteRestore() {
	s.refresh()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.holdUntil, s.confirmed = time.Now().Add(s.restoreGrace), map[key]bool{}
}

// mayRemove reports whether the last result of desired for a Service can be trusted to remove instances.
func (s *source) mayRemove(k key) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.failures) == 0 && !s.changed[k] && (s.confirmed[k] || !time.Now().Before(s.holdUntil))
}

func (s *source) removalsPaused() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.failures) > 0 || time.Now().Before(s.holdUntil)
}
