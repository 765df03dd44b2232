package timeline

import (
	"context"
	"log/slog"
	"time"

	"lictor/internal/foundation/ctxmutex"
	"lictor/internal/state"
	"lictor/raftstore"
)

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

	// syncLock serializes Sync. It is held across a Raft commit.
	syncLock ctxmutex.Mutex
}

// AllSettings returns the settings of the servers, and whether every server has reported them.
type AllSettings func(ctx context.Context) (all []Settings, complete bool)

// widest returns the settings that retain every event that s or other retains.
func (s Settings) widest(other Settings) Settings {
	return Settings{Enabled: s.Enabled || other.Enabled, MaxAge: max(s.MaxAge, other.MaxAge), MaxBytes: max(s.MaxBytes, other.MaxBytes)}
}

// narrowest returns the settings that retain only the events that both s and other retain.
func (s Settings) narrowest(other Settings) Settings {
	return Settings{Enabled: s.Enabled && other.Enabled, MaxAge: min(s.MaxAge, other.MaxAge), MaxBytes: min(s.MaxBytes, other.MaxBytes)}
}

// Sync raises the stored settings to this server's. It deletes no event, and writes nothing before the upgrade is finalized.
func (s *Service) Sync(ctx context.Context) error { return s.configure(ctx, s.Settings.widest) }

// lower lowers the stored settings as far as every server's allow, so that an election deletes no event.
func (s *Service) lower(ctx context.Context, servers AllSettings) error {
	all, complete := servers(ctx)
	if !complete {
		return nil
	}
	wanted := s.Settings
	for _, other := range all {
		wanted = wanted.widest(other)
	}
	return s.configure(ctx, wanted.narrowest)
}

// configure replicates a change of the stored settings, if there is one.
func (s *Service) configure(ctx context.Context, change func(stored Settings) Settings) error {
	if err := s.syncLock.Lock(ctx); err != nil {
		return err
	}
	defer s.syncLock.Unlock()
	tx := s.Log.DB().ReadUnwatched()
	stored := ReadStatus(tx).Settings
	next := change(stored)
	if next == stored {
		return nil
	}
	_, err := s.Log.Apply(ctx, &Configure{next, time.Now().UnixNano()})
	return err
}

// exceedsOwn reports whether the stored settings retain more than this server's.
func (s *Service) exceedsOwn() bool {
	return s.Settings.widest(ReadStatus(s.Log.DB().ReadUnwatched()).Settings) != s.Settings
}

// Run maintains the stored settings and removes expired events, until ctx is done. The leader runs it.
func (s *Service) Run(ctx context.Context, servers AllSettings) {
	warned := false
	for ctx.Err() == nil {
		tx := s.Log.DB().Read()
		raftstore.FinalizedReleases.Last(tx, "id") // adds a watch that a snapshot restore fires
		pause := min(max(s.Settings.MaxAge/10, minPruneInterval), maxPruneInterval)
		err := s.Sync(ctx)
		if err == nil && s.exceedsOwn() {
			err = s.lower(ctx, servers)
		}
		if err == nil {
			err = s.prune(ctx, time.Now())
		}
		switch {
		case ctx.Err() != nil:
			return
		case err != nil:
			s.Logger.Warn("failed to maintain the health history", "error", err)
			pause = retryInterval
		case s.exceedsOwn():
			if !warned {
				s.Logger.Warn("not disabling or shrinking the health history until every server reports the same health_history settings")
			}
			warned, pause = true, min(pause, retryInterval)
		}
		waitCtx, cancel := context.WithTimeout(ctx, pause)
		_ = tx.Watch().Wait(waitCtx) // the timeout also starts the next round
		cancel()
	}
}
