// Package routebinding binds http-route and tcp-route config entries to the listeners of API gateways. It stores the result
// in bound-api-gateway entries and in the Status of gateways and routes.
package routebinding

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"lictor/internal/foundation/ctxmutex"
	"lictor/internal/foundation/retry"
	"lictor/internal/mesh/configentry"
	"lictor/internal/state"
)

const retryInterval = 5 * time.Second

// A Binder keeps route bindings current on the leader of the primary datacenter; secondary datacenters replicate them.
// It writes only version 0 Put and Delete commands, which servers of every release can apply.
type Binder struct {
	log    state.Log
	logger *slog.Logger
	busy   ctxmutex.Mutex // serializes reconcile
}

// New returns a Binder that writes to log.
func New(log state.Log, logger *slog.Logger) *Binder {
	return &Binder{log: log, logger: logger}
}

// Run updates the bindings whenever a config entry that they depend on changes, until ctx ends.
func (b *Binder) Run(ctx context.Context) {
	for ctx.Err() == nil {
		tx := b.log.DB().Read()
		configentry.WatchKinds(tx, configentry.APIGateway, configentry.HTTPRoute, configentry.TCPRoute, configentry.InlineCertificate,
			configentry.FileCertificate, configentry.ServiceDefaults, configentry.ProxyDefaults)
		if err := b.reconcile(ctx); err != nil && ctx.Err() == nil {
			b.logger.Warn("failed to bind API gateway routes", "error", err)
			_ = retry.Sleep(ctx, retryInterval)
			continue
		}
		_ = tx.Watch().Wait(ctx)
	}
}

// EntryWritten updates the bindings before the write of a gateway or route returns. Otherwise the status update could come
// between the client's next read and its check-and-set.
func (b *Binder) EntryWritten(ctx context.Context, kind string) {
	switch kind {
	case configentry.APIGateway, configentry.HTTPRoute, configentry.TCPRoute:
		_ = b.reconcile(ctx) // Run retries and logs
	}
}

func (b *Binder) reconcile(ctx context.Context) error {
	if err := b.busy.Lock(ctx); err != nil {
		return err
	}
	defer b.busy.Unlock()
	tx := b.log.DB().ReadUnwatched()
	var errs []error
	for _, r := range bind(tx, time.Now().UTC()) {
		if err := b.store(ctx, tx, r); err != nil {
			errs = append(errs, fmt.Errorf("update %s/%s: %w", r.kind, r.name, err))
		}
	}
	return errors.Join(errs...)
}

// store writes a changed result with check-and-set. If a client's write wins, that write causes another reconcile.
func (b *Binder) store(ctx context.Context, tx *state.Tx, r result) error {
	var old configentry.Entry
	if e := configentry.Find(tx, r.kind, r.name); e != nil {
		old = *e
	}
	if r.content == nil {
		_, err := b.log.Apply(ctx, &configentry.Delete{Kind: r.kind, Name: r.name, CAS: true, Index: old.ModifyIndex})
		return err
	}
	e, err := configentry.NewEntry(r.kind, r.name, r.content)
	if err != nil || e.Name == old.Name && e.Text == old.Text {
		return err
	}
	_, err = b.log.Apply(ctx, &configentry.Put{Entry: *e, CAS: true, Index: old.ModifyIndex})
	return err
}
