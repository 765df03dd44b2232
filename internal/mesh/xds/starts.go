package xds

import (
	"context"
	"runtime"
	"time"

	"lictor/internal/foundation/fairqueue"
)

// maxTurn ends a turn whose inputs do not arrive, as when the leader is unreachable and this server has not noticed yet.
const maxTurn = time.Second

// reconnectsPerTurn is how many reconnecting proxies fit in the place of a new one. They miss denies while they wait, and a follower
// spends most of a turn waiting for the leader if that is a few milliseconds away.
const reconnectsPerTurn = 8

// A startQueue lets a few proxies from the catalog at a time load and generate their first configuration. Thousands at once would
// delay Raft until the server counts as stalled, and sends them all to the next one. maxWaiting bounds it.
type startQueue struct {
	turns *fairqueue.Semaphore
	// A new proxy holds door while it waits for its turn, so a reconnecting one is behind at most one of them.
	door *fairqueue.Semaphore
}

func newStartQueue() startQueue {
	return startQueue{turns: fairqueue.NewSemaphore(int64(2*runtime.GOMAXPROCS(0))*reconnectsPerTurn, 0), door: fairqueue.NewSemaphore(1, 0)}
}

// enter waits for a turn. Tokens take turns.
func (q startQueue) enter(ctx context.Context, token string, reconnects bool) (*turn, error) {
	caller, size := fairqueue.Caller{Token: token}, int64(1)
	if !reconnects {
		size = reconnectsPerTurn
		if err := q.door.Acquire(ctx, caller, 1); err != nil {
			return nil, err
		}
		defer q.door.Release(caller, 1)
	}
	if err := q.turns.Acquire(ctx, caller, size); err != nil {
		return nil, err
	}
	t := new(turn)
	t.ctx, t.cancel = context.WithTimeout(ctx, maxTurn)
	context.AfterFunc(t.ctx, func() { q.turns.Release(caller, size) })
	return t, nil
}

// A turn is a place in a startQueue. It ends by itself after maxTurn, or with its stream. A nil turn has ended.
type turn struct {
	ctx    context.Context
	cancel func()
}

func (t *turn) isHeld() bool { return t != nil && t.ctx.Err() == nil }

func (t *turn) end() {
	if t != nil {
		t.cancel()
	}
}
