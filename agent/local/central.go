package local

import (
	"context"
	"sync"
	"time"

	"lictor/internal/foundation/retry"
	"lictor/internal/mesh/serviceconfig"
)

// CentralConfig reads the central configuration of proxies from the servers.
type CentralConfig interface {
	// Resolve is a blocking query: it returns the configuration and its index once that exceeds minIndex, or on timeout.
	Resolve(ctx context.Context, token string, req serviceconfig.Request, minIndex uint64) (*serviceconfig.Resolved, uint64, error)
}

// A centralWatcher merges central configuration into the agent's proxies and gateways.
type centralWatcher struct{ *State }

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
	failing := false
	for ctx.Err() == nil {
		tokens := w.Tokens()
		resolved, next, err := w.Central.Resolve(ctx, firstOf(tokens.forEntry(&e.entry), tokens.Default), req, index)
		if err != nil {
			if !failing && ctx.Err() == nil {
				w.Log.Warn("failed to read central service config; retrying", "service", registered.ID, "error", err)
			}
			index, failing = 0, true
			_ = backoff.Sleep(ctx) // the loop checks ctx
			continue
		}
		index, failing = max(next, 1), false
		backoff.Reset()
		proxy := resolved.Merge(registered.Proxy)
		w.registerMu.Lock()
		w.mu.Lock()
		e.central = resolved
		if w.table.service(registered.ID) == e && !sameProxy(&proxy, &e.row.Proxy) {
			w.table.setProxy(e, proxy)
			w.exposer.track(e.row)
			signal(w.syncer.wake)
		}
		w.mu.Unlock()
		w.exposer.reconcile()
		w.registerMu.Unlock()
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
		signal(w.proxiesChanged)
	}
}
