package resources

import (
	"crypto/rand"
	"slices"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	rbacv3 "github.com/envoyproxy/go-control-plane/envoy/config/rbac/v3"
	jwtv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/jwt_authn/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"lictor/internal/mesh/xds/authz"
)

const (
	// epochNamespace holds the epoch in a filter chain's metadata.
	epochNamespace = "lictor.intentions"
	// jwtFilterName is not the usual name, so that the per-route settings of an override's own JWT filter do not apply to it.
	jwtFilterName = "envoy.filters.http.jwt_authn.intentions"
)

// A Guard enforces the intentions of one service with filters that are resources of their own (ECDS). Their updates reach open
// connections and close none. Envoy refuses all traffic while one is missing.
type Guard struct {
	Name    string // unique among the proxy's guards
	Grants  authz.Grants
	Filters []*corev3.TypedExtensionConfig

	spec   guardSpec
	chains []*listenerv3.FilterChain
}

type guardSpec struct {
	service string
	suffix  string // of the filters' names. A sidecar's have none, because overrides may refer to them.
	http    bool
	policy  authz.Policy

	lacksRegexLimit bool // see generator.lacksRegexLimit
}

// SetEpoch records an epoch in the filter chains of the guard. Envoy drains a chain whose epoch changes, which is the only way to end
// the TCP connections and streams of a caller that is now denied.
func (g *Guard) SetEpoch(epoch string) {
	for _, chain := range g.chains {
		if chain.Metadata.GetFilterMetadata() == nil {
			chain.Metadata = &corev3.Metadata{FilterMetadata: map[string]*structpb.Struct{}, TypedFilterMetadata: chain.Metadata.GetTypedFilterMetadata()}
		}
		chain.Metadata.FilterMetadata[epochNamespace] = &structpb.Struct{Fields: map[string]*structpb.Value{"epoch": structpb.NewStringValue(epoch)}}
	}
}

// Substitutes builds replacements for one filter of a guard. It retains no other resource.
type Substitutes struct {
	spec   guardSpec
	filter int
}

// Substitutes returns the replacements for Filters[i].
func (g *Guard) Substitutes(i int) Substitutes { return Substitutes{g.spec, i} }

// Copy returns a filter with the same effect that Envoy has never seen.
func (s Substitutes) Copy() *corev3.TypedExtensionConfig {
	filters, _ := s.spec.filters(s.spec.policy) // it has produced Guard.Filters
	makeUnique(filters[s.filter])
	return filters[s.filter]
}

// Fallbacks returns ever stricter filters, in the order in which to try them.
func (s Substitutes) Fallbacks() (all []*corev3.TypedExtensionConfig) {
	for _, policy := range s.spec.policy.Fallbacks() {
		if filters, err := s.spec.filters(policy); err == nil {
			all = append(all, filters[s.filter])
		}
	}
	return all
}

// makeUnique adds an entry with a random name and no effect, so that Envoy cannot skip the filter as one that it has seen.
func makeUnique(filter *corev3.TypedExtensionConfig) {
	config, _ := filter.TypedConfig.UnmarshalNew() // this package has packed it
	switch c := config.(type) {
	case *jwtv3.JwtAuthentication:
		c.RequirementMap = map[string]*jwtv3.JwtRequirement{rand.Text(): {}}
	case interface{ GetRules() *rbacv3.RBAC }:
		anything := &rbacv3.Permission{Rule: &rbacv3.Permission_Any{Any: true}}
		proto.Merge(c.GetRules(), &rbacv3.RBAC{Policies: map[string]*rbacv3.Policy{rand.Text(): {
			Permissions: []*rbacv3.Permission{{Rule: &rbacv3.Permission_NotRule{NotRule: anything}}},
			Principals:  []*rbacv3.Principal{{Identifier: &rbacv3.Principal_Any{Any: true}}},
		}}})
	}
	filter.TypedConfig = pack(config)
}

// filters returns the guard's filters for a policy.
func (s guardSpec) filters(policy authz.Policy) ([]*corev3.TypedExtensionConfig, error) {
	filters, err := s.namedFilters(policy)
	if err == nil && s.lacksRegexLimit {
		err = rewriteAll(filters, addRegexLimit)
	}
	return filters, err
}

// namedFilters returns the same names for any policy. So an HTTP service always has a JWT filter, and open connections can verify tokens as
// soon as the rules demand them.
func (s guardSpec) namedFilters(policy authz.Policy) ([]*corev3.TypedExtensionConfig, error) {
	if !s.http {
		rbac, err := policy.NetworkFilter()
		return []*corev3.TypedExtensionConfig{{Name: rbac.GetName() + s.suffix, TypedConfig: rbac.GetTypedConfig()}}, err
	}
	filters, err := policy.HTTPFilters()
	if err != nil {
		return nil, err
	}
	jwt, rbac := &jwtv3.JwtAuthentication{}, filters[len(filters)-1]
	if len(filters) > 1 {
		err = filters[0].GetTypedConfig().UnmarshalTo(jwt)
	}
	for _, provider := range jwt.Providers {
		if fetch := provider.GetRemoteJwks().GetAsyncFetch(); fetch != nil {
			fetch.FastListener = true // no listener is warming that could wait for the keys
		}
	}
	return []*corev3.TypedExtensionConfig{
		{Name: jwtFilterName + s.suffix, TypedConfig: pack(jwt)}, {Name: rbac.Name + s.suffix, TypedConfig: rbac.GetTypedConfig()},
	}, err
}

// guard adds a chain to the guard of a service, which it creates if needed, and returns the guard's filters.
func (g *generator) guard(chain *listenerv3.FilterChain, spec guardSpec) ([]*corev3.TypedExtensionConfig, error) {
	at := slices.IndexFunc(g.set.Guards, func(x *Guard) bool { return x.spec.suffix == spec.suffix && x.spec.http == spec.http })
	if at < 0 {
		spec.lacksRegexLimit = g.lacksRegexLimit()
		filters, err := spec.filters(spec.policy)
		if err == nil {
			err = checkAll(g, filters)
		}
		if err != nil {
			return nil, err
		}
		at = len(g.set.Guards)
		g.set.Guards = append(g.set.Guards, &Guard{Name: filters[0].Name + " " + spec.service, Grants: spec.policy.Grants(spec.http), Filters: filters, spec: spec})
	}
	guard := g.set.Guards[at]
	guard.chains = append(guard.chains, chain)
	return guard.Filters, nil
}

func discoverySource(filter *corev3.TypedExtensionConfig) *corev3.ExtensionConfigSource {
	return &corev3.ExtensionConfigSource{ConfigSource: sharedADSSource(), TypeUrls: []string{filter.TypedConfig.TypeUrl}}
}

// usesGuards reports whether intentions go by ECDS.
func (g *generator) usesGuards() bool {
	return g.envoy >= sinceGuards && !g.snap.InlineIntentions
}

// networkAccess returns the filter that enforces intentions in a TCP chain.
func (g *generator) networkAccess(chain *listenerv3.FilterChain, spec guardSpec) (*listenerv3.Filter, error) {
	if !g.usesGuards() {
		return spec.policy.NetworkFilter()
	}
	filters, err := g.guard(chain, spec)
	if err != nil {
		return nil, err
	}
	return &listenerv3.Filter{Name: filters[0].Name, ConfigType: &listenerv3.Filter_ConfigDiscovery{ConfigDiscovery: discoverySource(filters[0])}}, nil
}

// httpAccess returns the filters that enforce intentions in the connection manager of a chain.
func (g *generator) httpAccess(chain *listenerv3.FilterChain, spec guardSpec) (all []*hcmv3.HttpFilter, err error) {
	if !g.usesGuards() {
		return spec.policy.HTTPFilters()
	}
	filters, err := g.guard(chain, spec)
	for _, f := range filters {
		all = append(all, &hcmv3.HttpFilter{Name: f.Name, ConfigType: &hcmv3.HttpFilter_ConfigDiscovery{ConfigDiscovery: discoverySource(f)}})
	}
	return all, err
}
