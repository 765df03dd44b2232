package proxy

import (
	"sync"

	"lictor/internal/proxy/httprule"
)

// An access is an inbound TCP connection or HTTP request that is in progress.
type access struct {
	source, destination string
	request             *httprule.Request // nil for TCP
	revoke              func(error)
}

// An accessList applies the current policy to new accesses and to those in progress.
type accessList struct {
	mu     sync.RWMutex // held from authorizing an access until it is listed, so that none misses a policy change
	policy policy
	open   sync.Map // the keys are *access
}

func (l *accessList) admit(a *access) error {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if err := l.policy.authorize(a.source, a.destination, a.request); err != nil {
		return err
	}
	l.open.Store(a, nil)
	return nil
}

func (l *accessList) remove(a *access) { l.open.Delete(a) }

// setPolicy ends the accesses that the new policy denies.
func (l *accessList) setPolicy(p policy) {
	l.mu.Lock()
	l.policy = p
	l.mu.Unlock()
	for key := range l.open.Range {
		a := key.(*access)
		if err := p.authorize(a.source, a.destination, a.request); err != nil {
			a.revoke(err)
		}
	}
}
