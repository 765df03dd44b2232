package catalogsync

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"lictor/internal/foundation/retry"
)

const (
	// After a read, the watcher rests for readRestFactor times its duration, and at least minReadRest. Every write of the sync
	// causes another read, so this limits the share of time that goes to reading a large node.
	readRestFactor = 10
	minReadRest    = 250 * time.Millisecond
	// rereadInterval catches what wakes no blocking query, such as a changed ACL policy.
	rereadInterval = time.Minute
)

var errMarkerChanged = errors.New("the instance " + markerName + " or its check was changed, removed or hidden by ACLs")

type nodeServices struct {
	Node     *catalogNode
	Services []*instance
}

// A listing is the result of reading the node.
type listing struct {
	inventory    *inventory
	filtered     bool
	markerPasses bool
	indexes      map[string]uint64 // by path, for blocking queries
	// writes is the number of transactions that had returned before the read began, and whose effect it therefore has.
	writes uint64
}

// A catalogWatcher reads the node whenever it may have changed.
type catalogWatcher struct {
	*term
	listings chan listing
	changed  chan struct{} // the reconciler requests another listing
	writes   atomic.Uint64 // incremented by the reconciler
}

func newCatalogWatcher(t *term) *catalogWatcher {
	return &catalogWatcher{term: t, listings: make(chan listing), changed: make(chan struct{}, 1)}
}

// run sends listings until ctx ends or the term must end.
func (w *catalogWatcher) run(ctx context.Context) error {
	for ctx.Err() == nil {
		l, duration, err := w.readWithRetries(ctx)
		if err != nil {
			return err
		}
		select {
		case w.listings <- l:
		case <-ctx.Done():
		}
		_ = retry.Sleep(ctx, max(minReadRest, min(readRestFactor*duration, w.sessionTTL)))
		w.awaitChange(ctx, l.indexes)
	}
	return ctx.Err()
}

// awaitChange returns once the node may differ from a listing. The blocking queries have no filter, because they return only when
// their filtered result changes. For the same reason they can miss a write that someone undoes, so the reconciler signals its own.
func (w *catalogWatcher) awaitChange(ctx context.Context, indexes map[string]uint64) {
	select {
	case <-w.changed:
		return
	default:
	}
	var tasks sync.WaitGroup
	defer tasks.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for path, index := range indexes {
		tasks.Go(func() {
			defer cancel()
			if _, err := w.agent.block(ctx, path, index, 2*rereadInterval); err != nil {
				_ = retry.Sleep(ctx, time.Second)
			}
		})
	}
	retry.Wait(ctx, w.changed, rereadInterval)
}

// readWithRetries also returns the duration of the successful read.
func (w *catalogWatcher) readWithRetries(ctx context.Context) (listing, time.Duration, error) {
	backoff := newBackoff(w.renewInterval())
	for first := time.Now(); ; {
		began := time.Now()
		l, err := w.read(ctx)
		if err == nil || ctx.Err() != nil || errors.Is(err, errMarkerChanged) || time.Since(first) > w.resignAfter() {
			return l, time.Since(began), err
		}
		w.log.Warn("failed to read the catalog", "error", err)
		_ = backoff.Sleep(ctx)
	}
}

func (w *catalogWatcher) read(ctx context.Context) (listing, error) {
	writes := w.writes.Load()
	l, err := w.readNode(ctx)
	l.writes = writes
	if err == nil && !l.markerPasses {
		return l, errMarkerChanged
	}
	return l, err
}

func (s *syncer) readNode(ctx context.Context) (listing, error) {
	l := listing{inventory: newInventory(&s.rules)}
	var node nodeServices
	var checks []struct{ CheckID, ServiceID, Status string }
	servicesPath, checksPath := "/v1/catalog/node-services/"+s.node, "/v1/health/node/"+s.node
	servicesMeta, err := s.agent.get(ctx, servicesPath, "", &node)
	if err != nil {
		return l, err
	}
	checksMeta, err := s.agent.get(ctx, checksPath, "", &checks)
	if err != nil {
		return l, err
	}
	l.filtered = servicesMeta.filtered || checksMeta.filtered
	l.indexes = map[string]uint64{servicesPath: servicesMeta.index, checksPath: checksMeta.index}
	for _, i := range node.Services {
		l.inventory.put(&entry{instance: *i})
	}
	for _, c := range checks {
		e := l.inventory.all[c.ServiceID]
		switch {
		case e == nil || strings.HasPrefix(c.CheckID, "_service_maintenance:"):
		case c.CheckID == markerName:
			l.markerPasses = c.Status == passing && e.Meta[metaCluster] == s.cluster
		case c.CheckID == readinessID(e.ID):
			e.status = c.Status
		default:
			e.otherChecks = append(e.otherChecks, c.CheckID)
		}
	}
	return l, nil
}
