// Package leafcert caches service leaf certificates on the agent that generates their private keys. Servers sign them.
//
// There is no background renewal: a request or blocking query renews a certificate when it is due. Renewal therefore
// uses a current caller's permissions, and unused certificates are not renewed.
package leafcert

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"lictor/internal/mesh/ca"
	"lictor/internal/rpc"
	"lictor/internal/view"
)

const (
	maxKept     = 4096             // how many certificates are kept; those that were asked for last
	usualSpread = 30 * time.Second // over what time certificates are renewed after a change of the root
	shortWait   = time.Second      // between looks at a certificate that could not be renewed
	renewWithin = 5 * time.Second  // how long the renewal of one that is still good may hold up who asks
	againMin    = 10 * time.Second // until a renewal that has failed is tried again; up to twice as long
	signWithin  = 30 * time.Second // how long who asks may wait for the first one
	limitedFor  = 10 * time.Second // how long servers are asked again that sign too much
)

// Config configures a Keeper. All is required but Spread.
type Config struct {
	Caller rpc.Caller
	Views  *view.Views
	Log    *slog.Logger
	Spread time.Duration // over what time certificates are renewed after a change of the root; 0 means 30 seconds
}

// A Keeper keeps certificates, with their keys, in memory alone. It may be used from any goroutine.
type Keeper struct {
	Config
	mu   sync.Mutex // guards what follows
	kept map[name]*kept
}

type name struct{ datacenter, service string }

// New makes a Keeper that has none yet.
func New(c Config) *Keeper {
	c.Spread = cmp.Or(c.Spread, usualSpread)
	return &Keeper{Config: c, kept: map[name]*kept{}}
}

// Leaf gives the certificate of a service to who may register the service. It is shared and must not be changed. Where opts
// have an index, that of the certificate which the caller has, it blocks until there is another one, for as long as opts say.
func (k *Keeper) Leaf(ctx context.Context, opts *view.Options, service string) (*ca.Leaf, error) {
	ask := &view.Options{Header: opts.Header, Cached: true}
	end := time.Now().Add(min(cmp.Or(max(opts.Wait, 0), k.Views.DefaultWait), k.Views.MaxWait))
	for {
		terms, err := view.Read(ctx, k.Views, ca.TermsQuery, ask, ca.ForService{Service: service})
		if err != nil {
			return nil, err
		}
		l, left, err := k.find(opts.Header, service).current(ctx, k, opts.Header, service, terms.Value())
		if err != nil {
			return nil, err
		}
		rest := time.Until(end)
		if opts.MinIndex == 0 || l.ModifyIndex != opts.MinIndex || rest <= 0 {
			return l, nil
		}
		ask = &view.Options{Header: opts.Header, MinIndex: terms.Index(), Wait: min(rest, max(left, shortWait))}
	}
}

// Cached returns the cached certificate of a service, which may have expired, or nil. It checks no permission.
func (k *Keeper) Cached(datacenter, service string) *ca.Leaf {
	k.mu.Lock()
	defer k.mu.Unlock()
	if one := k.kept[k.nameOf(datacenter, service)]; one != nil {
		return one.latest.Load()
	}
	return nil
}

func (k *Keeper) nameOf(datacenter, service string) name {
	if datacenter == k.Views.Datacenter {
		datacenter = ""
	}
	return name{datacenter, service}
}

// find finds what is kept of a service, and makes room for it if it is new.
func (k *Keeper) find(h rpc.Header, service string) *kept {
	key := k.nameOf(h.Datacenter, service)
	k.mu.Lock()
	defer k.mu.Unlock()
	one := k.kept[key]
	if one == nil {
		if len(k.kept) >= maxKept {
			k.forget()
		}
		one = &kept{turn: make(chan struct{}, 1)}
		k.kept[key] = one
	}
	one.asked = time.Now()
	return one
}

// forget drops the one that was not asked for the longest. Who waits for it gets a new one then. The caller holds k.mu.
func (k *Keeper) forget() {
	var oldest name
	var since time.Time
	for key, one := range k.kept {
		if since.IsZero() || one.asked.Before(since) {
			oldest, since = key, one.asked
		}
	}
	delete(k.kept, oldest)
}

// kept is one certificate with what is to become of it.
type kept struct {
	latest atomic.Pointer[ca.Leaf] // leaf, for readers that do not hold turn

	asked time.Time     // guarded by Keeper.mu
	turn  chan struct{} // holds one element while somebody looks at what follows, or renews it
	leaf  *ca.Leaf      // nil if there is none yet
	made  time.Time
	life  time.Duration // from then on
	renew time.Duration // after made
	root  string        // the newest root that is known
	again time.Time     // not to be renewed before; the zero time is no bound

	failed error     // of the last attempt to get the first one, for all who waited for that
	at     time.Time // when that was
}

// current gives the certificate and how long it is not due. If it is, it is renewed first; if that fails, one that is still good
// is given all the same.
func (e *kept) current(ctx context.Context, k *Keeper, h rpc.Header, service string, terms *ca.Terms) (*ca.Leaf, time.Duration, error) {
	came := time.Now()
	select {
	case e.turn <- struct{}{}:
		defer func() { <-e.turn }()
	case <-ctx.Done():
		return nil, 0, ctx.Err()
	}
	good := e.leaf != nil && age(e.made) < e.life && (e.leaf.ServiceURI == terms.URI || slices.Contains(terms.Retired, e.leaf.Root))
	if good {
		e.notice(terms.Root, k.Spread)
		if e.leaf.ServiceURI != terms.URI { // other datacenters do not accept the former trust domain
			e.renew = 0
		}
		if left := e.left(); left > 0 {
			return e.leaf, left, nil
		}
	} else if e.failed != nil && e.at.After(came) {
		return nil, 0, e.failed
	}
	patience := signWithin
	if good {
		patience = renewWithin
	}
	bounded, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	next, err := k.sign(bounded, h, service, terms)
	switch {
	case err == nil:
		e.take(next)
	case ctx.Err() != nil: // nobody wants it any more
		return nil, 0, err
	case good:
		k.Log.Warn("failed to renew leaf certificate; the cached certificate is still valid", "service", service, "until", e.leaf.ValidBefore, "error", err)
		e.again = time.Now().Add(againMin + rand.N(againMin))
	default:
		e.failed, e.at = nil, time.Now()
		if rpc.CodeOf(err) != rpc.PermissionDenied {
			e.failed = err
		}
		return nil, 0, err
	}
	return e.leaf, e.left(), nil
}

// notice lets a certificate be renewed soon that was not signed under the newest root, though not all at once.
func (e *kept) notice(root string, spread time.Duration) {
	if e.root == root {
		return
	}
	e.root = root
	if e.leaf.Root != root {
		e.renew = min(e.renew, age(e.made)+rand.N(spread))
	}
}

// left is how long the certificate is not to be renewed.
func (e *kept) left() time.Duration { return max(e.renew-age(e.made), time.Until(e.again)) }

func (e *kept) take(l *ca.Leaf) {
	e.leaf, e.root, e.made, e.again, e.failed = l, l.Root, time.Now(), time.Time{}, nil
	e.latest.Store(l)
	e.life = l.ValidBefore.Sub(l.ValidAfter)
	e.renew = ca.RenewAfter(e.life)
}

// age is how long ago something was. Of the two clocks that tell, one stands still while the machine sleeps, and the other
// may be set: the longer time counts.
func age(since time.Time) time.Duration {
	now := time.Now()
	return max(now.Sub(since), now.Round(0).Sub(since.Round(0)))
}

// sign makes a key, and has the servers sign its certificate. It asks again for a while if they sign too much.
func (k *Keeper) sign(ctx context.Context, h rpc.Header, service string, terms *ca.Terms) (*ca.Leaf, error) {
	csr, key, err := ca.NewLeafRequest(terms.URI)
	if err != nil {
		return nil, err
	}
	begun := time.Now()
	for pause := shortWait / 10; ; pause = min(2*pause, shortWait) {
		l, err := ca.SignLeafMethod.Call(ctx, k.Caller, h, &ca.LeafRequest{Service: service, CSR: csr})
		if rpc.CodeOf(err) == rpc.Limited && time.Since(begun) < limitedFor {
			select {
			case <-time.After(pause/2 + rand.N(pause)):
				continue
			case <-ctx.Done():
			}
		}
		if err != nil {
			return nil, err
		}
		if _, err := tls.X509KeyPair([]byte(l.CertPEM), []byte(key)); err != nil {
			return nil, fmt.Errorf("parse signed leaf certificate: %w", err)
		}
		l.PrivateKeyPEM = key
		return l, nil
	}
}
