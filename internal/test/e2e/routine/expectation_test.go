//go:build e2e && linux

package routine

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
)

// changeBound is the time within which every application must see a change: see guarantees 2 and 4.
const changeBound = 30 * time.Second

// An expectation is the set of instances that a query must return. It identifies an instance by its port.
type expectation struct {
	mu       sync.Mutex // guards all fields
	present  map[int]bool
	settled  map[int]time.Time // when every viewer had seen an instance's last change
	changing int               // the instance that a response may have or lack, or 0
	latest   map[string][]int  // the last response of each viewer
}

func newExpectation() *expectation {
	return &expectation{present: map[int]bool{}, settled: map[int]time.Time{}, latest: map[string][]int{}}
}

// viewer returns a function that checks the responses of one client. The response must reflect all changes that settled before
// asOf. That is the start of the request if requests overlap, and otherwise the time of the response.
func (e *expectation) viewer(name string) func(asOf time.Time, ports []int) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.latest[name] = nil
	return func(asOf time.Time, ports []int) error {
		e.mu.Lock()
		defer e.mu.Unlock()
		e.latest[name] = ports
		for _, port := range slices.AppendSeq(slices.Clone(ports), maps.Keys(e.present)) {
			if port == e.changing || e.settled[port].After(asOf) || slices.Contains(ports, port) == e.present[port] {
				continue
			}
			if e.present[port] {
				return fmt.Errorf("instance %d is missing from %v", port, ports)
			}
			return fmt.Errorf("instance %d must not be in %v", port, ports)
		}
		return nil
	}
}

// change runs an action that adds or removes an instance, and waits until every viewer has seen the result.
func (e *expectation) change(t *testing.T, port int, present bool, action func()) {
	t.Helper()
	e.mu.Lock()
	e.changing, e.present[port] = port, present
	e.mu.Unlock()
	action()
	proccluster.Must(t, proccluster.Poll(changeBound, func() error {
		e.mu.Lock()
		defer e.mu.Unlock()
		for name, ports := range e.latest {
			if slices.Contains(ports, port) != present {
				return fmt.Errorf("%s missed the change of instance %d, and still has %v", name, port, ports)
			}
		}
		e.changing, e.settled[port] = 0, time.Now()
		return nil
	}))
}
