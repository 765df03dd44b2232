// Package tokenresolver turns ACL tokens into authorizers on servers and client agents. It chooses where a token is looked up: in the
// server's state, on the servers or in the primary datacenter. It also decides whether an agent that omits ACL settings enforces them.
package tokenresolver

import (
	"context"
	"crypto/subtle"
	"errors"
	"log/slog"
	"slices"
	"time"

	"lictor/agent/config"
	"lictor/agent/server"
	"lictor/agent/token"
	"lictor/catalog"
	"lictor/gossip"
	"lictor/internal/acl"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/foundation/telemetry"
	"lictor/internal/rpc"
	"lictor/internal/schema"
	"lictor/internal/state"
	"lictor/internal/top"
	"lictor/internal/view"
	"lictor/raftstore"
)

// Config holds the dependencies of a Resolver. All fields but Override are required.
type Config struct {
	Context  context.Context       // canceled when the agent stops
	Settings *config.Config        // as loaded at startup
	Current  func() *config.Config // with reloads applied
	NodeID   string
	Tokens   *token.Store
	Log      *slog.Logger
	Metrics  *telemetry.Registry
	Override server.ResolveFunc // replaces the resolution of tokens, in tests
}

// A Backend is the agent's access to the servers' state. A client agent sets only Caller and Views.
type Backend struct {
	Caller      rpc.Caller
	Views       func() *view.Views // a server creates its views after it has called Open
	Node        *raftstore.Node
	Datacenters func() []string                                           // lists the datacenters that the server knows
	WANServers  func() []gossip.Member                                    // returns a copy of the servers in the WAN pool
	SyncACLs    func(ctx context.Context, token string, write bool) error // see server.Server.SyncACLs
}

// A Resolver resolves ACL tokens to authorizers, in both modes. After Open, it is safe for concurrent use.
type Resolver struct {
	Config
	backend    Backend
	resolve    server.ResolveFunc
	diagnose   server.ResolveFunc       // see server.Resolvers
	primary    *aclstore.RemoteResolver // set on the servers of a secondary datacenter
	servers    *aclstore.RemoteResolver // set on client agents
	guards     bool                     // this is a client agent with config.ACL.Inherits
	announced  *AnnouncedPolicy
	inheriting *inheritingServer // set on a server with config.ACL.Inherits
	outage     tokenOutage
}

// New returns a Resolver that resolves no token before Open. The two steps let a server or client be built with its methods.
func New(c Config) *Resolver {
	return &Resolver{Config: c, resolve: c.Override, announced: newAnnouncedPolicy(c.NodeID)}
}

// Open sets up token resolution, and returns the functions that a server uses. Call it once.
func (r *Resolver) Open(b Backend) server.Resolvers {
	r.backend = b
	node := b.Node
	if r.Settings.ACL.Inherits && node != nil {
		r.inheriting = &inheritingServer{announced: r.announced, node: node, datacenter: r.Settings.Node.Datacenter,
			primary: r.Settings.Primary(), wanServers: b.WANServers}
	}
	if node == nil {
		r.servers, r.guards = r.serversResolver(), r.Settings.ACL.Inherits
	}
	switch {
	case r.resolve != nil:
	case !r.Settings.ACL.Enabled && r.inheriting != nil: // a cluster without ACLs reports none of their metrics
		r.primary = r.primaryResolver(func() { r.Metrics.Counter("acl.token.cache_miss").Inc() })
		r.resolve = r.inheriting.resolver(func() *serverResolver { return newServerResolver(r, node) })
	case !r.Settings.ACL.Enabled:
		r.resolve = allowAll
	case node == nil:
		r.resolve = r.clientResolver()
	default:
		r.primary = r.primaryResolver(r.Metrics.Counter("acl.token.cache_miss").Inc)
		s := newServerResolver(r, node)
		s.preview.Store(node.NewPreview(aclstore.CopyTables, schema.WritesACLs))
		r.resolve, r.diagnose = s.Resolve, s.Diagnose
		return server.Resolvers{Resolve: s.Resolve, Diagnose: s.Diagnose, Renewal: s.ResolveForRenewal}
	}
	if r.diagnose == nil {
		r.diagnose = r.resolve
	}
	return server.Resolvers{Resolve: r.resolve, Diagnose: r.diagnose, Renewal: r.resolve}
}

// Resolve returns the authorizer of a token. It may wait for the servers.
func (r *Resolver) Resolve(ctx context.Context, token string) (acl.Authorizer, error) {
	return r.resolve(ctx, token)
}

// Announced returns the default policy of the other servers. The caller feeds it with the events of the LAN pool.
func (r *Resolver) Announced() *AnnouncedPolicy { return r.announced }

// Enabled reports whether this agent resolves tokens. On a server that omits acl.enabled, that changes with the other servers.
func (r *Resolver) Enabled() bool { return r.Settings.ACL.Enabled || r.InheritsDeny() }

// InheritsDeny reports whether this is a server that denies by default only because another server does.
func (r *Resolver) InheritsDeny() bool { return r.inheriting != nil && r.inheriting.denies() }

// clientResolver returns the token resolver of a client agent.
func (r *Resolver) clientResolver() server.ResolveFunc {
	r.Metrics.Counter("acl.token.cache_hit") // both are reported from the start
	r.Metrics.Counter("acl.token.cache_miss")
	took := r.Metrics.Sample("acl.ResolveToken")
	return func(ctx context.Context, token string) (acl.Authorizer, error) {
		defer took.Since(time.Now())
		return r.servers.Resolve(ctx, token)
	}
}

// serversResolver returns the resolver with which a client agent asks its servers.
func (r *Resolver) serversResolver() *aclstore.RemoteResolver {
	return r.newRemote("", func(ctx context.Context, token string) (*aclstore.Resolution, error) {
		if r.Settings.ACL.Enabled { // an agent without ACLs reports none of their metrics
			r.Metrics.Counter("acl.token.cache_miss").Inc()
		}
		return aclstore.ResolveMethod.Call(ctx, r.backend.Caller, rpc.Header{Token: token}, &struct{}{})
	})
}

// Reject evicts a token from a client agent's cache.
func (r *Resolver) Reject(secret string) {
	if r.servers != nil {
		r.servers.Reject(secret)
	}
}

// isCutoverToken reports whether a server with await_restore must accept its initial_management token, although it is not stored.
// The cutover needs it before there is a leader to store it, and in a secondary datacenter until it has joined the primary.
func (r *Resolver) isCutoverToken(node *raftstore.Node, secret string) bool {
	initial := r.Current().ACL.Tokens.InitialManagement
	if !r.Settings.NeedsRestore() || initial == "" || subtle.ConstantTimeCompare([]byte(initial), []byte(secret)) != 1 {
		return false
	}
	primary := r.Settings.Primary()
	return !server.Populated(node) || (r.Settings.Server.AwaitRestore && primary != "" && !slices.Contains(r.backend.Datacenters(), primary))
}

// InTx returns a function that resolves a stored token within a query's transaction, or nil if ACLs are disabled.
func (r *Resolver) InTx() func(*state.Tx, string) (acl.Authorizer, uint64, error) {
	if !r.Settings.ACL.Enabled && !r.Settings.ACL.Inherits {
		return nil
	}
	stored := r.newResolver()
	return func(tx *state.Tx, secret string) (acl.Authorizer, uint64, error) {
		if !r.Enabled() {
			return acl.AllowAll(), 0, nil
		}
		return stored.Within(tx, secret)
	}
}

// newResolver returns a resolver that reads a server's state store.
func (r *Resolver) newResolver() *aclstore.Resolver {
	secondary := r.Settings.Primary() != ""
	return &aclstore.Resolver{Datacenter: r.Settings.Node.Datacenter, Defaults: r.Settings.ACLDefaults(), InheritsDeny: r.InheritsDeny,
		Secondary: secondary, LocalOnly: secondary && !r.Settings.ACL.TokenReplication}
}

// ForTop returns the function that names tokens for lictor top, or nil if ACLs are disabled. Unlike Resolve, it never waits.
func (r *Resolver) ForTop(db func() *state.DB) top.Identify {
	if !r.Settings.ACL.Enabled {
		return nil
	}
	return func(secret string) (accessor, description string) {
		if accessor, description = top.StoredToken(db(), secret); accessor == "" && r.primary != nil {
			if az, ok := r.primary.Cached(secret); ok {
				return az.Accessor(), acl.Describe(az).Description
			}
		}
		return accessor, description
	}
}

// ResolveLocal resolves the token of a request to this agent, and also accepts the agent's recovery token.
func (r *Resolver) ResolveLocal(ctx context.Context, token string) (acl.Authorizer, error) {
	if r.isRecoveryToken(token) {
		return acl.Recovery(r.Settings.Node.Name), nil
	}
	start := time.Now()
	az, err := r.diagnose(ctx, token)
	if errors.Is(err, errPolicyUnknown) { // the operator may need lictor join to end that
		return acl.AllowAll(), nil
	}
	r.outage.observe(start, r.resolutionError(az, err))
	return az, err
}

func (r *Resolver) isRecoveryToken(secret string) bool {
	return r.matchesRecoveryToken(secret) && r.Enabled()
}

func (r *Resolver) matchesRecoveryToken(secret string) bool {
	recovery := r.Tokens.Get(token.Recovery)
	return recovery != "" && subtle.ConstantTimeCompare([]byte(recovery), []byte(secret)) == 1
}

// allowAll is the token resolver when ACLs are disabled.
func allowAll(context.Context, string) (acl.Authorizer, error) { return acl.AllowAll(), nil }

// primaryResolver returns a resolver that queries the primary datacenter, or nil in the primary itself.
func (r *Resolver) primaryResolver(count func()) *aclstore.RemoteResolver {
	primary := r.Settings.Primary()
	if primary == "" {
		return nil
	}
	return r.newRemote(primary, func(ctx context.Context, token string) (*aclstore.Resolution, error) {
		count()
		request := &aclstore.ResolveGlobalRequest{Datacenter: r.Settings.Node.Datacenter}
		resolution, err := aclstore.ResolveGlobalMethod.Call(ctx, r.backend.Caller, rpc.Header{Token: token, Datacenter: primary}, request)
		return resolution, server.WrapPrimaryError(r.Settings.Primary(), err)
	})
}

// newRemote returns a resolver that fetches tokens from a datacenter ("" is the local one) and caches them for the configured TTL.
func (r *Resolver) newRemote(datacenter string, fetch func(ctx context.Context, token string) (*aclstore.Resolution, error)) *aclstore.RemoteResolver {
	remote := &aclstore.RemoteResolver{Defaults: r.Settings.ACLDefaults(), TTL: r.Settings.ACL.TokenTTL, Down: r.Settings.ACL.DownPolicy,
		Context: r.Context, Fetch: fetch}
	remote.InheritsDeny = r.InheritsDeny
	remote.Barrier = func(ctx context.Context, token string) error { // a node lookup is cheap and needs no permission
		header := rpc.Header{Token: token, Datacenter: datacenter}
		return view.Barrier(ctx, r.backend.Views(), catalog.NodeQuery, header, catalog.OnNode{Node: r.Settings.Node.Name})
	}
	for _, ttl := range []time.Duration{r.Settings.ACL.PolicyTTL, r.Settings.ACL.RoleTTL} { // a token is cached together with its policies and roles
		if ttl > 0 {
			remote.TTL = min(remote.TTL, ttl)
		}
	}
	return remote
}

// unknownToken reports whether err means that the token does not exist.
func unknownToken(err error) bool {
	return errors.Is(err, acl.ErrNotFound) || errors.Is(err, acl.ErrNotBootstrapped)
}

// Barrier makes a server catch up with ACL changes, for the HTTP endpoints that an agent authorizes itself.
// The recovery token never waits.
func (r *Resolver) Barrier(ctx context.Context, token string, write bool) error {
	if !r.Enabled() || r.backend.SyncACLs == nil || r.isRecoveryToken(token) {
		return nil
	}
	start := time.Now()
	err := r.backend.SyncACLs(ctx, token, write)
	r.outage.observe(start, err)
	return err
}
