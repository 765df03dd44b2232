package configentry

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"lictor/catalog"
)

// wildcard matches any name.
const wildcard = "*"

// A Router is the content of a service-router entry, which routes a service's requests by their HTTP attributes.
type Router struct {
	Routes []Route           `json:",omitempty"`
	Meta   map[string]string `json:",omitempty"`
}

// A Splitter is the content of a service-splitter entry, which divides a service's requests by weight.
type Splitter struct {
	Splits []Split           `json:",omitempty"`
	Meta   map[string]string `json:",omitempty"`
}

// A Resolver is the content of a service-resolver entry, which selects the instances that serve a service.
type Resolver struct {
	DefaultSubset        string              `json:",omitempty"`
	Subsets              map[string]Subset   `json:",omitempty"`
	Redirect             *Redirect           `json:",omitempty"`
	Failover             map[string]Failover `json:",omitempty"`
	ConnectTimeout       catalog.Duration    `json:",omitzero"`
	RequestTimeout       catalog.Duration    `json:",omitzero"` // negative disables the timeout
	PrioritizeByLocality *LocalityMode       `json:",omitempty"`
	LoadBalancer         *LoadBalancer       `json:",omitempty"`
	Meta                 map[string]string   `json:",omitempty"`
}

// Nested types of the discovery chain entries. Field names are part of the HTTP API.
type (
	// Route sends matching requests to a destination.
	Route struct {
		Match       *RouteMatch       `json:",omitempty"`
		Destination *RouteDestination `json:",omitempty"`
	}
	// RouteMatch selects the requests that a route applies to.
	RouteMatch struct {
		HTTP *HTTPMatch `json:",omitempty"`
	}
	// HTTPMatch matches an HTTP request.
	HTTPMatch struct {
		PathExact       string        `json:",omitempty"`
		PathPrefix      string        `json:",omitempty"`
		PathRegex       string        `json:",omitempty"`
		CaseInsensitive bool          `json:",omitempty"`
		Header          []HeaderMatch `json:",omitempty"`
		QueryParam      []ParamMatch  `json:",omitempty"`
		Methods         []string      `json:",omitempty"`
	}
	// HeaderMatch matches a request header.
	HeaderMatch struct {
		Name    string
		Present bool   `json:",omitempty"`
		Exact   string `json:",omitempty"`
		Prefix  string `json:",omitempty"`
		Suffix  string `json:",omitempty"`
		Regex   string `json:",omitempty"`
		Invert  bool   `json:",omitempty"`
	}
	// ParamMatch matches a query parameter.
	ParamMatch struct {
		Name    string
		Present bool   `json:",omitempty"`
		Exact   string `json:",omitempty"`
		Regex   string `json:",omitempty"`
	}
	// RouteDestination is a route's target service, with its timeouts and retry policy.
	RouteDestination struct {
		Service               string           `json:",omitempty"`
		ServiceSubset         string           `json:",omitempty"`
		Namespace             string           `json:",omitempty"` // ignored, like Partition
		Partition             string           `json:",omitempty"`
		PrefixRewrite         string           `json:",omitempty"`
		RequestTimeout        catalog.Duration `json:",omitzero"` // negative disables the timeout; likewise IdleTimeout
		IdleTimeout           catalog.Duration `json:",omitzero"`
		NumRetries            uint32           `json:",omitempty"`
		RetryOnConnectFailure bool             `json:",omitempty"`
		RetryOnStatusCodes    []uint32         `json:",omitempty"`
		RetryOn               []string         `json:",omitempty"`
		RequestHeaders        *HeaderChanges   `json:",omitempty"`
		ResponseHeaders       *HeaderChanges   `json:",omitempty"`
	}
	// HeaderChanges adds, sets and removes headers.
	HeaderChanges struct {
		Add    map[string]string `json:",omitempty"`
		Set    map[string]string `json:",omitempty"`
		Remove []string          `json:",omitempty"`
	}
	// Split sends a percentage of requests to a service.
	Split struct {
		Weight          float32
		Service         string         `json:",omitempty"`
		ServiceSubset   string         `json:",omitempty"`
		Namespace       string         `json:",omitempty"` // ignored, like Partition
		Partition       string         `json:",omitempty"`
		RequestHeaders  *HeaderChanges `json:",omitempty"`
		ResponseHeaders *HeaderChanges `json:",omitempty"`
	}
	// Subset selects some of a service's instances.
	Subset struct {
		Filter      string `json:",omitempty"`
		OnlyPassing bool   `json:",omitempty"`
	}
	// Redirect resolves another service instead of this one.
	Redirect struct {
		Service       string `json:",omitempty"`
		ServiceSubset string `json:",omitempty"`
		Namespace     string `json:",omitempty"` // ignored, like Partition
		Partition     string `json:",omitempty"`
		Datacenter    string `json:",omitempty"`
		Peer          string `json:",omitempty"`
		SamenessGroup string `json:",omitempty"`
	}
	// Failover defines where requests go while there is no healthy instance.
	Failover struct {
		Service       string            `json:",omitempty"`
		ServiceSubset string            `json:",omitempty"`
		Namespace     string            `json:",omitempty"` // ignored
		Datacenters   []string          `json:",omitempty"`
		Targets       []*FailoverTarget `json:",omitempty"`
		Policy        *FailoverPolicy   `json:",omitempty"`
		SamenessGroup string            `json:",omitempty"`
	}
	// FailoverTarget is one of several failover destinations.
	FailoverTarget struct {
		Service       string `json:",omitempty"`
		ServiceSubset string `json:",omitempty"`
		Namespace     string `json:",omitempty"` // ignored, like Partition
		Partition     string `json:",omitempty"`
		Datacenter    string `json:",omitempty"`
		Peer          string `json:",omitempty"`
	}
	// FailoverPolicy sets the order of failover targets.
	FailoverPolicy struct {
		Mode    string   `json:",omitempty"`
		Regions []string `json:",omitempty"`
	}
	// LocalityMode sets whether nearby instances are preferred.
	LocalityMode struct {
		Mode string `json:",omitempty"`
	}
	// LoadBalancer is a load balancing policy.
	LoadBalancer struct {
		Policy             string        `json:",omitempty"`
		RingHashConfig     *RingHash     `json:",omitempty"`
		LeastRequestConfig *LeastRequest `json:",omitempty"`
		HashPolicies       []HashPolicy  `json:",omitempty"`
	}
	// RingHash configures the ring_hash policy.
	RingHash struct {
		MinimumRingSize uint64 `json:",omitempty"`
		MaximumRingSize uint64 `json:",omitempty"`
	}
	// LeastRequest configures the least_request policy.
	LeastRequest struct {
		ChoiceCount uint32 `json:",omitempty"`
	}
	// HashPolicy selects the request attribute to hash.
	HashPolicy struct {
		Field        string        `json:",omitempty"`
		FieldValue   string        `json:",omitempty"`
		CookieConfig *CookieConfig `json:",omitempty"`
		SourceIP     bool          `json:",omitempty"`
		Terminal     bool          `json:",omitempty"`
	}
	// CookieConfig generates the cookie for requests that lack it.
	CookieConfig struct {
		Session bool        `json:",omitempty"`
		TTL     Nanoseconds `json:",omitempty"`
		Path    string      `json:",omitempty"`
	}
)

func (r *Router) mentions() []string {
	var names []string
	for _, route := range r.Routes {
		if route.Destination != nil {
			names = append(names, route.Destination.Service)
		}
	}
	return names
}

func (r *Router) canonicalize(name string) error { return r.normalize(name, false) }

func (r *Router) normalize(name string, strict bool) error {
	if name == "" {
		return errNoName
	}
	for i, route := range r.Routes {
		hasPath := false
		if route.Match != nil && route.Match.HTTP != nil {
			m := route.Match.HTTP
			hasPath = m.PathExact != "" || m.PathPrefix != ""
			for j := range m.Methods {
				m.Methods[j] = strings.ToUpper(m.Methods[j])
			}
			if err := m.validate(i, strict); err != nil {
				return err
			}
		}
		if d := route.Destination; d != nil {
			if d.PrefixRewrite != "" && !hasPath {
				return invalidf("Route[%d] cannot make use of PrefixRewrite without configuring either PathExact or PathPrefix", i)
			}
			for _, condition := range d.RetryOn {
				if strict && !slices.Contains(retryConditions, condition) {
					return invalidf("Route[%d] contains an invalid retry condition: %q", i, condition)
				}
			}
		}
	}
	return nil
}

// retryConditions are the documented values of RetryOn.
var retryConditions = []string{"5xx", "cancelled", "connect-failure", "deadline-exceeded", "envoy-ratelimited", "gateway-error",
	"internal", "refused-stream", "reset", "resource-exhausted", "retriable-4xx", "unavailable"}

func isHTTPMethod(method string) bool { return method != "" && slices.Contains(httpMethods, method) }

func (h *HeaderChanges) hasChanges() bool { return h != nil && len(h.Add)+len(h.Set)+len(h.Remove) > 0 }

// countSet returns the number of non-empty values.
func countSet(values ...string) int {
	n := 0
	for _, v := range values {
		if v != "" {
			n++
		}
	}
	return n
}

// nonEmptyIf converts a condition to an argument of countSet.
func nonEmptyIf(set bool) string {
	if set {
		return "x"
	}
	return ""
}

func (m *HTTPMatch) validate(i int, strict bool) error {
	switch {
	case countSet(m.PathExact, m.PathPrefix, m.PathRegex) > 1:
		return invalidf("Route[%d] should only contain at most one of PathExact, PathPrefix, or PathRegex", i)
	case m.PathExact != "" && m.PathExact[0] != '/':
		return invalidf("Route[%d] PathExact doesn't start with '/': %q", i, m.PathExact)
	case m.PathPrefix != "" && m.PathPrefix[0] != '/':
		return invalidf("Route[%d] PathPrefix doesn't start with '/': %q", i, m.PathPrefix)
	}
	for j, h := range m.Header {
		if h.Name == "" {
			return invalidf("Route[%d] Header[%d] missing required Name field", i, j)
		}
		if countSet(nonEmptyIf(h.Present), h.Exact, h.Prefix, h.Suffix, h.Regex) != 1 {
			return invalidf("Route[%d] Header[%d] should only contain one of Present, Exact, Prefix, Suffix, or Regex", i, j)
		}
	}
	for j, q := range m.QueryParam {
		if q.Name == "" {
			return invalidf("Route[%d] QueryParam[%d] missing required Name field", i, j)
		}
		if countSet(nonEmptyIf(q.Present), q.Exact, q.Regex) != 1 {
			return invalidf("Route[%d] QueryParam[%d] should only contain one of Present, Exact, or Regex", i, j)
		}
	}
	seen := map[string]bool{}
	for _, method := range m.Methods {
		if method == "" || strict && !isHTTPMethod(method) {
			return invalidf("Route[%d] Methods contains an invalid method %q", i, method)
		}
		if seen[method] {
			return invalidf("Route[%d] Methods contains %q more than once", i, method)
		}
		seen[method] = true
	}
	return nil
}

func (s *Splitter) mentions() []string {
	var names []string
	for _, split := range s.Splits {
		names = append(names, split.Service)
	}
	return names
}

func (s *Splitter) canonicalize(name string) error {
	if name == "" {
		return errNoName
	}
	if len(s.Splits) == 0 {
		return invalidf("no splits configured")
	}
	seen := map[string]bool{}
	sum := 0 // in hundredths of a percent, Consul's precision
	for _, split := range s.Splits {
		if !(split.Weight >= 0 && split.Weight <= 100) {
			return invalidf("split weight %f is not between 0 and 100", split.Weight)
		}
		sum += int(split.Weight*100 + 0.5)
		if split.RequestHeaders != nil || split.ResponseHeaders != nil {
			continue // may repeat a destination; as in Consul, empty settings count too
		}
		service := cmp.Or(split.Service, name)
		id := service + "\x00" + split.ServiceSubset
		if seen[id] {
			return invalidf("split destination occurs more than once: service=%q, subset=%q", service, split.ServiceSubset)
		}
		seen[id] = true
	}
	if sum != 100*100 {
		return invalidf("the sum of all split weights must be 100, not %f", float32(sum)/100)
	}
	return nil
}

func (r *Resolver) mentions() []string {
	var names []string
	if r.Redirect != nil {
		names = append(names, r.Redirect.Service)
	}
	for _, f := range r.Failover {
		names = append(names, f.Service)
		for _, t := range f.Targets {
			if t != nil { // canonicalize rejects nil
				names = append(names, t.Service)
			}
		}
	}
	slices.Sort(names)
	return names
}

// subsetName matches valid subset names, which become DNS labels.
var subsetName = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$`)

func (r *Resolver) canonicalize(name string) error {
	if name == "" {
		return errNoName
	}
	for _, subset := range sortedKeys(r.Subsets) {
		if subset == "" {
			return invalidf("Subset defined with empty name")
		}
		if !subsetName.MatchString(subset) {
			return invalidf("Subset %q is invalid: must be 63 characters or fewer, begin or end with lower case alphanumeric characters, "+
				"and contain lower case alphanumeric characters or '-' in between", subset)
		}
		if err := catalog.CheckEntryFilter(r.Subsets[subset].Filter); err != nil {
			return invalidf("Filter for subset %q is not a valid expression: %v", subset, err)
		}
	}
	if !r.HasSubset(r.DefaultSubset) {
		return invalidf("DefaultSubset %q is not a valid subset", r.DefaultSubset)
	}
	if err := r.validateRedirect(); err != nil {
		return err
	}
	for _, subset := range sortedKeys(r.Failover) {
		if err := r.validateFailover(name, subset); err != nil {
			return err
		}
	}
	if r.ConnectTimeout < 0 {
		return invalidf("Bad ConnectTimeout '%s', must be >= 0", r.ConnectTimeout)
	}
	if p := r.PrioritizeByLocality; p != nil && !slices.Contains([]string{"", "none", "failover"}, p.Mode) {
		return invalidf("Bad PrioritizeByLocality: %q is not a mode", p.Mode)
	}
	return r.LoadBalancer.validate()
}

// HasSubset reports whether name is a defined subset or empty.
func (r *Resolver) HasSubset(name string) bool {
	_, ok := r.Subsets[name]
	return name == "" || ok
}

const onlyDefault = "namespaces and partitions are an enterprise-only feature"

// anyNonDefault reports whether any of the namespaces or partitions is not the default one.
func anyNonDefault(names ...string) bool {
	return slices.ContainsFunc(names, func(n string) bool { return n != "" && n != defaultName })
}

func (r *Resolver) validateRedirect() error {
	d := r.Redirect
	switch {
	case d == nil:
	case len(r.Failover) > 0:
		return invalidf("Redirect and Failover cannot both be set")
	case *d == Redirect{Partition: d.Partition}:
		return invalidf("Redirect is empty")
	case d.SamenessGroup != "":
		return invalidf("Redirect.SamenessGroup: sameness-groups are an enterprise-only feature")
	case anyNonDefault(d.Namespace, d.Partition):
		return invalidf("Redirect: " + onlyDefault)
	case d.Service == "" && d.ServiceSubset != "":
		return invalidf("Redirect.ServiceSubset defined without Redirect.Service")
	case d.Service == "" && d.Namespace != "":
		return invalidf("Redirect.Namespace defined without Redirect.Service")
	case d.Peer != "" && d.Datacenter != "":
		return invalidf("Redirect.Peer cannot be set with Redirect.Datacenter")
	case d.Peer != "" && d.ServiceSubset != "":
		return invalidf("Redirect.Peer cannot be set with Redirect.ServiceSubset")
	}
	return nil
}

func (r *Resolver) validateFailover(name, subset string) error {
	bad := func(format string, args ...any) error {
		return invalidf("Bad Failover[%q]: "+format, append([]any{subset}, args...)...)
	}
	f := r.Failover[subset]
	switch {
	case subset != wildcard && (subset == "" || !r.HasSubset(subset)):
		return bad("not a valid subset")
	case f.SamenessGroup != "":
		return bad("sameness-groups are an enterprise-only feature")
	case anyNonDefault(f.Namespace):
		return bad(onlyDefault)
	case f.Service == "" && f.ServiceSubset == "" && f.Namespace == "" && len(f.Datacenters) == 0 && len(f.Targets) == 0:
		return bad("one of Service, ServiceSubset, Namespace, Targets, SamenessGroup, or Datacenters is required")
	case len(f.Targets) > 0 && (f.Service != "" || f.ServiceSubset != "" || len(f.Datacenters) > 0):
		return bad("Targets cannot be set with Service, ServiceSubset or Datacenters")
	case (f.Service == "" || strings.EqualFold(f.Service, name)) && !r.HasSubset(f.ServiceSubset):
		return bad("ServiceSubset %q is not a valid subset of %q", f.ServiceSubset, name)
	case slices.Contains(f.Datacenters, ""):
		return bad("found empty datacenter")
	}
	for i, t := range f.Targets {
		if t == nil {
			return bad("Targets[%d] is empty", i)
		}
		if anyNonDefault(t.Namespace, t.Partition) {
			return bad("Targets[%d]: "+onlyDefault, i)
		}
		if t.Peer != "" && (t.Datacenter != "" || t.ServiceSubset != "") {
			return bad("Targets[%d].Peer cannot be set with Datacenter or ServiceSubset", i)
		}
	}
	if err := f.Policy.validate(); err != nil {
		return bad("%v", err)
	}
	return nil
}

func (p *FailoverPolicy) validate() error {
	if p != nil && !slices.Contains([]string{"", "sequential", "order-by-locality"}, p.Mode) {
		return invalidf("Failover policy mode %q is not supported: allowed are sequential and order-by-locality", p.Mode)
	}
	return nil
}

func (l *LoadBalancer) validate() error {
	if l == nil {
		return nil
	}
	if !slices.Contains([]string{"", "random", "round_robin", "least_request", "ring_hash", "maglev"}, l.Policy) {
		return invalidf("Bad LoadBalancer policy: %q is not supported", l.Policy)
	}
	hashBased := l.Policy == "ring_hash" || l.Policy == "maglev"
	switch {
	case l.RingHashConfig != nil && l.Policy != "ring_hash":
		return invalidf("Bad LoadBalancer configuration. RingHashConfig specified for incompatible load balancing policy %q", l.Policy)
	case l.LeastRequestConfig != nil && l.Policy != "least_request":
		return invalidf("Bad LoadBalancer configuration. LeastRequestConfig specified for incompatible load balancing policy %q", l.Policy)
	case len(l.HashPolicies) > 0 && !hashBased:
		return invalidf("Bad LoadBalancer configuration: HashPolicies specified for non-hash-based Policy: %q", l.Policy)
	}
	for i, h := range l.HashPolicies {
		switch {
		case !slices.Contains([]string{"", "header", "cookie", "query_parameter"}, h.Field):
			return invalidf("Bad LoadBalancer HashPolicy[%d]: %q is not a supported field", i, h.Field)
		case h.SourceIP && h.Field != "":
			return invalidf("Bad LoadBalancer HashPolicy[%d]: A single hash policy cannot hash both a source address and a %q", i, h.Field)
		case h.Field == "" && h.FieldValue != "":
			return invalidf("Bad LoadBalancer HashPolicy[%d]: Field is required with FieldValue", i)
		case h.Field != "" && h.FieldValue == "":
			return invalidf("Bad LoadBalancer HashPolicy[%d]: FieldValue is required with Field %q", i, h.Field)
		case h.CookieConfig != nil && h.Field != "cookie":
			return invalidf("Bad LoadBalancer HashPolicy[%d]: CookieConfig is for the field cookie", i)
		case h.CookieConfig != nil && h.CookieConfig.Session && h.CookieConfig.TTL != 0:
			return invalidf("Bad LoadBalancer HashPolicy[%d]: a session cookie has no TTL", i)
		}
	}
	return nil
}

func sortedKeys[V any](m map[string]V) []string {
	keys := make([]string, 0, len(m))
	for k := range m {
		keys = append(keys, k)
	}
	slices.Sort(keys)
	return keys
}
