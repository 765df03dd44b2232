package catalog

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"lictor/internal/foundation/inputlimit"
	"lictor/internal/rpc"
)

// The limits that Consul documents for metadata and weights.
const (
	maxMetaKey   = 128
	maxMetaValue = 512
	maxWeight    = 65535
)

// Metadata keys with the prefix reservedMeta are rejected, except for federationMeta on a mesh gateway, which marks it for WAN
// federation.
const (
	reservedMeta   = "consul-"
	federationMeta = "consul-wan-federation"
)

func invalid(format string, args ...any) error { return rpc.Errorf(rpc.Invalid, format, args...) }

// Validate checks the service, its checks and its sidecar definition. Its errors use Consul's texts.
func (d *ServiceDefinition) Validate() error {
	if d.Name == "" {
		return invalid("Missing service name")
	}
	if err := validateMeta(d.Kind, d.Meta); err != nil {
		return invalid("Invalid Service Meta: %v", err)
	}
	if isUnspecifiedAddress(d.Address) {
		return invalid("Invalid service address")
	}
	if err := d.Weights.validate(); err != nil {
		return invalid("Invalid Weights: %v", err)
	}
	for _, c := range d.AllChecks() {
		if err := c.Validate(); err != nil {
			return invalid("Invalid check: %v", err)
		}
	}
	if err := d.Instance("").ValidatePorts(); err != nil {
		return invalid("Invalid Ports: %v", err)
	}
	if err := d.validateKind(); err != nil {
		return invalid("Validation failed: %v", err)
	}
	if d.Connect != nil && d.Connect.SidecarService != nil {
		return d.validateSidecar(d.Connect.SidecarService)
	}
	return nil
}

// validateSidecar checks a sidecar definition before the agent sets its defaults.
func (d *ServiceDefinition) validateSidecar(s *ServiceDefinition) error {
	if s.ID != "" {
		return invalid("Invalid SidecarService: sidecar service ID can not be specified")
	}
	if s.Connect != nil && s.Connect.SidecarService != nil {
		return invalid("Invalid SidecarService: sidecar service definitions can't be nested")
	}
	for _, c := range s.AllChecks() {
		if err := c.Validate(); err != nil {
			return invalid("Invalid check: %v", err)
		}
	}
	return nil
}

// AllChecks returns Check, unless it is empty, followed by the non-nil entries of Checks.
func (d *ServiceDefinition) AllChecks() []*CheckDefinition {
	var all []*CheckDefinition
	if d.Check != nil && !d.Check.empty() {
		all = append(all, d.Check)
	}
	for _, c := range d.Checks {
		if c != nil {
			all = append(all, c)
		}
	}
	return all
}

func (w *Weights) validate() error {
	switch {
	case w == nil:
		return nil
	case w.Passing < 1:
		return fmt.Errorf("Passing must be greater than 0")
	case w.Warning < 0:
		return fmt.Errorf("Warning must be greater or equal than 0")
	case w.Passing > maxWeight || w.Warning > maxWeight:
		return fmt.Errorf("DNS Weight must be between 0 and 65535")
	}
	return nil
}

// isUnspecifiedAddress reports whether address is a wildcard, on which a service can listen but cannot be reached.
func isUnspecifiedAddress(address string) bool {
	return address == "0.0.0.0" || address == "::" || address == "[::]"
}

// validateMeta checks the metadata of a service of the given kind. Its errors use Consul's texts.
func validateMeta(kind string, meta map[string]string) error {
	if len(meta) > MaxMetaPairs {
		return fmt.Errorf("Node metadata cannot contain more than %d key/value pairs", MaxMetaPairs)
	}
	for _, k := range slices.Sorted(maps.Keys(meta)) {
		if kind == MeshGatewayKind && k == federationMeta {
			continue
		}
		if err := validatePair(k, meta[k]); err != nil {
			return fmt.Errorf("Couldn't load metadata pair ('%s', '%s'): %w", k, meta[k], err)
		}
	}
	return nil
}

func validatePair(key, value string) error {
	switch {
	case key == "":
		return fmt.Errorf("Key cannot be blank")
	case strings.ContainsFunc(key, func(c rune) bool { return !isMetaKeyRune(c) }):
		return fmt.Errorf("Key contains invalid characters")
	case len(key) > maxMetaKey:
		return fmt.Errorf("Key is too long (limit: %d characters)", maxMetaKey)
	case strings.HasPrefix(key, reservedMeta):
		return fmt.Errorf("Key prefix '%s' is reserved for internal use", reservedMeta)
	case len(value) > maxMetaValue:
		return fmt.Errorf("Value is too long (limit: %d characters)", maxMetaValue)
	}
	return nil
}

func isMetaKeyRune(c rune) bool {
	return c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || c == '_' || c == '-'
}

func (d *ServiceDefinition) validateKind() error {
	if d.Connect != nil && d.Connect.SidecarService != nil && d.Kind != "" {
		return errorList{fmt.Sprintf("A %s cannot have a sidecar service defined", d.Kind)}
	}
	return d.Instance("").validate()
}

// validate checks the fields that the instance's kind requires.
func (i *Instance) validate() error {
	noListener := i.Port == 0 && i.SocketPath == ""
	switch i.Kind {
	case ConnectProxy:
	case MeshGatewayKind, TerminatingGateway:
		if i.Port == 0 {
			return errorList{fmt.Sprintf("Port must be non-zero for a %s", i.Kind)}
		}
		return nil
	default:
		if i.Connect.Native && noListener {
			return errorList{"Port or SocketPath must be set for a Connect native service."}
		}
		return nil
	}
	var errs errorList
	if noListener {
		errs = append(errs, "Port or SocketPath must be set for a connect-proxy")
	}
	switch i.Proxy.DestinationServiceName {
	case "":
		errs = append(errs, "Proxy.DestinationServiceName must be non-empty for Connect proxy services")
	case "*":
		errs = append(errs, "Proxy.DestinationServiceName must not be a wildcard for Connect proxy services")
	}
	if i.Connect.Native {
		errs = append(errs, "A Proxy cannot also be Connect Native, only typical services")
	}
	errs = append(errs, validateUpstreams(i.Proxy.Upstreams)...)
	if len(errs) == 0 {
		return nil
	}
	return errs
}

func validateUpstreams(upstreams []Upstream) errorList {
	var errs errorList
	seen := map[string]bool{}
	for _, u := range upstreams {
		if len(errs) > inputlimit.MaxErrors {
			break
		}
		if err := u.validate(); err != "" {
			errs = append(errs, err)
			continue
		}
		if u.CentrallyConfigured {
			continue
		}
		if address := u.listener(); seen[address] {
			errs = append(errs, fmt.Sprintf("upstreams cannot contain duplicates by local bind address and port or unix path; %q is specified twice", address))
		} else {
			seen[address] = true
		}
	}
	return errs
}

func (u *Upstream) validate() string {
	switch {
	case u.DestinationType != "" && u.DestinationType != "service" && u.DestinationType != "prepared_query":
		return fmt.Sprintf("unknown upstream destination type: %q", u.DestinationType)
	case u.DestinationName == "":
		return "upstream destination name cannot be empty"
	case u.DestinationName == "*" && !u.CentrallyConfigured:
		return "upstream destination name cannot be a wildcard"
	case u.LocalBindPort == 0 && u.LocalBindSocketPath == "" && !u.CentrallyConfigured:
		return "upstream local bind port or local socket path must be defined and nonzero"
	}
	return ""
}

// listener returns the socket path or host:port on which the proxy listens for the upstream.
func (u *Upstream) listener() string {
	if u.LocalBindSocketPath != "" {
		return u.LocalBindSocketPath
	}
	address := u.LocalBindAddress
	if address == "" {
		address = "127.0.0.1"
	}
	return fmt.Sprintf("%s:%d", address, u.LocalBindPort)
}

// An errorList reports several validation errors as one.
type errorList []string

func (s errorList) Error() string { return inputlimit.FormatErrors(s) }

// ValidateMeta checks metadata against the limits for nodes and services.
func ValidateMeta(meta map[string]string) error { return validateMeta("", meta) }
