package state

import (
	"context"
	"reflect"

	"lictor/internal/foundation/retry"
)

// A WatchSet watches everything that a read transaction has read. Once it has fired, it stays fired.
type WatchSet struct {
	channels  set[<-chan struct{}]
	keys      *keySet // nil unless the transaction watches by key; its channel is one of channels
	abandoned <-chan struct{}
	passive   *passiveSet // nil unless the transaction has used Passive or ValidUntil
	outside   bool        // the transaction has used WatchChannel
}

// watchTrigger watches a node or leaf in a read transaction.
func (tx *Tx) watchTrigger(t *trigger) {
	if tx.watch != nil {
		tx.watch.channels.add(t.channel())
	}
}

// WatchChannel makes the WatchSet of tx fire when changed is closed. Call it if the result depends on data outside the state.
func (tx *Tx) WatchChannel(changed <-chan struct{}) {
	if tx.watch != nil {
		tx.watch.channels.add(changed)
		tx.watch.outside = true
	}
}

// Outside reports whether the result depends on data outside the state, which changes without a new Raft index.
func (w *WatchSet) Outside() bool { return w != nil && w.outside }

// Fired reports whether any watched data has changed, or the set has Lapsed. It does not wait for a change.
func (w *WatchSet) Fired() bool {
	if w.keys != nil && w.keys.poll() {
		return true
	}
	for _, ch := range w.channels.items {
		if retry.Closed(ch) {
			return true
		}
	}
	return w.Abandoned() || w.Lapsed()
}

// Size estimates the bytes that the watches hold. It is 0 for a nil WatchSet.
func (w *WatchSet) Size() int {
	if w == nil {
		return 0
	}
	size := w.channels.size()
	if w.keys != nil {
		size += keySetSize + w.keys.watches.size()
		for _, k := range w.keys.watches.items {
			size += len(k.key)
		}
	}
	if w.passive != nil {
		size += passiveSetSize + w.passive.watches.Size()
	}
	return size
}

// Abandoned reports whether a snapshot restore has replaced the watched state.
func (w *WatchSet) Abandoned() bool { return retry.Closed(w.abandoned) }

// Wait blocks until the set fires, except that it ignores a lapse. It returns ctx.Err() if ctx ends first.
func (w *WatchSet) Wait(ctx context.Context) error {
	if w.keys != nil {
		w.keys.register()
		defer w.keys.unregister()
	}
	switch ch := w.channels.items; len(ch) {
	case 0:
		return w.wait(ctx, nil, nil, nil)
	case 1:
		return w.wait(ctx, ch[0], nil, nil)
	case 2:
		return w.wait(ctx, ch[0], ch[1], nil)
	case 3:
		return w.wait(ctx, ch[0], ch[1], ch[2])
	}
	return w.waitMany(ctx)
}

func (w *WatchSet) wait(ctx context.Context, a, b, c <-chan struct{}) error {
	select {
	case <-a:
	case <-b:
	case <-c:
	case <-w.abandoned:
	case <-ctx.Done():
		return ctx.Err()
	}
	return nil
}

func (w *WatchSet) waitMany(ctx context.Context) error {
	cases := []reflect.SelectCase{recv(ctx.Done()), recv(w.abandoned)}
	for _, ch := range w.channels.items {
		cases = append(cases, recv(ch))
	}
	if chosen, _, _ := reflect.Select(cases); chosen == 0 {
		return ctx.Err()
	}
	return nil
}

func recv(ch <-chan struct{}) reflect.SelectCase {
	return reflect.SelectCase{Dir: reflect.SelectRecv, Chan: reflect.ValueOf(ch)}
}
