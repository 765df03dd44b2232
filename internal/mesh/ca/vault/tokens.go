package vault

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"
)

// Limits on how often Vault is asked about the token, whatever the number of callers.
const (
	minLoginInterval = time.Second
	maxLoginInterval = 30 * time.Second // reached by doubling while Vault refuses the credentials
	renewalRetry     = 5 * time.Second
)

// A tokenSource keeps a client's token valid. Its goroutine makes all logins and renewals, one at a time, until the client is closed.
// A caller that gives up therefore cannot cancel a login and waste a single-use secret ID.
type tokenSource struct {
	client     *Client
	current    atomic.Pointer[token]
	requests   chan tokenRequest
	longestTTL atomic.Int64 // of the tokens with the current secret
	retry      atomic.Bool  // set by Client.RetryLogin

	// Only the goroutine uses these.
	err       error         // of the last attempt
	notBefore time.Time     // of the next attempt
	backoff   time.Duration // 0 unless the last attempt was refused
}

type tokenRequest struct {
	denied *token
	result chan error
}

var errClosed = fmt.Errorf("%w: the client is closed", ErrUnavailable)

// get returns a token. If Vault has denied a request, get replaces the token that was used, unless that token is still valid.
func (s *tokenSource) get(ctx context.Context, denied *token) (*token, error) {
	if s.usable(denied) {
		return s.current.Load(), nil
	}
	r := tokenRequest{denied: denied, result: make(chan error, 1)}
	for requests := s.requests; ; requests = nil {
		select {
		case requests <- r:
		case err := <-r.result:
			return s.current.Load(), err
		case <-s.client.closed.Done():
			return nil, errClosed
		case <-ctx.Done():
			return nil, fmt.Errorf("%w: wait for login: %w", ErrUnavailable, ctx.Err())
		}
	}
}

func (s *tokenSource) usable(denied *token) bool {
	t := s.current.Load()
	return t != nil && t != denied && !t.expired()
}

func (s *tokenSource) run(ctx context.Context) {
	var renewal <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case r := <-s.requests:
			forced := s.retry.Swap(false)
			if s.usable(r.denied) {
				r.result <- nil
				continue
			}
			if !forced && time.Now().Before(s.notBefore) {
				r.result <- s.err
				continue
			}
			s.client.lockout.forced = forced
			s.record(s.replace(ctx))
			s.client.lockout.forced = false
			r.result <- s.err
		case <-renewal:
			s.record(s.extend(ctx))
		}
		renewal = s.nextRenewal()
	}
}

// replace logs in, unless the current token is valid. In that case its policy denied the request, and a new token would not help.
func (s *tokenSource) replace(ctx context.Context) (*token, error) {
	old := s.current.Load()
	if old != nil && !old.expired() {
		_, err := s.client.lookup(ctx, old.secret)
		if !errors.Is(err, ErrRefused) || s.client.config.AuthMethod == nil {
			return old, err
		}
	}
	return s.client.login(ctx)
}

// extend renews the token. It logs in instead if that fails or if the token nears its maximum TTL.
func (s *tokenSource) extend(ctx context.Context) (*token, error) {
	old := s.current.Load()
	if old == nil || !old.renewable || old.expired() {
		return s.client.login(ctx)
	}
	renewed, err := s.client.renew(ctx, old)
	if s.client.config.AuthMethod == nil || (err == nil && renewed.ttl >= old.ttl*3/4) {
		return renewed, err
	}
	return s.client.login(ctx)
}

// record stores the result of an attempt. A failure keeps the old token, which may still be valid.
func (s *tokenSource) record(t *token, err error) {
	if err == nil {
		longest := int64(t.ttl)
		if old := s.current.Swap(t); old != nil && old.secret == t.secret {
			longest = max(longest, s.longestTTL.Load())
		}
		s.longestTTL.Store(longest)
	}
	if hint := s.client.options.LoginHint; hint != nil && errors.Is(err, ErrRefused) {
		if text := hint(); text != "" {
			err = fmt.Errorf("%w; %s", err, text)
		}
	}
	changed := err != nil && (s.err == nil || errors.Is(err, ErrRefused) != errors.Is(s.err, ErrRefused))
	if changed && s.client.closed.Err() == nil {
		s.client.options.Logger.Warn("failed to get or renew the Vault token", "error", err)
	}
	if errors.Is(err, ErrRefused) {
		s.backoff = min(max(2*s.backoff, minLoginInterval), maxLoginInterval)
	} else {
		s.backoff = 0
	}
	s.err, s.notBefore = err, time.Now().Add(max(s.backoff, minLoginInterval))
}

// nextRenewal fires when half of the token's TTL is left, or when a failed attempt should be repeated.
func (s *tokenSource) nextRenewal() <-chan time.Time {
	if s.err != nil {
		return time.After(max(s.backoff, renewalRetry))
	}
	t := s.current.Load()
	if t.expires.IsZero() {
		return nil
	}
	return time.After(time.Until(t.expires) - t.ttl/2)
}
