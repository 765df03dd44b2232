package rpc

// sequentialAfter is the number of consecutive calls without overlap after which a connection counts as sequential.
const sequentialAfter = 8

// A concurrencyTracker decides whether a connection's calls are sequential, in which case latency matters more than batching. One
// call without overlap proves nothing, because the first and last calls of a burst have none either.
type concurrencyTracker struct {
	remaining int // calls without overlap that are still needed
}

// observe records a new call and returns sequential(). inFlight includes that call.
func (t *concurrencyTracker) observe(inFlight int) bool {
	if inFlight > 1 {
		t.remaining = sequentialAfter
	} else if t.remaining > 0 {
		t.remaining--
	}
	return t.sequential()
}

func (t *concurrencyTracker) sequential() bool { return t.remaining == 0 }
