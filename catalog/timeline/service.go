package timeline

import (
	"context"
	"log/slog"
	"time"

	"lictor/internal/ctxmutex"
	"lictor/internal/state"
	"lictor/raftstore"
)

// Feature is the server feature that the commands and tables of the health history need.
const Feature = "timeline"

const (
	// The leader looks for expired events every tenth of MaxAge, within these limits.
	minPruneInterval, maxPruneInterval = time.Second, time.Minute
	retryInterval                      = 5 * time.Second
)

// A Service maintains the history on the leader. All fields are required.
type Service struct {
	Log      state.Log
	Logger   *slog.Logger
	Settings Settings // of this server
	// RequireFeature fails unless every server supports a feature.
	RequireFeature func(ctx context.Context, name string) error

	// syncLock serializes Sync. It is held across a Raft commit.
	syncLock ctxmutex.Mutex
}

// finalized reports whether the datacenter has finalized an upgrade. Every release that can do so has Feature.
func finalized(tx *state.Tx) bool { return raftstore.FinalizedReleases.Last(tx, "id") != nil }

// Sync replicates this server's settings if they differ from the stored ones. It writes nothing before the upgrade is finalized.
func (s *Service) Sync(ctx context.Context) error {
	if err := s.syncLock.Lock(ctx); err != nil {
		return err
	}
	defer s.syncLock.Unlock()
	if tx := s.Log.DB().Read().Unwatched(); !finalized(tx) || ReadStatus(tx).Settings == s.Settings {
		return nil
	}
	if err := s.RequireFeature(ctx, Feature); err != nil {
		return err
	}
	_, err := s.Log.Apply(ctx, &Configure{s.Settings, time.Now().UnixNano()})
	return err
}

// Run keeps the stored settings equal to this server's and removes expired events, until ctx is done. The leader runs it.
func (s *Service) Run(ctx context.Context) {
	for ctx.Err() == nil {
		tx := s.Log.DB().Read()
		finalized(tx) // adds the watch, which a snapshot restore also fires
		pause := min(max(s.Settings.MaxAge/10, minPruneInterval), maxPruneInterval)
		err := s.Sync(ctx)
		if err == nil {
			err = s.prune(ctx, time.Now())
		}
		if err != nil && ctx.Err() == nil {
			s.Logger.Warn("failed to maintain the health history", "error", err)
			pause = retryInterval
		}
		waitCtx, cancel := context.WithTimeout(ctx, pause)
		_ = tx.Watch().Wait(waitCtx) // the timeout also starts the next round
		cancel()
	}
}
