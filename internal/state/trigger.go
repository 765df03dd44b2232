package state

import "sync/atomic"

// A trigger closes a channel once. The channel is allocated on first use, because most rows and nodes are never watched.
type trigger struct{ ch atomic.Pointer[chan struct{}] }

// firedChan is the closed channel that all fired triggers share.
var firedChan = func() *chan struct{} {
	ch := make(chan struct{})
	close(ch)
	return &ch
}()

// channel returns a channel that is closed once the trigger has fired.
func (t *trigger) channel() <-chan struct{} {
	if ch := t.ch.Load(); ch != nil {
		return *ch
	}
	ch := make(chan struct{})
	if t.ch.CompareAndSwap(nil, &ch) {
		return ch
	}
	return *t.ch.Load()
}

// hasFired reports whether fire has been called. Unlike the channel, it does not lag while a concurrent call is still closing that.
func (t *trigger) hasFired() bool { return t.ch.Load() == firedChan }

// fire closes the channel. It is idempotent.
func (t *trigger) fire() {
	if ch := t.ch.Swap(firedChan); ch != nil && ch != firedChan {
		close(*ch)
	}
}
