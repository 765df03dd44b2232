// Package ctxmutex provides a mutex for critical sections that wait for the network or a Raft commit.
package ctxmutex

import (
	"context"
	"sync"

	"golang.org/x/sync/semaphore"
)

// A Mutex is a semaphore of one whose zero value is ready for use. Unlike a wait for a sync.Mutex, a wait for it can be canceled,
// and does not stop the fake clock of testing/synctest.
type Mutex struct {
	init sync.Once
	slot *semaphore.Weighted
}

// Lock blocks until it holds the mutex, or returns the error of ctx.
func (m *Mutex) Lock(ctx context.Context) error {
	m.init.Do(func() { m.slot = semaphore.NewWeighted(1) })
	return m.slot.Acquire(ctx, 1)
}

// Unlock releases the mutex, which must be held.
func (m *Mutex) Unlock() { m.slot.Release(1) }
