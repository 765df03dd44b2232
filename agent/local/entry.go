package local

import (
	"bytes"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"time"

	"lictor/catalog"
	"lictor/internal/mesh/serviceconfig"
)

// A Source is the origin of a registration.
type Source string

// API registrations are persisted in the data directory. File registrations last as long as the configuration defines them.
const (
	API  Source = "remote"
	File Source = "local"
)

// An entry holds the sync state of a service or check.
type entry struct {
	token      string // registration token, or ""; never a copy of an agent token: see tokens.go
	source     Source
	revision   uint64 // increases with each change, so that a write of an older state cannot mark the entry as synced
	deleted    bool   // deregistered here, perhaps not yet in the catalog
	remoteOnly bool   // in the catalog, but never registered here
	rejected   bool   // the servers rejected the write of this revision
	markOnly   bool   // the catalog differs only in the built-in proxy mark
	failure    error  // why the last write was rejected; nil once the entry is in sync
}

// A service is a registered service. Its row is copy-on-write, so readers may retain it.
type service struct {
	entry
	def       *catalog.ServiceDefinition
	row       *catalog.Instance
	checks    map[string]*check
	serial    uint64        // stays when the service is updated, and never returns after it is deregistered
	parent    string        // ID of the service that defined this sidecar
	changed   chan struct{} // closed when the service changes or is deregistered
	newTags   bool          // the tags of def have yet to reach the catalog, so EnableTagOverride does not apply
	withdrawn bool          // removed from the catalog by withdraw, and not written since
	lateTags  []lateTags    // of the latest writes with an unknown outcome

	remote  *catalog.Instance       // as last read from or written to the catalog; nil if unknown
	central *serviceconfig.Resolved // merged into row; nil until the servers have responded
	builtin *builtinProxy           // nil until a built-in proxy has watched the registration
}

// A check is a registered check. Its row is copy-on-write, so readers may retain it.
type check struct {
	entry
	def          *catalog.CheckDefinition
	row          *catalog.Check
	standalone   bool      // not part of its service's definition
	fromRequest  bool      // an API request added this definition since the agent started
	moved        bool      // the catalog has it under another service or the node, and it must be removed there first
	registered   time.Time // when it was last registered
	hash         []byte    // see definitionHash
	resumed      resumption
	generation   uint64      // increases when a status is adopted, to discard the results in flight
	hadOutput    bool        // this definition has had a result with output
	hasResult    bool        // an initial or inherited status is not a result
	failed       bool        // the last result was critical
	seenCritical bool        // the catalog is known to have the check as critical
	outputTimer  *time.Timer // set while the sync of an output change is deferred

	expires time.Time // when the TTL ends; zero until the check runs, unless it continues a TTL under another ID

	displacedFrom string // the ID that another check has taken from this one, or ""
	follows       string // the former ID of a renamed TTL check, whose heartbeats it also receives, or ""
	cannotRun     bool   // a stored check that this agent cannot run, and that stays critical
}

// A kind is the type of an entry.
type kind uint8

const (
	serviceKind kind = iota
	checkKind
	nodeKind // has no entry; used only in table.denied
)

// A key identifies an entry.
type key struct {
	kind kind
	id   string
}

// sameInstance reports whether a service is in sync. Tags are ignored with EnableTagOverride.
func sameInstance(local, remote *catalog.Instance) bool {
	return local.Kind == remote.Kind && local.Service == remote.Service &&
		local.Address == remote.Address && local.Port == remote.Port && local.SocketPath == remote.SocketPath &&
		local.EnableTagOverride == remote.EnableTagOverride &&
		local.Connect.Native == remote.Connect.Native && local.Connect.SidecarService == remote.Connect.SidecarService &&
		(local.EnableTagOverride || slices.Equal(local.Tags, remote.Tags)) &&
		slices.Equal(local.Ports, remote.Ports) && maps.Equal(local.Meta, remote.Meta) &&
		maps.Equal(local.TaggedAddresses, withoutVirtual(local, remote)) &&
		equal(local.Weights, remote.Weights) && equal(local.Locality, remote.Locality) &&
		sameProxy(&local.Proxy, &remote.Proxy)
}

// virtualAddress is the tagged address that servers assign to mesh services.
const virtualAddress = "consul-virtual"

func withoutVirtual(local, remote *catalog.Instance) map[string]catalog.ServiceAddress {
	_, added := remote.TaggedAddresses[virtualAddress]
	if _, own := local.TaggedAddresses[virtualAddress]; !added || own {
		return remote.TaggedAddresses
	}
	rest := maps.Clone(remote.TaggedAddresses)
	delete(rest, virtualAddress)
	return rest
}

func equal[T comparable](a, b *T) bool {
	return a == b || a != nil && b != nil && *a == *b
}

// sameCheck reports whether a check is in sync, ignoring its output.
func sameCheck(local, remote *catalog.Check) bool {
	return local.Name == remote.Name && local.Status == remote.Status && local.Notes == remote.Notes &&
		local.ServiceID == remote.ServiceID && local.Type == remote.Type && local.Interval == remote.Interval &&
		local.Timeout == remote.Timeout && local.ExposedPort == remote.ExposedPort
}

// sameNode reports whether the node is in sync.
func sameNode(local, remote *catalog.Node) bool {
	return remote != nil && local.ID == remote.ID && local.Address == remote.Address &&
		maps.Equal(local.TaggedAddresses, remote.TaggedAddresses) && maps.Equal(local.Meta, remote.Meta) &&
		reflect.DeepEqual(local.Locality, remote.Locality)
}

// sameProxy reports whether two proxy configurations are equal. It falls back to comparing JSON, because numbers change type on a
// round trip through the catalog.
func sameProxy(local, remote *catalog.Proxy) bool {
	if reflect.DeepEqual(local, remote) {
		return true
	}
	a, errA := json.Marshal(local)
	b, errB := json.Marshal(remote)
	return errA == nil && errB == nil && bytes.Equal(a, b)
}
