package acl

import (
	"sync"
	"time"
)

// Revocable is an Authorizer whose decisions can become outdated. Fresh and Ended detect it by type assertion and treat any
// other Authorizer as valid forever, so every implementation needs a compile-time assertion.
type Revocable interface {
	Authorizer
	Fresh() bool
	Ended() <-chan struct{}
}

// Expiring is an Authorizer whose token may have an expiration time. See Left.
type Expiring interface {
	Authorizer
	Left() time.Duration
}

var (
	_ Revocable = (*DownAuthorizer)(nil)
	_ Revocable = (*recovery)(nil)
	_ Described = (*recovery)(nil)
	_ Described = (*TokenAuthorizer)(nil)
)

// Ended is closed when the answers of an Authorizer are out of date, so that the token has to be resolved again; nil
// never is.
func Ended(az Authorizer) <-chan struct{} {
	if w, ok := az.(Revocable); ok {
		return w.Ended()
	}
	return nil
}

// Fresh tells whether the answers of an Authorizer are still those that its token gives. It is true of one that cannot tell,
// and of nil.
func Fresh(az Authorizer) bool {
	w, ok := az.(Revocable)
	return !ok || w.Fresh()
}

// Current returns ErrOutdated if an Authorizer is not Fresh. It is for calls that have waited for a newer state before they read it.
func Current(az Authorizer) error {
	if !Fresh(az) {
		return ErrOutdated
	}
	return nil
}

// Left is how long the token of an Authorizer still has; 0 if it has no end.
func Left(az Authorizer) time.Duration {
	if l, ok := az.(Expiring); ok {
		return l.Left()
	}
	return 0
}

// A Lease is how long an answer holds for who waits: then the token has to be looked at again.
type Lease struct {
	end  time.Time
	once sync.Once // guards the start of the timer that closes over
	over chan struct{}
}

// shortestSpell keeps those who wait from asking again all the time where answers are good for a moment only.
const shortestSpell = time.Second

func NewLease(ttl time.Duration) *Lease {
	return &Lease{end: time.Now().Add(max(ttl, shortestSpell)), over: make(chan struct{})}
}

func (s *Lease) Fresh() bool { return time.Now().Before(s.end) }

func (s *Lease) Ended() <-chan struct{} {
	s.once.Do(func() { time.AfterFunc(time.Until(s.end), func() { close(s.over) }) })
	return s.over
}
