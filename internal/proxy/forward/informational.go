package forward

import "sync"

// maxQueuedInformational is how many 1xx responses may wait for a client. Further ones are dropped.
const maxQueuedInformational = 16

// An informationalQueue writes the 1xx responses of one HTTP/2 request, in order. They arrive on the goroutine that reads
// the shared connection, which must not wait for one client. The zero value is ready to use.
type informationalQueue struct {
	mu      sync.Mutex
	writes  chan func() // nil until the first response
	closed  bool
	writing sync.WaitGroup
}

func (q *informationalQueue) add(write func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return
	}
	if q.writes == nil {
		q.writes = make(chan func(), maxQueuedInformational)
		q.writing.Go(func() {
			for next := range q.writes {
				next()
			}
		})
	}
	select {
	case q.writes <- write:
	default:
	}
}

// close waits for the queued responses and ignores later ones, so that none follows the final response.
func (q *informationalQueue) close() {
	q.mu.Lock()
	q.closed = true
	if q.writes != nil {
		close(q.writes)
	}
	q.mu.Unlock()
	q.writing.Wait()
}
