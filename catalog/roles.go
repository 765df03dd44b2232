package catalog

import (
	"strings"

	"lictor/internal/state"
)

// The "roles" index says in which roles a service name is registered. It is Distinct, so a query that reads it is not evaluated
// again when a service merely gains, changes or loses an instance. FOLDED is NAME in lower case.
const (
	serviceRole  = "s" // Key(serviceRole, FOLDED, plainClass or nativeClass, NAME): an instance without a kind
	otherRole    = "o" // Key(otherRole, FOLDED): a proxy, a gateway or another kind
	meshRole     = "m" // Key(meshRole, FOLDED, NAME): the Destination of an instance
	upstreamRole = "u" // Key(upstreamRole, FOLDED, folded Destination): an upstream of an instance

	plainClass, nativeClass = "p", "n"
)

// roles returns an instance's keys in the "roles" index.
func (i *Instance) roles() (keys []string) {
	switch folded := strings.ToLower(i.Service); {
	case i.Kind != "":
		keys = append(keys, state.Key(otherRole, folded))
	case i.Connect.Native:
		keys = append(keys, state.Key(serviceRole, folded, nativeClass, i.Service))
	default:
		keys = append(keys, state.Key(serviceRole, folded, plainClass, i.Service))
	}
	if destination := i.Destination(); destination != "" {
		keys = append(keys, state.Key(meshRole, strings.ToLower(destination), destination))
		for _, u := range i.Proxy.Upstreams {
			keys = append(keys, state.FoldKey(upstreamRole, u.DestinationName, destination))
		}
	}
	return keys
}

// roleNames watches the keys with a prefix and returns their last parts.
func roleNames(tx *state.Tx, prefix ...string) (names []string) {
	for key := range instances.Distinct(tx, "roles", state.FoldKey(prefix...)) {
		key = key[:len(key)-1]
		names = append(names, key[strings.LastIndexByte(key, 0)+1:])
	}
	return names
}

// oneSpelling reduces adjacent names that differ only in case to the one that spelling reads from the service's instances.
func oneSpelling(tx *state.Tx, all []string, spelling func(tx *state.Tx, service string) string) (names []string) {
	ambiguous := 0
	for _, name := range all {
		switch last := len(names) - 1; {
		case last < 0 || state.FoldKey(names[last]) != state.FoldKey(name):
			names = append(names, name)
		case names[last] != name:
			ambiguous++
			names[last] = spelling(Narrow(tx, ambiguous, watchInstances), name)
		}
	}
	return names
}

func serviceSpelling(tx *state.Tx, service string) string {
	for i := range InstancesOf(tx, service) {
		if i.Kind == "" {
			return i.Service
		}
	}
	return service
}

func meshSpelling(tx *state.Tx, service string) string {
	for i := range MeshInstancesOf(tx, service) {
		return i.Destination()
	}
	return service
}

// ServiceNames watches and returns the sorted names of all services except gateways, proxies and "consul", with the index at which
// any instance last changed.
func ServiceNames(tx *state.Tx) ([]string, uint64) {
	return serviceNames(tx, serviceRole), InstancesIndex(tx)
}

// ServiceName returns the element of ServiceNames for one service, or "".
func ServiceName(tx *state.Tx, service string) string {
	return firstName(serviceNames(tx, serviceRole, service))
}

func serviceNames(tx *state.Tx, prefix ...string) []string {
	var names []string
	for _, name := range roleNames(tx, prefix...) {
		if strings.ToLower(name) != "consul" {
			names = append(names, name)
		}
	}
	return oneSpelling(tx, names, serviceSpelling)
}

// MeshServiceNames is ServiceNames for the services that have a sidecar proxy or a mesh-native instance.
func MeshServiceNames(tx *state.Tx) ([]string, uint64) {
	return oneSpelling(tx, MeshDestinations(tx), meshSpelling), InstancesIndex(tx)
}

// MeshServiceName returns the element of MeshServiceNames for one service, or "".
func MeshServiceName(tx *state.Tx, service string) string {
	return firstName(oneSpelling(tx, roleNames(tx, meshRole, service), meshSpelling))
}

// MeshDestinations watches and returns each Instance.Destination once. It lists a service once for each spelling.
func MeshDestinations(tx *state.Tx) []string { return roleNames(tx, meshRole) }

// RegisteredDownstreams watches and returns the lower-case names of the services whose proxies have an upstream of this name,
// of any type and datacenter.
func RegisteredDownstreams(tx *state.Tx, upstream string) []string {
	return roleNames(tx, upstreamRole, upstream)
}

func firstName(names []string) string {
	if len(names) == 0 {
		return ""
	}
	return names[0]
}

// Presence describes which instances a service has.
type Presence struct {
	Registered bool // any instance
	Plain      bool // an instance that is not a proxy, a gateway, mesh-native or a server
	Mesh       bool // a sidecar proxy or a mesh-native instance
}

// PresenceOf watches and returns the Presence of a service, with the index of its instances and proxies.
func PresenceOf(tx *state.Tx, service string) (Presence, uint64) {
	unwatched := tx.Unwatched()
	p := Presence{
		Registered: roleNames(tx, serviceRole, service) != nil || roleNames(tx, otherRole, service) != nil,
		Plain:      roleNames(unwatched, serviceRole, service, plainClass) != nil && !strings.EqualFold(service, "consul"),
		Mesh:       roleNames(tx, meshRole, service) != nil,
	}
	return p, max(watchIndex(unwatched, serviceIndex, service, instances.Name()), watchIndex(unwatched, connectIndex, service, instances.Name()))
}

// WatchPresence watches the Presence of all services.
func WatchPresence(tx *state.Tx) {
	for _, role := range []string{serviceRole, otherRole, meshRole} {
		for range instances.Distinct(tx, "roles", state.Key(role)) {
			break
		}
	}
}
