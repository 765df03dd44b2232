package gossip

import (
	"bytes"
	"context"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

// keySaveTimeout is half of the default probe timeout, so that a hung disk cannot make a member look failed.
const keySaveTimeout = 250 * time.Millisecond

// WatchKeys reports changes of the keyring until ctx ends, to the one caller that persists the keys of an encrypted pool. For each
// function that it receives, the caller saves Keys and then calls the function. Outgoing packets wait for that for up to
// keySaveTimeout, because they may acknowledge the change: serf has no other hook between a keyring operation and its response.
func (p *Pool) WatchKeys(ctx context.Context) <-chan func() {
	w := &keyWatcher{ctx: ctx, ring: p.keys.ring, changes: make(chan func(), 1)}
	p.keys.watcher.Store(w)
	return w.changes
}

type keyWatcher struct {
	ctx     context.Context
	ring    *memberlist.Keyring
	changes chan func()

	mu      sync.Mutex // guards the fields below, and sends to changes
	count   int        // each keyring operation changes the number of keys or the primary key
	primary []byte
	done    <-chan struct{}
}

// saved returns a channel that is closed once the current keyring is saved, or that has timed out.
func (w *keyWatcher) saved() <-chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	count, primary := len(w.ring.GetKeys()), w.ring.GetPrimaryKey()
	if (count != w.count || !bytes.Equal(primary, w.primary)) && len(w.changes) == 0 { // a queued save includes this change
		ctx, cancel := context.WithTimeout(w.ctx, keySaveTimeout)
		w.done = ctx.Done()
		w.changes <- cancel
	}
	w.count, w.primary = count, primary
	return w.done
}
