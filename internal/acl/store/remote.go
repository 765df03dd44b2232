package store

import (
	"context"
	"sync"
	"time"

	"lictor/internal/acl"
	"lictor/internal/rpc"
)

// A RemoteResolver finds what tokens may do where they are not known: on an agent without the state, which asks the servers, and on
// servers that do not copy the tokens of the primary datacenter, which ask that. It keeps what they say.
type RemoteResolver struct {
	Fetch    func(ctx context.Context, secret string) (*Resolution, error)
	Defaults acl.Defaults
	TTL      time.Duration // for how long an answer is good
	Down     string
	Context  context.Context // ends questions that nobody waits for

	mu     sync.Mutex // guards what follows
	kept   map[string]*heard
	failed map[string]*failure // of the last question about a token, if nobody could answer it
	asking map[string]*question
}

// A failure is what holds for a token since a question about it could not be answered. It holds for TTL: the servers are asked
// meanwhile, but nobody waits for that.
type failure struct {
	reply acl.Authorizer
	at    time.Time
}

// still is what holds by a failure, if it still does. Whoever waits for an answer by it looks at it again soon.
func (f *failure) still(ttl time.Duration) acl.Authorizer {
	if f == nil || time.Since(f.at) >= ttl {
		return nil
	}
	switch was := f.reply.(type) {
	case *acl.DownAuthorizer:
		return acl.NewDownAuthorizer(was.Authorizer, was.Cause)
	case *heard:
		if was.good() {
			return was.again()
		}
	}
	return nil
}

// heard is what was said of a token.
type heard struct {
	acl.TokenAuthorizer
	*acl.Lease
	said *Resolution
	at   time.Time // when that was true, by this agent's clock, which need not be right
}

var (
	_ acl.Revocable = (*heard)(nil)
	_ acl.Expiring  = (*heard)(nil)
	_ acl.Described = (*heard)(nil)
)

// again is the same for another moment, although it was heard too long ago.
func (h *heard) again() *heard { return &heard{h.TokenAuthorizer, acl.NewLease(0), h.said, h.at} }

func (h *heard) good() bool {
	return h != nil && (h.said.Left == 0 || time.Since(h.at) < h.said.Left)
}

// left is the time until the token's end.
func (h *heard) Left() time.Duration {
	if h.said.Left == 0 {
		return 0
	}
	return max(1, h.said.Left-time.Since(h.at))
}

// A question is under way for all who ask the same.
type question struct {
	done  chan struct{}
	reply acl.Authorizer
	err   error
}

// Resolve finds what the token with this secret may do; "" is the anonymous token. It fails with the error that the
// servers have answered.
func (r *RemoteResolver) Resolve(ctx context.Context, secret string) (acl.Authorizer, error) {
	if known, ok := r.Cached(secret); ok {
		return known, nil
	}
	r.mu.Lock()
	h, holds := r.kept[secret], r.failed[secret].still(r.TTL)
	q := r.asking[secret]
	if q == nil {
		q = &question{done: make(chan struct{})}
		if r.asking == nil {
			r.asking = map[string]*question{}
		}
		r.asking[secret] = q
		go r.ask(secret, h, q)
	}
	r.mu.Unlock()
	switch {
	case holds != nil:
		return holds, nil
	case r.Down == acl.DownAsync && h.good():
		return h.again(), nil
	}
	select {
	case <-q.done:
		return q.reply, q.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// askTimeout bounds a question.
const askTimeout = 10 * time.Second

// ask asks the servers. It ends when they have answered, or cannot be reached.
func (r *RemoteResolver) ask(secret string, old *heard, q *question) {
	ctx, cancel := context.WithTimeout(r.Context, askTimeout)
	defer cancel()
	said, err := r.Fetch(ctx, secret)
	var fresh *heard
	if err == nil {
		fresh = r.take(said)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.asking, secret)
	delete(r.failed, secret)
	defer close(q.done)
	switch code := rpc.CodeOf(err); {
	case err == nil:
		if r.kept == nil || len(r.kept) >= maxResolved {
			r.kept = map[string]*heard{}
		}
		r.kept[secret] = fresh
		q.reply = fresh
	case code == rpc.PermissionDenied || code == acl.CodeDisabled:
		delete(r.kept, secret)
		q.err = err
	case r.Down == acl.DownAllow:
		q.reply = r.fail(secret, acl.NewDownAuthorizer(acl.AllowAll(), err))
	case r.Down == acl.DownDeny:
		q.reply = r.fail(secret, acl.NewDownAuthorizer(acl.DenyAll(), err))
	case old.good():
		q.reply = r.fail(secret, old.again())
	default:
		q.err = err // which says more than a denial
	}
}

// fail notes what holds for a token while nobody can be asked. The caller holds mu.
func (r *RemoteResolver) fail(secret string, reply acl.Authorizer) acl.Authorizer {
	if r.failed == nil || len(r.failed) >= maxResolved {
		r.failed = map[string]*failure{}
	}
	r.failed[secret] = &failure{reply, time.Now()}
	return reply
}

func (r *RemoteResolver) take(said *Resolution) *heard {
	ruling := acl.NewPolicySet(sources(said.Policies), r.Defaults)
	at := time.Now().Add(-said.Age)
	ttl := r.TTL - said.Age
	if said.Left != 0 {
		ttl = min(ttl, said.Left-said.Age)
	}
	info := acl.TokenInfo{Description: said.Description, CreateTime: said.CreateTime}
	return &heard{acl.TokenAuthorizer{PolicySet: ruling, AccessorID: said.AccessorID, Info: info}, acl.NewLease(ttl), said, at}
}

// Cached is what was last heard of a token, if that still holds: nobody has to be asked.
func (r *RemoteResolver) Cached(secret string) (acl.Authorizer, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	h := r.kept[secret]
	return h, h.good() && time.Since(h.at) < r.TTL
}
