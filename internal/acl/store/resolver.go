package store

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"lictor/internal/acl"
	"lictor/internal/state"
)

// A Resolver resolves tokens from a server's state store. It caches each result until the token, or a policy or
// role that it links to, changes.
type Resolver struct {
	DB         func() *state.DB
	Datacenter string
	Defaults   acl.Defaults
	// InheritsDeny, if set, reports whether default deny replaces the default policy of Defaults for now.
	InheritsDeny func() bool
	// Secondary is set outside the primary datacenter. LocalOnly ignores global tokens: without token replication, any stored
	// ones are stale.
	Secondary, LocalOnly bool
	// Context stops the resolver's goroutines.
	Context context.Context
	// Hit and Miss are optional cache metrics hooks.
	Hit, Miss func()

	cache     sync.Map     // secret -> *watchedToken
	cacheSize atomic.Int64 // tokens added since the cache was last full
	sets      policySets
}

// sweepEvery is the number of tokens that a Resolver adds between two scans for outdated ones.
const sweepEvery = 256

// maxCacheEntries limits each resolver cache. A Resolver also retains valid tokens that a blocking query or stream has used.
const maxCacheEntries = 8192

// A watchedToken is an Authorizer that watches the state it was resolved from.
type watchedToken struct {
	acl.TokenAuthorizer
	watch   *state.WatchSet
	expires time.Time // zero: never

	resolver *Resolver
	defaults acl.Defaults // those that it was compiled with

	watched atomic.Bool // Ended was called
	once    sync.Once   // starts the goroutine that closes done
	done    chan struct{}
	ctx     context.Context
	cancel  context.CancelFunc
}

var (
	_ acl.Revocable = (*watchedToken)(nil)
	_ acl.Expiring  = (*watchedToken)(nil)
	_ acl.Described = (*watchedToken)(nil)
)

// Fresh implements acl.Revocable.
func (r *watchedToken) Fresh() bool {
	return !r.watch.Fired() && r.ctx.Err() == nil && r.defaults == r.resolver.defaults()
}

// Ended implements acl.Revocable. The first call starts a goroutine, which exits when the token changes, expires or is
// evicted.
func (r *watchedToken) Ended() <-chan struct{} {
	r.once.Do(func() {
		r.watched.Store(true)
		go func() {
			defer close(r.done)
			ctx := r.ctx
			if !r.expires.IsZero() {
				var cancel context.CancelFunc
				ctx, cancel = context.WithDeadline(ctx, r.expires)
				defer cancel()
			}
			_ = r.watch.Wait(ctx)
		}()
	})
	return r.done
}

// Left implements acl.Expiring.
func (r *watchedToken) Left() time.Duration {
	if r.expires.IsZero() {
		return 0
	}
	return max(1, time.Until(r.expires))
}

// Resolve returns the Authorizer for a secret; "" is the anonymous token. It fails with acl.ErrNotFound or
// acl.ErrNotBootstrapped.
func (r *Resolver) Resolve(secret string) (acl.Authorizer, error) {
	if found, ok := r.cache.Load(secret); ok {
		if cached := found.(*watchedToken); cached.Fresh() {
			if r.Hit != nil {
				r.Hit()
			}
			return cached, nil
		}
	}
	if r.Miss != nil {
		r.Miss()
	}
	return r.find(secret)
}

func (r *Resolver) find(secret string) (acl.Authorizer, error) {
	tx := r.DB().Read()
	t, err := r.token(tx, secret)
	if err != nil {
		return nil, err
	}
	defaults := r.defaults()
	fresh := &watchedToken{TokenAuthorizer: r.authorizerOf(tx, t, defaults), watch: tx.Watch(), resolver: r, defaults: defaults, done: make(chan struct{})}
	fresh.ctx, fresh.cancel = context.WithCancel(r.Context)
	if t != nil {
		fresh.expires = t.ExpirationTime.Time()
	}
	r.cacheToken(secret, fresh)
	return fresh, nil
}

// Within is like Resolve but reads from tx and does not cache the token. It serves queries that depend on a token other
// than the caller's: tx watches the token, so a change reruns the query. The query's index must include the returned one, which rises
// with the token's permissions, or no waiter gets the new result.
func (r *Resolver) Within(tx *state.Tx, secret string) (az acl.Authorizer, index uint64, err error) {
	t, err := r.token(tx, secret)
	if err != nil {
		return nil, 0, err
	}
	if t != nil {
		index = t.linkedIndex(tx)
	}
	a := r.authorizerOf(tx, t, r.defaults())
	r.sets.pin(a.PolicySet)
	return &a, index, nil
}

func (r *Resolver) defaults() acl.Defaults { return withInherited(r.Defaults, r.InheritsDeny) }

// withInherited returns d, with default deny while inheritsDeny reports true. That function may be nil.
func withInherited(d acl.Defaults, inheritsDeny func() bool) acl.Defaults {
	if d.AllowAll && inheritsDeny != nil && inheritsDeny() {
		d.AllowAll = false
	}
	return d
}

// authorizerOf returns the permissions of a token, or the defaults if t is nil. tx watches its policies and roles.
func (r *Resolver) authorizerOf(tx *state.Tx, t *Token, defaults acl.Defaults) acl.TokenAuthorizer {
	var a acl.TokenAuthorizer
	var policies []*Policy
	if t != nil {
		policies = effectivePolicies(watchLinks(tx, &t.Grants), &t.Grants, r.Datacenter)
		a.Info = acl.TokenInfo{Description: t.Description, CreateTime: t.CreateTime}
		if t.AccessorID != AnonymousID {
			a.AccessorID = t.AccessorID
		}
	}
	a.PolicySet = r.sets.compile(policies, defaults)
	return a
}

// expiredIn is Expired for a query. The result of tx is outdated once the token expires, even if no leader deletes it.
func (t *Token) expiredIn(tx *state.Tx) bool {
	if t.ExpirationTime == 0 {
		return false
	}
	if t.Expired(time.Now()) {
		return true
	}
	tx.ValidUntil(t.ExpirationTime.Time())
	return false
}

// token returns the unexpired token for a secret. It returns nil, nil if the anonymous token does not exist yet.
func (r *Resolver) token(tx *state.Tx, secret string) (*Token, error) {
	switch {
	case secret == redactedSecret: // the placeholder is public
		return nil, acl.ErrNotFound
	case secret == "" && r.LocalOnly:
		return nil, acl.ErrNotFound
	case secret == "":
		return Tokens.Get(tx, AnonymousID), nil
	}
	t := Tokens.First(tx, "secret", state.Key(secret))
	switch {
	case t != nil && !t.expiredIn(tx) && (t.Local || !r.LocalOnly):
		return t, nil
	case t == nil && !r.Secondary && BootstrapIndex(tx) == 0:
		return nil, acl.ErrNotBootstrapped
	}
	return nil, acl.ErrNotFound
}

// cacheToken stores a resolved token, and periodically evicts those that are not Fresh. A full cache also evicts valid ones, unless
// they are watched: their streams would resolve them again at once. The token table limits their number.
func (r *Resolver) cacheToken(secret string, fresh *watchedToken) {
	if old, loaded := r.cache.Swap(secret, fresh); loaded {
		old.(*watchedToken).cancel()
		return
	}
	added := r.cacheSize.Add(1)
	full := added > maxCacheEntries
	if !full && added%sweepEvery != 0 {
		return
	}
	r.cache.Range(func(k, v any) bool {
		t := v.(*watchedToken)
		if retain := t == fresh || ((!full || t.watched.Load()) && t.Fresh()); !retain && r.cache.CompareAndDelete(k, v) {
			t.cancel()
		}
		return true
	})
	r.sets.unpinAll()
	if full {
		r.cacheSize.Store(0)
	}
}

// maxWatchedLinks limits the policies and roles that one token watches individually, because each request checks every watch.
const maxWatchedLinks = 256

// watchLinks returns the Tx through which to read the policies and roles that g links to, directly or through a role. That is tx,
// unless they are too many: then tx watches all policies and roles at once.
func watchLinks(tx *state.Tx, g *Grants) *state.Tx {
	unwatched, links := tx.Unwatched(), len(g.Policies)+len(g.Roles)
	for _, l := range g.Roles {
		if role := Roles.Get(unwatched, l.ID); role != nil {
			links += len(role.Policies)
		}
	}
	if links <= maxWatchedLinks {
		return tx
	}
	tx.Changed(rulesIndex)
	return unwatched
}

// effectivePolicies expands grants into the policies that apply in a datacenter.
func effectivePolicies(tx *state.Tx, g *Grants, datacenter string) []*Policy {
	return g.expand(datacenter, func(id string) *Policy { return Policies.Get(tx, id) }, func(id string) *Role { return Roles.Get(tx, id) })
}

// expand implements effectivePolicies. The lookups return nil for a deleted row.
func (g *Grants) expand(datacenter string, findPolicy func(id string) *Policy, findRole func(id string) *Role) []*Policy {
	var all []*Policy
	add := func(p *Policy) {
		if p != nil && appliesIn(p.Datacenters, datacenter) {
			all = append(all, p)
		}
	}
	collect := func(g *Grants) {
		for _, l := range g.Policies {
			add(findPolicy(l.ID))
		}
		for _, s := range g.ServiceIdentities {
			add(servicePolicy(s))
		}
		for _, n := range g.NodeIdentities {
			add(nodePolicy(n))
		}
		for _, p := range g.TemplatedPolicies {
			if t := FindTemplate(p.TemplateName, p.TemplateID); t != nil {
				add(t.policy(p.TemplateVariables, p.Datacenters))
			}
		}
	}
	collect(g)
	for _, l := range g.Roles {
		if role := findRole(l.ID); role != nil {
			collect(&role.Grants)
		}
	}
	return all
}

// appliesIn reports whether datacenters includes datacenter. An empty list means all datacenters.
func appliesIn(datacenters []string, datacenter string) bool {
	for _, dc := range datacenters {
		if dc == datacenter {
			return true
		}
	}
	return len(datacenters) == 0
}

func sources(policies []*Policy) []acl.PolicySource {
	all := make([]acl.PolicySource, len(policies))
	for i, p := range policies {
		all[i] = acl.PolicySource{Name: p.Name, Rules: p.Rules}
	}
	return all
}
