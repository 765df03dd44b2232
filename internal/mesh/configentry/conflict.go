package configentry

import (
	"errors"
	"fmt"

	"lictor/internal/acl"
)

// A conflict is a requirement of one entry that another does not meet. Its text is Consul's, which clients match. The service adds
// the cause with explainConflict, because only the service knows which entries the token may read.
type conflict struct {
	error
	dependent *Entry // has the requirement
	provider  string // the kind of entry that has to meet it
	remedy    string // what to change in the provider; it names only services that the text names
}

func (c *conflict) Unwrap() error { return c.error }

// explainConflict adds the cause to an error that refuses the change of an entry: the dependent if the changed entry is the provider,
// and otherwise the remedy. It returns any other error as it is.
func explainConflict(err error, az acl.Authorizer, kind, name string) error {
	c, isConflict := errors.AsType[*conflict](err)
	if !isConflict {
		return err
	}
	isProvider := kind == c.provider || (kind == ProxyDefaults && c.provider == ServiceDefaults)
	switch d := c.dependent; {
	case !isProvider, d == nil, d.Key() == key(kind, name):
		return fmt.Errorf("%w; %s", err, c.remedy)
	case authorize(az, d.Kind, d.Name, acl.Read) != nil:
		return fmt.Errorf("%w; this conflicts with an entry of kind %s that the token cannot read", err, d.Kind)
	default:
		return fmt.Errorf("%w; this conflicts with the %s entry %q: change or delete that entry first", err, d.Kind, d.Name)
	}
}

// needsL7 marks err as the refusal of an entry that works only if the service has an L7 protocol.
func needsL7(err error, dependent *Entry, service string) error {
	remedy := fmt.Sprintf(`set Protocol to "http", "http2" or "grpc" in a service-defaults entry named %q`, service)
	return &conflict{err, dependent, ServiceDefaults, remedy}
}

func errNotL7(intentions *Entry, service, protocol string) error {
	err := invalidf("service %q has protocol %q, which is incompatible with L7 intentions permissions", service, protocol)
	return needsL7(err, intentions, service)
}

func errNotRoutable(routing *Entry, service, protocol string) error {
	err := invalidf("discovery chain %q uses a protocol %q that does not permit advanced routing or splitting behavior", service, protocol)
	return needsL7(err, routing, service)
}

func errListenerProtocol(gateway *Entry, service, protocol, listenerProtocol string) error {
	err := invalidf("service %q has protocol %q, which does not match defined listener protocol %q", service, protocol, listenerProtocol)
	remedy := fmt.Sprintf("set the same Protocol in the listener and in a service-defaults entry named %q", service)
	return &conflict{err, gateway, ServiceDefaults, remedy}
}

func errNoSubset(dependent *Entry, service, subset string) error {
	err := invalidf("service %q does not have a subset named %q", service, subset)
	remedy := fmt.Sprintf("add it to the Subsets of a service-resolver entry named %q", service)
	return &conflict{err, dependent, ServiceResolver, remedy}
}

// errCrossDatacenter refuses a setting of an exported service's resolver.
func errCrossDatacenter(exports *Entry, service, setting string) error {
	err := invalidf("peer exported service %q contains cross-datacenter %s", service, setting)
	remedy := fmt.Sprintf("remove it from the service-resolver entry %q", service)
	return &conflict{err, exports, ServiceResolver, remedy}
}
