package configentry

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

//msgp:ignore exports
//go:generate go tool msgp -o exported_gen.go -tests=false -io=false

// ExportedQuery lists the services exported to peers. It requires mesh:read.
var ExportedQuery = rpc.Query[Exported, []*Export]{Name: "ConfigEntry.Exported", Feature: "listing exported services through a Lictor agent"}

// Exported is the request of ExportedQuery. A wildcard in exported-services expands to the whole catalog. Filter may select Service
// and Consumers.Peers.
type Exported struct{ Filter string }

// An Export is an exported service and its consumers.
type Export struct {
	Service   string
	Consumers Consumers
}

// Consumers lists peer names in sorted order.
type Consumers struct {
	Peers []string `json:",omitempty" msg:"Peers,allownil"`
}

// Exported serves ExportedQuery. The result is sorted by service name and is never nil.
func (s *Service) Exported(tx *state.Tx, az acl.Authorizer, q *Exported) ([]*Export, uint64, error) {
	if err := acl.Require(az, acl.Mesh, "", acl.Read); err != nil {
		return nil, 0, err
	}
	filter, err := catalog.NewFilter[*Export](q.Filter)
	if err != nil {
		return nil, 0, err
	}
	found, _, index := readExports(tx)
	rows, err := filter.Rows(tx.Work(), found.rows())
	if rows == nil {
		rows = []*Export{}
	}
	return rows, index, err
}

// readExports watches and returns the exports, with the wildcard expanded to the catalog, and the consumers of that wildcard.
func readExports(tx *state.Tx) (found exports, ofWildcard []Consumer, index uint64) {
	found, index = exports{}, KindsIndex(tx, ExportedServices)
	for _, service := range OrZero(content[Exports](&entryView{tx: tx}, ExportedServices, defaultName)).Services {
		names := []string{service.Name}
		if service.Name == wildcard {
			var catalogIndex uint64
			names, catalogIndex = catalog.ServiceNames(tx)
			ofWildcard, index = append(ofWildcard, service.Consumers...), max(index, catalogIndex)
		}
		found.add(names, service.Consumers)
	}
	return found, ofWildcard, index
}

// PeerExports watches and returns what peers get, sorted by service name. That is the result of ExportedQuery, except that the wildcard
// also covers RoutedNames for a peering in which both clusters have turned mesh traffic on.
func PeerExports(tx *state.Tx) ([]*Export, uint64) {
	found, consumers, index := readExports(tx)
	if len(consumers) == 0 {
		return found.rows(), index
	}
	meshes, at := catalog.PeerMeshes(tx)
	index = max(index, at)
	consumers = slices.DeleteFunc(consumers, func(c Consumer) bool {
		return !slices.ContainsFunc(meshes, func(m *catalog.PeerMesh) bool { return m.Peer == c.Peer && m.Trust != nil })
	})
	if len(consumers) > 0 {
		found.add(RoutedNames(tx), consumers)
		index = max(index, RoutedIndex(tx))
	}
	return found.rows(), index
}

// exports maps lower-case service names to their exports.
type exports map[string]*Export

func (x exports) add(names []string, consumers []Consumer) {
	for _, name := range names {
		for _, c := range consumers {
			if c.Peer == "" {
				continue
			}
			e := x[strings.ToLower(name)]
			if e == nil {
				e = &Export{Service: name}
				x[strings.ToLower(name)] = e
			}
			if !slices.Contains(e.Consumers.Peers, c.Peer) {
				e.Consumers.Peers = append(e.Consumers.Peers, c.Peer)
			}
		}
	}
}

func (x exports) rows() []*Export {
	rows := slices.SortedFunc(maps.Values(x), func(a, b *Export) int { return cmp.Compare(a.Service, b.Service) })
	for _, e := range rows {
		slices.Sort(e.Consumers.Peers)
	}
	return rows
}

// ExportedTo watches and returns the sorted names of the services exported to a peer. The consul service is never exported.
func ExportedTo(tx *state.Tx, peer string) (names []string, index uint64) {
	all, index := PeerExports(tx)
	for _, e := range all {
		if slices.Contains(e.Consumers.Peers, peer) && !strings.EqualFold(e.Service, "consul") {
			names = append(names, e.Service)
		}
	}
	return names, index
}

// ConsumersOf lists the peers to which a service is exported, by name or by the wildcard, whether or not they or it exist.
func (l *Lookup) ConsumersOf(service string) (peers []string) {
	for _, s := range OrZero(content[Exports](&l.entries, ExportedServices, defaultName)).Services {
		for _, c := range s.Consumers {
			if (s.Name == wildcard || strings.EqualFold(s.Name, service)) && c.Peer != "" && !strings.EqualFold(service, "consul") {
				peers = append(peers, c.Peer)
			}
		}
	}
	return peers
}

// PeersThroughGateways reports whether the mesh entry sets PeerThroughMeshGateways.
func (l *Lookup) PeersThroughGateways() bool {
	return OrZero(OrZero(content[MeshSettings](&l.entries, Mesh, Mesh)).Peering).PeerThroughMeshGateways
}
