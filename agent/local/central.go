package local

import (
	"context"
	"sync"
	"time"

	"lictor/catalog"
	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/retry"
	"lictor/internal/mesh/serviceconfig"
)

// CentralConfig reads the central configuration of proxies from the servers.
type CentralConfig interface {
	// Resolve is a blocking query: it returns the configuration and its index once that exceeds minIndex, or on timeout.
	Resolve(ctx context.Context, token string, req serviceconfig.Request, minIndex uint64) (*serviceconfig.Resolved, uint64, error)
}

// A centralWatcher merges central configuration into the agent's proxies and gateways.
type centralWatcher struct {
	*inventory
	supervisor *supervisor
}

// run maintains one watch per registration until ctx ends, and then waits for the watches to stop.
func (w centralWatcher) run(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	watches := map[*service]context.CancelFunc{}
	for {
		w.mu.Lock()
		for e, cancel := range watches {
			if w.table.service(e.row.ID) != e {
				cancel()
				delete(watches, e)
			}
		}
		for _, e := range w.table.services {
			if !e.deleted && e.row.Kind != "" && watches[e] == nil {
				watchCtx, cancel := context.WithCancel(ctx)
				watches[e] = cancel
				running.Go(func() { w.watch(watchCtx, e) })
			}
		}
		w.mu.Unlock()
		select {
		case <-w.proxiesChanged:
		case <-ctx.Done():
			return
		}
	}
}

// watch follows the configuration of one registration. The last result stays in effect while the query fails. It uses
// blocking queries instead of view.Subscribe, so that each query picks up a rotated token.
func (w centralWatcher) watch(ctx context.Context, e *service) {
	w.mu.Lock()
	registered := instanceOf(e.def, w.Node.Node)
	w.mu.Unlock()
	req, ok := serviceconfig.RequestFor(registered)
	if !ok {
		return
	}
	var index uint64
	backoff := retry.Backoff{Min: 250 * time.Millisecond, Max: 30 * time.Second}
	defer w.Problems.Report(problem.ProxyReadFailed, registered.ID, nil)
	for ctx.Err() == nil {
		tokens := w.Tokens()
		resolved, next, err := w.Central.Resolve(ctx, firstOf(tokens.forEntry(&e.entry), tokens.Default), req, index)
		w.Problems.Report(problem.ProxyReadFailed, registered.ID, err)
		if err != nil {
			index = 0
			_ = backoff.Sleep(ctx) // the loop checks ctx
			continue
		}
		index = max(next, 1)
		backoff.Reset()
		w.apply(e, resolved, true)
	}
}

// apply merges central configuration into a registration. Unless overwrite is set, an earlier result stays in effect.
func (w centralWatcher) apply(e *service, resolved *serviceconfig.Resolved, overwrite bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if overwrite || e.central == nil {
		e.central = resolved
	}
	proxy := e.central.Merge(instanceOf(e.def, w.Node.Node).Proxy)
	if w.table.service(e.row.ID) == e && !sameProxy(&proxy, &e.row.Proxy) {
		w.table.setProxy(e, proxy)
		w.supervisor.exposer.track(e.row)
		retry.Wake(w.wake)
	}
	w.supervisor.reroute()
}

// resolveTimeout limits how long resolveMissing delays the first sync.
const resolveTimeout = 5 * time.Second

// resolveMissing reads the configuration of those instances whose watches have no result yet. The watches log and retry failures.
func (w centralWatcher) resolveMissing(ctx context.Context, instances []*catalog.Instance) {
	if w.Central == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()
	tokens := w.Tokens()
	for _, row := range instances {
		w.mu.Lock()
		e := w.table.service(row.ID)
		missing := e != nil && e.row.Kind != "" && e.central == nil
		w.mu.Unlock()
		if !missing || ctx.Err() != nil {
			continue
		}
		if req, ok := serviceconfig.RequestFor(instanceOf(e.def, w.Node.Node)); ok {
			if resolved, _, err := w.Central.Resolve(ctx, firstOf(tokens.forEntry(&e.entry), tokens.Default), req, 0); err == nil {
				w.apply(e, resolved, false)
			}
		}
	}
}

// replace prepares the registration e, which replaces old (or nil). It carries the last central configuration over, so that
// registering a proxy again does not briefly remove its defaults. The caller holds mu.
func (w centralWatcher) replace(old, e *service) {
	if old != nil && old.row.Kind == e.row.Kind && old.row.Service == e.row.Service && old.row.Destination() == e.row.Destination() {
		e.central = old.central
		e.row.Proxy = e.central.Merge(e.row.Proxy)
	}
	if e.row.Kind != "" || old != nil && old.row.Kind != "" {
		retry.Wake(w.proxiesChanged)
	}
}
