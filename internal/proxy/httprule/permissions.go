package httprule

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"lictor/internal/mesh/configentry"
)

var errNoPath = errors.New("the request has no path")

// Permissions are those of one L7 intention.
type Permissions struct {
	list         []permission
	keys         []string // the headers that the list depends on, except :path
	usesPath     bool
	changesRules step // the decoding steps that change a criterion
}

type permission struct {
	paths   []pathMatcher
	headers []headerMatcher
	methods []string
	denial  error // nil if it allows
}

// CompilePermissions fails for an invalid regular expression or header name. A permission that requires a JWT denies the
// requests that it matches.
func CompilePermissions(list []*configentry.Permission) (*Permissions, error) {
	p := &Permissions{}
	for i, source := range list {
		if source == nil {
			return nil, fmt.Errorf("Permissions[%d] is empty", i)
		}
		compiled, err := compileCriteria(source.HTTP)
		switch {
		case err != nil:
			return nil, fmt.Errorf("Permissions[%d]: %w", i, err)
		case source.Action != configentry.Allow:
			compiled.denial = fmt.Errorf("Permissions[%d] denies the request", i)
		case RequiresJWT(source.JWT):
			compiled.denial = fmt.Errorf("the built-in proxy cannot enforce the JWT requirement of Permissions[%d]: remove it or use Envoy", i)
		}
		p.add(compiled)
	}
	slices.Sort(p.keys)
	p.keys = slices.Compact(p.keys)
	return p, nil
}

// RequiresJWT reports whether a requirement, which may be nil, names a provider.
func RequiresJWT(r *configentry.JWTRequirement) bool { return r != nil && len(r.Providers) > 0 }

func compileCriteria(h *configentry.HTTPPermission) (permission, error) {
	if h == nil {
		return permission{}, nil
	}
	p := permission{methods: h.Methods}
	text, err := compileText(configentry.HeaderPermission{Exact: h.PathExact, Prefix: h.PathPrefix, Regex: h.PathRegex})
	if err != nil {
		return p, err
	}
	if text.kind != anyText && h.PathPrefix != "/" { // every reading starts with a slash
		path, err := newPathMatcher(text)
		if err != nil {
			return p, err
		}
		p.paths = append(p.paths, path)
	}
	for _, criterion := range h.Header {
		header, err := compileHeader(criterion)
		if err != nil {
			return p, err
		}
		if header.key != pathHeader {
			p.headers = append(p.headers, header)
			continue
		}
		path, err := newPathMatcher(header.text)
		if err != nil {
			return p, err
		}
		path.withQuery, path.invert = true, header.invert
		p.paths = append(p.paths, path)
	}
	return p, nil
}

func (p *Permissions) add(compiled permission) {
	p.list = append(p.list, compiled)
	for _, m := range compiled.paths {
		p.usesPath = true
		p.changesRules |= m.changedBy
	}
	for _, m := range compiled.headers {
		p.keys = append(p.keys, m.key)
	}
	if len(compiled.methods) > 0 {
		p.keys = append(p.keys, methodHeader)
	}
}

// Exhaustive reports whether some permission matches every request, so that the default policy never applies.
func (p *Permissions) Exhaustive() bool {
	return slices.ContainsFunc(p.list, func(m permission) bool { return len(m.paths)+len(m.headers)+len(m.methods) == 0 })
}

// Authorize returns the reason to deny a request that has passed Normalize, or nil if every reading of it is allowed. In each
// reading the first matching permission decides, and if there is none, the result is unmatched.
func (p *Permissions) Authorize(r *Request, n configentry.Normalization, unmatched error) error {
	if !strings.HasPrefix(r.Path, "/") {
		return errNoPath
	}
	asSent := reading{pathReading: pathReading{path: r.Path}}
	if err := p.decide(r, asSent, unmatched); err != nil {
		return err
	}
	others, err := p.otherReadings(r, asSent, plausibleSteps(n))
	if err != nil {
		return err
	}
	for _, other := range others {
		if err := p.decide(r, other, unmatched); err != nil {
			return fmt.Errorf("with %s: %w", other.describe(), err)
		}
	}
	return nil
}

func (p *Permissions) decide(r *Request, as reading, unmatched error) error {
	for i := range p.list {
		if p.list[i].matches(r, as) {
			return p.list[i].denial
		}
	}
	return unmatched
}

func (p *permission) matches(r *Request, as reading) bool {
	method, replaced := as.header(methodHeader)
	if !replaced {
		method = r.Method
	}
	if !hasMethod(p.methods, method) {
		return false
	}
	for i := range p.paths {
		if !p.paths[i].matches(as.pathReading, r.Query) {
			return false
		}
	}
	for _, m := range p.headers {
		if !as.matchesHeader(r, m) {
			return false
		}
	}
	return true
}
