package configentry

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"lictor/catalog"
)

// wildcard stands for all names.
const wildcard = "*"

// A Router is the content of service-router: where requests to a service go, by what they ask for.
type Router struct {
	Routes []Route           `json:",omitempty"`
	Meta   map[string]string `json:",omitempty"`
}

// A Splitter is the content of service-splitter: how requests to a service are shared out.
type Splitter struct {
	Splits []Split           `json:",omitempty"`
	Meta   map[string]string `json:",omitempty"`
}

// A Resolver is the content of service-resolver: which instances a service is.
type Resolver struct {
	DefaultSubset        string              `json:",omitempty"`
	Subsets              map[string]Subset   `json:",omitempty"`
	Redirect             *Redirect           `json:",omitempty"`
	Failover             map[string]Failover `json:",omitempty"`
	ConnectTimeout       catalog.Duration    `json:",omitzero"`
	RequestTimeout       catalog.Duration    `json:",omitzero"` // below zero: none
	PrioritizeByLocality *LocalityMode       `json:",omitempty"`
	LoadBalancer         *LoadBalancer       `json:",omitempty"`
	Meta                 map[string]string   `json:",omitempty"`
}

// The parts of these entries, by the names that clients know.
type (
	// Route is where requests go that match.
	Route struct {
		Match       *RouteMatch       `json:",omitempty"`
		Destination *RouteDestination `json:",omitempty"`
	}
	// RouteMatch is what they have to be like.
	RouteMatch struct {
		HTTP *HTTPMatch `json:",omitempty"`
	}
	// HTTPMatch is what a request has to be like.
	HTTPMatch struct {
		PathExact       string        `json:",omitempty"`
		PathPrefix      string        `json:",omitempty"`
		PathRegex       string        `json:",omitempty"`
		CaseInsensitive bool          `json:",omitempty"`
		Header          []HeaderMatch `json:",omitempty"`
		QueryParam      []ParamMatch  `json:",omitempty"`
		Methods         []string      `json:",omitempty"`
	}
	// HeaderMatch is what a header of it has to be like.
	HeaderMatch struct {
		Name    string
		Present bool   `json:",omitempty"`
		Exact   string `json:",omitempty"`
		Prefix  string `json:",omitempty"`
		Suffix  string `json:",omitempty"`
		Regex   string `json:",omitempty"`
		Invert  bool   `json:",omitempty"`
	}
	// ParamMatch is what a parameter in its query has to be like.
	ParamMatch struct {
		Name    string
		Present bool   `json:",omitempty"`
		Exact   string `json:",omitempty"`
		Regex   string `json:",omitempty"`
	}
	// RouteDestination is where it goes, and how.
	RouteDestination struct {
		Service               string           `json:",omitempty"`
		ServiceSubset         string           `json:",omitempty"`
		Namespace             string           `json:",omitempty"` // has no effect, as has Partition
		Partition             string           `json:",omitempty"`
		PrefixRewrite         string           `json:",omitempty"`
		RequestTimeout        catalog.Duration `json:",omitzero"` // below zero: none, as with the next one
		IdleTimeout           catalog.Duration `json:",omitzero"`
		NumRetries            uint32           `json:",omitempty"`
		RetryOnConnectFailure bool             `json:",omitempty"`
		RetryOnStatusCodes    []uint32         `json:",omitempty"`
		RetryOn               []string         `json:",omitempty"`
		RequestHeaders        *HeaderChanges   `json:",omitempty"`
		ResponseHeaders       *HeaderChanges   `json:",omitempty"`
	}
	// HeaderChanges change headers under way.
	HeaderChanges struct {
		Add    map[string]string `json:",omitempty"`
		Set    map[string]string `json:",omitempty"`
		Remove []string          `json:",omitempty"`
	}
	// Split is where a share of requests goes.
	Split struct {
		Weight          float32
		Service         string         `json:",omitempty"`
		ServiceSubset   string         `json:",omitempty"`
		Namespace       string         `json:",omitempty"` // has no effect, as has Partition
		Partition       string         `json:",omitempty"`
		RequestHeaders  *HeaderChanges `json:",omitempty"`
		ResponseHeaders *HeaderChanges `json:",omitempty"`
	}
	// Subset is a part of a service's instances.
	Subset struct {
		Filter      string `json:",omitempty"`
		OnlyPassing bool   `json:",omitempty"`
	}
	// Redirect is another service in the place of this one.
	Redirect struct {
		Service       string `json:",omitempty"`
		ServiceSubset string `json:",omitempty"`
		Namespace     string `json:",omitempty"` // has no effect, as has Partition
		Partition     string `json:",omitempty"`
		Datacenter    string `json:",omitempty"`
		Peer          string `json:",omitempty"`
		SamenessGroup string `json:",omitempty"`
	}
	// Failover is where requests go while there is no healthy instance.
	Failover struct {
		Service       string            `json:",omitempty"`
		ServiceSubset string            `json:",omitempty"`
		Namespace     string            `json:",omitempty"` // has no effect
		Datacenters   []string          `json:",omitempty"`
		Targets       []*FailoverTarget `json:",omitempty"`
		Policy        *FailoverPolicy   `json:",omitempty"`
		SamenessGroup string            `json:",omitempty"`
	}
	// FailoverTarget is one of several places.
	FailoverTarget struct {
		Service       string `json:",omitempty"`
		ServiceSubset string `json:",omitempty"`
		Namespace     string `json:",omitempty"` // has no effect, as has Partition
		Partition     string `json:",omitempty"`
		Datacenter    string `json:",omitempty"`
		Peer          string `json:",omitempty"`
	}
	// FailoverPolicy says in what order places are tried.
	FailoverPolicy struct {
		Mode    string   `json:",omitempty"`
		Regions []string `json:",omitempty"`
	}
	// LocalityMode says whether near instances come first.
	LocalityMode struct {
		Mode string `json:",omitempty"`
	}
	// LoadBalancer says how instances are chosen.
	LoadBalancer struct {
		Policy             string        `json:",omitempty"`
		RingHashConfig     *RingHash     `json:",omitempty"`
		LeastRequestConfig *LeastRequest `json:",omitempty"`
		HashPolicies       []HashPolicy  `json:",omitempty"`
	}
	// RingHash tunes the policy ring_hash.
	RingHash struct {
		MinimumRingSize uint64 `json:",omitempty"`
		MaximumRingSize uint64 `json:",omitempty"`
	}
	// LeastRequest tunes the policy least_request.
	LeastRequest struct {
		ChoiceCount uint32 `json:",omitempty"`
	}
	// HashPolicy is what of a request is hashed.
	HashPolicy struct {
		Field        string        `json:",omitempty"`
		FieldValue   string        `json:",omitempty"`
		CookieConfig *CookieConfig `json:",omitempty"`
		SourceIP     bool          `json:",omitempty"`
		Terminal     bool          `json:",omitempty"`
	}
	// CookieConfig makes a cookie where there is none.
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

func (r *Router) settle(name string) error { return r.normalize(name, false) }

func (r *Router) normalize(name string, strict bool) error {
	if name == "" {
		return errNoName
	}
	for i, route := range r.Routes {
		path := false
		if route.Match != nil && route.Match.HTTP != nil {
			m := route.Match.HTTP
			path = m.PathExact != "" || m.PathPrefix != ""
			for j := range m.Methods {
				m.Methods[j] = strings.ToUpper(m.Methods[j])
			}
			if err := m.validate(i, strict); err != nil {
				return err
			}
		}
		if d := route.Destination; d != nil {
			if d.PrefixRewrite != "" && !path {
				return refuse("Route[%d] cannot make use of PrefixRewrite without configuring either PathExact or PathPrefix", i)
			}
			for _, condition := range d.RetryOn {
				if strict && !slices.Contains(retryConditions, condition) {
					return refuse("Route[%d] contains an invalid retry condition: %q", i, condition)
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

func (h *HeaderChanges) any() bool { return h != nil && len(h.Add)+len(h.Set)+len(h.Remove) > 0 }

// count is how many of the texts are set.
func count(texts ...string) int {
	n := 0
	for _, t := range texts {
		if t != "" {
			n++
		}
	}
	return n
}

// word is a text for count.
func word(set bool) string {
	if set {
		return "x"
	}
	return ""
}

func (m *HTTPMatch) validate(i int, strict bool) error {
	switch {
	case count(m.PathExact, m.PathPrefix, m.PathRegex) > 1:
		return refuse("Route[%d] should only contain at most one of PathExact, PathPrefix, or PathRegex", i)
	case m.PathExact != "" && m.PathExact[0] != '/':
		return refuse("Route[%d] PathExact doesn't start with '/': %q", i, m.PathExact)
	case m.PathPrefix != "" && m.PathPrefix[0] != '/':
		return refuse("Route[%d] PathPrefix doesn't start with '/': %q", i, m.PathPrefix)
	}
	for j, h := range m.Header {
		if h.Name == "" {
			return refuse("Route[%d] Header[%d] missing required Name field", i, j)
		}
		if count(word(h.Present), h.Exact, h.Prefix, h.Suffix, h.Regex) != 1 {
			return refuse("Route[%d] Header[%d] should only contain one of Present, Exact, Prefix, Suffix, or Regex", i, j)
		}
	}
	for j, q := range m.QueryParam {
		if q.Name == "" {
			return refuse("Route[%d] QueryParam[%d] missing required Name field", i, j)
		}
		if count(word(q.Present), q.Exact, q.Regex) != 1 {
			return refuse("Route[%d] QueryParam[%d] should only contain one of Present, Exact, or Regex", i, j)
		}
	}
	seen := map[string]bool{}
	for _, method := range m.Methods {
		if method == "" || strict && !isHTTPMethod(method) {
			return refuse("Route[%d] Methods contains an invalid method %q", i, method)
		}
		if seen[method] {
			return refuse("Route[%d] Methods contains %q more than once", i, method)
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

func (s *Splitter) settle(name string) error {
	if name == "" {
		return errNoName
	}
	if len(s.Splits) == 0 {
		return refuse("no splits configured")
	}
	seen := map[string]bool{}
	sum := 0 // in hundredths, which is how fine Consul counts
	for _, split := range s.Splits {
		if !(split.Weight >= 0 && split.Weight <= 100) {
			return refuse("split weight %f is not between 0 and 100", split.Weight)
		}
		service := cmp.Or(split.Service, name)
		at := service + "\x00" + split.ServiceSubset
		if seen[at] {
			return refuse("split destination occurs more than once: service=%q, subset=%q", service, split.ServiceSubset)
		}
		seen[at] = true
		sum += int(split.Weight*100 + 0.5)
	}
	if sum != 100*100 {
		return refuse("the sum of all split weights must be 100, not %f", float32(sum)/100)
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
			if t != nil { // else settle refuses it
				names = append(names, t.Service)
			}
		}
	}
	slices.Sort(names)
	return names
}

// label is what a subset is named, as its name becomes part of names in DNS.
var label = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$`)

func (r *Resolver) settle(name string) error {
	if name == "" {
		return errNoName
	}
	for _, subset := range sortedKeys(r.Subsets) {
		if subset == "" {
			return refuse("Subset defined with empty name")
		}
		if !label.MatchString(subset) {
			return refuse("Subset %q is invalid: must be 63 characters or fewer, begin or end with lower case alphanumeric characters, "+
				"and contain lower case alphanumeric characters or '-' in between", subset)
		}
		if err := catalog.CheckEntryFilter(r.Subsets[subset].Filter); err != nil {
			return refuse("Filter for subset %q is not a valid expression: %v", subset, err)
		}
	}
	if !r.HasSubset(r.DefaultSubset) {
		return refuse("DefaultSubset %q is not a valid subset", r.DefaultSubset)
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
		return refuse("Bad ConnectTimeout '%s', must be >= 0", r.ConnectTimeout)
	}
	if p := r.PrioritizeByLocality; p != nil && !slices.Contains([]string{"", "none", "failover"}, p.Mode) {
		return refuse("Bad PrioritizeByLocality: %q is not a mode", p.Mode)
	}
	return r.LoadBalancer.validate()
}

// HasSubset reports whether name is a defined subset or empty.
func (r *Resolver) HasSubset(name string) bool {
	_, ok := r.Subsets[name]
	return name == "" || ok
}

const onlyDefault = "namespaces and partitions are an enterprise-only feature"

// elsewhere tells whether one of the namespaces or partitions is another than the only one.
func elsewhere(names ...string) bool {
	return slices.ContainsFunc(names, func(n string) bool { return n != "" && n != defaultName })
}

func (r *Resolver) validateRedirect() error {
	d := r.Redirect
	switch {
	case d == nil:
	case len(r.Failover) > 0:
		return refuse("Redirect and Failover cannot both be set")
	case *d == Redirect{Partition: d.Partition}:
		return refuse("Redirect is empty")
	case d.SamenessGroup != "":
		return refuse("Redirect.SamenessGroup: sameness-groups are an enterprise-only feature")
	case elsewhere(d.Namespace, d.Partition):
		return refuse("Redirect: " + onlyDefault)
	case d.Service == "" && d.ServiceSubset != "":
		return refuse("Redirect.ServiceSubset defined without Redirect.Service")
	case d.Service == "" && d.Namespace != "":
		return refuse("Redirect.Namespace defined without Redirect.Service")
	case d.Peer != "" && d.Datacenter != "":
		return refuse("Redirect.Peer cannot be set with Redirect.Datacenter")
	case d.Peer != "" && d.ServiceSubset != "":
		return refuse("Redirect.Peer cannot be set with Redirect.ServiceSubset")
	}
	return nil
}

func (r *Resolver) validateFailover(name, subset string) error {
	bad := func(format string, args ...any) error {
		return refuse("Bad Failover[%q]: "+format, append([]any{subset}, args...)...)
	}
	f := r.Failover[subset]
	switch {
	case subset != wildcard && (subset == "" || !r.HasSubset(subset)):
		return bad("not a valid subset")
	case f.SamenessGroup != "":
		return bad("sameness-groups are an enterprise-only feature")
	case elsewhere(f.Namespace):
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
		if elsewhere(t.Namespace, t.Partition) {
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
		return refuse("Failover policy mode %q is not supported: allowed are sequential and order-by-locality", p.Mode)
	}
	return nil
}

func (l *LoadBalancer) validate() error {
	if l == nil {
		return nil
	}
	if !slices.Contains([]string{"", "random", "round_robin", "least_request", "ring_hash", "maglev"}, l.Policy) {
		return refuse("Bad LoadBalancer policy: %q is not supported", l.Policy)
	}
	hashes := l.Policy == "ring_hash" || l.Policy == "maglev"
	switch {
	case l.RingHashConfig != nil && l.Policy != "ring_hash":
		return refuse("Bad LoadBalancer configuration. RingHashConfig specified for incompatible load balancing policy %q", l.Policy)
	case l.LeastRequestConfig != nil && l.Policy != "least_request":
		return refuse("Bad LoadBalancer configuration. LeastRequestConfig specified for incompatible load balancing policy %q", l.Policy)
	case len(l.HashPolicies) > 0 && !hashes:
		return refuse("Bad LoadBalancer configuration: HashPolicies specified for non-hash-based Policy: %q", l.Policy)
	}
	for i, h := range l.HashPolicies {
		switch {
		case !slices.Contains([]string{"", "header", "cookie", "query_parameter"}, h.Field):
			return refuse("Bad LoadBalancer HashPolicy[%d]: %q is not a supported field", i, h.Field)
		case h.SourceIP && h.Field != "":
			return refuse("Bad LoadBalancer HashPolicy[%d]: A single hash policy cannot hash both a source address and a %q", i, h.Field)
		case h.Field == "" && h.FieldValue != "":
			return refuse("Bad LoadBalancer HashPolicy[%d]: Field is required with FieldValue", i)
		case h.Field != "" && h.FieldValue == "":
			return refuse("Bad LoadBalancer HashPolicy[%d]: FieldValue is required with Field %q", i, h.Field)
		case h.CookieConfig != nil && h.Field != "cookie":
			return refuse("Bad LoadBalancer HashPolicy[%d]: CookieConfig is for the field cookie", i)
		case h.CookieConfig != nil && h.CookieConfig.Session && h.CookieConfig.TTL != 0:
			return refuse("Bad LoadBalancer HashPolicy[%d]: a session cookie has no TTL", i)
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
