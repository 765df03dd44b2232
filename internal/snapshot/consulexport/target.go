package consulexport

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"reflect"

	"lictor/catalog"
	"lictor/catalog/preparedquery"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/foundation/consulversion"
	"lictor/internal/mesh/configentry"
	"lictor/internal/snapshot"
)

// VersionHeader is the HTTP response header that confirms the target version of an export.
const VersionHeader = "X-Lictor-Snapshot-Consul-Version"

// A Target is the Consul cluster that an export is for. Without a version, the export is for Consul 1.21.
type Target struct {
	Version    consulversion.Version
	Datacenter string
}

// ParseVersion parses a target version.
func ParseVersion(text string) (consulversion.Version, error) {
	v, err := consulversion.Parse(text)
	if err == nil && v.TooOld() {
		err = fmt.Errorf("cannot export for Consul %s: the oldest supported version is %s", v, consulversion.Oldest)
	}
	return v, err
}

// Meta is the meta.json of an export with a target version. A restore ignores the additional fields.
type Meta struct {
	snapshot.Meta
	Configuration RaftConfiguration // of the Lictor servers
	ConsulVersion string
	Datacenter    string
	Clients       []Client `json:",omitempty"` // see Export.SetClients
}

// A Client is a client agent, with its LAN gossip address.
type Client struct {
	Name    string
	Address netip.AddrPort
}

// maxClients limits Meta.Clients. Consul needs to reach only one, and learns of the others from it.
const maxClients = 64

// SetClients records a random sample of the datacenter's live clients, for Consul to rejoin after a rollback. It reorders clients.
func (e *Export) SetClients(clients []Client) {
	rand.Shuffle(len(clients), func(i, j int) { clients[i], clients[j] = clients[j], clients[i] })
	e.meta.Clients = clients[:min(len(clients), maxClients)]
}

// A RaftConfiguration lists the servers of a Raft cluster, as a snapshot's metadata does.
type RaftConfiguration struct{ Servers []RaftServer }

// A RaftServer is a member of a RaftConfiguration.
type RaftServer struct {
	Suffrage int    // 0 for a voter
	ID       string // node ID
	Address  string
}

// fieldFeatures names the feature that a field belongs to. Config entries are dated by field name instead, and need a row
// only for a field in lictorOnly.
var fieldFeatures = map[reflect.Type]map[string]consulversion.Feature{
	reflect.TypeFor[catalog.Node](): {"Locality": consulversion.Locality},
	reflect.TypeFor[catalog.Instance](): {"Locality": consulversion.Locality, "SocketPath": consulversion.SocketPaths,
		"Ports": consulversion.NamedPorts},
	reflect.TypeFor[catalog.Proxy]():          {"LocalServiceSocketPath": consulversion.SocketPaths},
	reflect.TypeFor[catalog.Upstream]():       {"LocalBindSocketPath": consulversion.SocketPaths, "DestinationPeer": consulversion.Peering},
	reflect.TypeFor[preparedquery.Service]():  {"Peer": consulversion.Peering},
	reflect.TypeFor[preparedquery.Failover](): {"Targets": consulversion.FailoverTargets},
	reflect.TypeFor[preparedquery.Target]():   {"Peer": consulversion.FailoverToPeers},
	reflect.TypeFor[aclstore.AuthMethod](): {"MaxTokenTTL": consulversion.AuthMethodTokenOptions,
		"TokenLocality": consulversion.AuthMethodTokenOptions, "DisplayName": consulversion.AuthMethodTokenOptions},
	reflect.TypeFor[configentry.ServiceSettings](): {"MaxRequestHeadersKB": consulversion.RequestHeaderLimit},
	reflect.TypeFor[configentry.APIListener]():     {"MaxRequestHeadersKB": consulversion.RequestHeaderLimit},
}

// serviceKindFeatures has the kinds of services that the oldest version lacks.
var serviceKindFeatures = map[string]consulversion.Feature{
	catalog.IngressGateway: consulversion.Gateways, catalog.TerminatingGateway: consulversion.Gateways, catalog.APIGateway: consulversion.APIGateways,
}

// A downgrade rewrites the rows of a source for a target version. Where it cannot preserve an access rule, it denies the access.
type downgrade struct {
	*source
	version consulversion.Version
	omitted map[string]int
}

// isSet reports whether v holds anything but zero values and empty lists.
func isSet(v reflect.Value) bool {
	switch v.Kind() {
	case reflect.Pointer:
		return !v.IsNil() && (v.Elem().Kind() != reflect.Struct || isSet(v.Elem()))
	case reflect.Slice, reflect.Map:
		return v.Len() > 0
	case reflect.Struct:
		for i := range v.NumField() {
			if isSet(v.Field(i)) {
				return true
			}
		}
		return false
	}
	return !v.IsZero()
}
