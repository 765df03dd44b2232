package registry

import (
	"context"

	"lictor/internal/rpc"
)

// Unguarded is the outermost Registry of an agent that needs no Guarded. Like that, it passes each heartbeat to the checks that follow
// its ID.
type Unguarded struct {
	Registry
	Local *Local
}

// UpdateCheck implements Registry.
func (u *Unguarded) UpdateCheck(ctx context.Context, r Request, h Heartbeat) error {
	return u.Local.fanOut(ctx, h, func(h Heartbeat) error { return u.Registry.UpdateCheck(ctx, r, h) })
}

// fanOut calls update for a heartbeat's own check, and for each TTL check that has lost that ID to another. Each is authorized by
// itself, so a token reaches only the checks that it may write. The heartbeat succeeds if any check accepts it, and then waits once
// for the sync of all.
func (l *Local) fanOut(ctx context.Context, h Heartbeat, update func(Heartbeat) error) error {
	err := update(h)
	for _, id := range l.Checks.Followers(h.CheckID) {
		follower := h
		follower.CheckID = id
		if next := update(follower); next == nil || rpc.CodeOf(err) == rpc.NotFound {
			err = next
		}
	}
	if err == nil {
		l.Checks.AwaitHeartbeat(ctx, h.CheckID)
	}
	return err
}
