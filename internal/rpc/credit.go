package rpc

import (
	"context"
	"math"
	"sync"
)

// Streams use credit-based flow control, counted in bytes. A message may be sent while any credit is left and may overdraw it, so a
// message of any size can pass. The receiver buffers at most its window plus one message.

// messageOverhead is charged for each message on top of its length, because empty messages use memory too.
const messageOverhead = 64

// maxCredit limits the credit that a client can grant.
const maxCredit = math.MaxInt32

func cost(message []byte) int64 { return int64(len(message)) + messageOverhead }

// A sendWindow is the server's remaining credit for one stream.
type sendWindow struct {
	mu      sync.Mutex // guards the fields below
	credit  int64
	granted chan struct{} // closed when credit is granted; nil if no sender is waiting
}

// acquire blocks until there is credit or ctx is done, and deducts cost.
func (w *sendWindow) acquire(ctx context.Context, cost int64) error {
	for {
		w.mu.Lock()
		if w.credit > 0 {
			w.credit -= cost
			w.mu.Unlock()
			return nil
		}
		if w.granted == nil {
			w.granted = make(chan struct{})
		}
		granted := w.granted
		w.mu.Unlock()
		select {
		case <-granted:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// grant adds credit and reports whether the total is within maxCredit.
func (w *sendWindow) grant(n uint32) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.credit += int64(n)
	if w.granted != nil {
		close(w.granted)
		w.granted = nil
	}
	return w.credit <= maxCredit
}
