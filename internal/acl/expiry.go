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

// Ended returns a channel that is closed when the token must be resolved again, or nil if az is not Revocable.
func Ended(az Authorizer) <-chan struct{} {
	if w, ok := az.(Revocable); ok {
		return w.Ended()
	}
	return nil
}

// Fresh reports whether az still reflects its token's permissions. It is true if az is nil or not Revocable.
func Fresh(az Authorizer) bool {
	w, ok := az.(Revocable)
	return !ok || w.Fresh()
}

// Current returns ErrOutdated unless az is Fresh. Call it after waiting for newer state and before reading that state.
func Current(az Authorizer) error {
	if !Fresh(az) {
		return ErrOutdated
	}
	return nil
}

// Left returns the time until the token expires, or 0 if it never does.
func Left(az Authorizer) time.Duration {
	if l, ok := az.(Expiring); ok {
		return l.Left()
	}
	return 0
}

// A Lease limits how long a blocking query may use an Authorizer before resolving its token again.
type Lease struct {
	end  time.Time
	once sync.Once // starts the timer that closes done
	done chan struct{}
}

// minLease stops blocking queries from resolving tokens in a tight loop when the TTL is short.
const minLease = time.Second

// NewLease returns a lease that ends after ttl, but no sooner than one second.
func NewLease(ttl time.Duration) *Lease {
	return &Lease{end: time.Now().Add(max(ttl, minLease)), done: make(chan struct{})}
}

// Fresh reports whether the lease is still valid.
func (s *Lease) Fresh() bool { return time.Now().Before(s.end) }

// Ended returns a channel that is closed when the lease ends.
func (s *Lease) Ended() <-chan struct{} {
	s.once.Do(func() { time.AfterFunc(time.Until(s.end), func() { close(s.done) }) })
	return s.done
}

func (*Lease) leased() {}

// Leased reports whether az has a Lease, and so stops being Fresh even if its token does not change.
func Leased(az Authorizer) bool {
	_, ok := az.(interface{ leased() })
	return ok
}

// Equivalent reports whether two authorizers have the same token and permissions.
func Equivalent(a, b Authorizer) bool { return a.ID() == b.ID() && a.Accessor() == b.Accessor() }
