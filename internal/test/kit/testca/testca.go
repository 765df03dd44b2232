// Package testca sets up a Connect CA for tests.
package testca

import (
	"context"
	"time"

	"lictor/internal/mesh/ca"
	"lictor/internal/state"
)

// Ensure creates a root with the default settings unless there is one. clusterID must be a UUID.
func Ensure(ctx context.Context, log state.Log, clusterID string, now time.Time) error {
	bootstrap, err := ca.ParseBootstrap(map[string]any{"cluster_id": clusterID})
	if err != nil {
		return err
	}
	return bootstrap.Ensure(ctx, log, now)
}
