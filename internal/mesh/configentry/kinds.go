package configentry

import (
	"fmt"
	"slices"
	"strings"

	"lictor/internal/rpc"
)

// The kinds of entries.
const (
	ProxyDefaults      = "proxy-defaults"
	ServiceDefaults    = "service-defaults"
	ServiceRouter      = "service-router"
	ServiceSplitter    = "service-splitter"
	ServiceResolver    = "service-resolver"
	IngressGateway     = "ingress-gateway"
	TerminatingGateway = "terminating-gateway"
	ServiceIntentions  = "service-intentions"
	Mesh               = "mesh"
	ExportedServices   = "exported-services"
	SamenessGroup      = "sameness-group"
	APIGateway         = "api-gateway"
	BoundAPIGateway    = "bound-api-gateway"
	HTTPRoute          = "http-route"
	TCPRoute           = "tcp-route"
	InlineCertificate  = "inline-certificate"
	FileCertificate    = "file-system-certificate"
	JWTProvider        = "jwt-provider"
)

// A Content is a decoded entry: a pointer to the struct of the entry's kind.
type Content interface {
	// canonicalize validates the content and converts it in place to its stored form.
	canonicalize(name string) error
}

// kinds maps each kind to the constructor of its content.
var kinds = map[string]func() Content{
	ProxyDefaults:      func() Content { return new(ProxySettings) },
	ServiceDefaults:    func() Content { return new(ServiceSettings) },
	ServiceRouter:      func() Content { return new(Router) },
	ServiceSplitter:    func() Content { return new(Splitter) },
	ServiceResolver:    func() Content { return new(Resolver) },
	IngressGateway:     func() Content { return new(Ingress) },
	TerminatingGateway: func() Content { return new(Terminating) },
	ServiceIntentions:  func() Content { return new(Intentions) },
	Mesh:               func() Content { return new(MeshSettings) },
	ExportedServices:   func() Content { return new(Exports) },
	SamenessGroup:      func() Content { return new(Sameness) },
	APIGateway:         func() Content { return new(Gateway) },
	BoundAPIGateway:    func() Content { return new(BoundGateway) },
	HTTPRoute:          func() Content { return new(HTTPRoutes) },
	TCPRoute:           func() Content { return new(TCPRoutes) },
	InlineCertificate:  func() Content { return new(Certificate) },
	FileCertificate:    func() Content { return new(CertificateFile) },
	JWTProvider:        func() Content { return new(Provider) },
}

func newContent(kind string) Content {
	if constructor := kinds[kind]; constructor != nil {
		return constructor()
	}
	return nil
}

// KnownKind reports whether kind is a config entry kind.
func KnownKind(kind string) bool { return kinds[kind] != nil }

func unknownKind(kind string) error {
	return rpc.Errorf(rpc.Internal, "invalid config entry kind: %s", kind)
}

// The names of singleton entries.
const (
	globalName  = "global"
	meshName    = "mesh"
	defaultName = "default"
)

// A Form is a raw entry as a client sends it. Its keys are field names, ignoring case and underscores.
type Form map[string]any

// Parse decodes a raw entry. It reports only decoding errors; Service.Put validates the content.
func Parse(f Form) (*Entry, error) { return new(decoder).parse(f, true) }

// parse ignores unknown fields unless strict is set.
func (d *decoder) parse(f Form, strict bool) (*Entry, error) {
	kind, ok := f["Kind"]
	if !ok {
		kind, ok = f["kind"]
	}
	if !ok {
		return nil, fmt.Errorf("Payload does not contain a kind/Kind key at the top level")
	}
	name, _ := kind.(string)
	c := newContent(name)
	if c == nil {
		return nil, fmt.Errorf("invalid config entry kind: %v", kind)
	}
	e := &Entry{Kind: name}
	if name == Mesh {
		e.Name = meshName
	}
	rest := map[string]any{}
	for k, v := range f {
		switch strings.ToLower(strings.ReplaceAll(k, "_", "")) {
		case "kind", "createindex", "modifyindex", "hash", "raftindex", "enterprisemeta", "locality":
		case "namespace", "partition":
			if s, _ := v.(string); s != "" && s != defaultName {
				return nil, fmt.Errorf("%s %q: namespaces and partitions are an enterprise-only feature", k, s)
			}
		case "name":
			if v != nil {
				e.Name = fmt.Sprint(v)
			}
		default:
			rest[k] = v
		}
	}
	if e.Kind == ProxyDefaults && e.Name == "" {
		e.Name = globalName
	}
	if err := d.decode(rest, c, strict); err != nil {
		return nil, err
	}
	return e, e.setContent(c)
}

// Kinds returns the sorted names of all kinds.
func Kinds() []string {
	var all []string
	for k := range kinds {
		all = append(all, k)
	}
	slices.Sort(all)
	return all
}
