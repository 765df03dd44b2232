package stream

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"lictor/catalog"
	"lictor/internal/mesh/ca"
	"lictor/internal/peering"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// A meshImporter validates what a peer says about its mesh.
type meshImporter struct {
	log        state.Log
	peer       string
	datacenter string          // of this cluster
	trusted    bool            // this stream has brought the peer's roots
	received   map[string]bool // by the lower-case names of the stored services: whether this stream has brought it
}

func newMeshImporter(log state.Log, p *peering.Peering) meshImporter {
	in := meshImporter{log: log, peer: p.Name, received: map[string]bool{}}
	services, _ := catalog.PeerServices(log.DB().ReadUnwatched(), p.Name)
	for s := range services {
		in.received[strings.ToLower(s.Service)] = false
	}
	return in
}

// changes returns what an update changes, or nil. A full sync without roots means that the peer has mesh traffic off, or is older.
func (in *meshImporter) changes(u *update) (*peering.MeshImport, error) {
	c, tx := new(peering.MeshImport), in.log.DB().ReadUnwatched()
	if u.Mesh != nil {
		if err := in.decodePeer(tx, u.Mesh, c); err != nil {
			return nil, err
		}
		if err := in.decodeServices(tx, u.Mesh, c); err != nil {
			return nil, err
		}
	}
	if u.Synced || len(in.received) > maxServices {
		c.HasPeer = c.HasPeer || !in.trusted
		in.dropStale(c)
	}
	if len(in.received) > maxServices {
		return nil, fmt.Errorf("the peer exports more than %d mesh services", maxServices)
	}
	if old := catalog.FindPeerMesh(tx, in.peer); old != nil && reflect.DeepEqual(old.Trust, c.Trust) && slices.Equal(old.Gateways, c.Gateways) {
		c.HasPeer, c.Trust, c.Gateways = false, nil, nil
	}
	if !c.HasPeer && len(c.Put)+len(c.Delete) == 0 {
		return nil, nil
	}
	return c, nil
}

func (in *meshImporter) dropStale(c *peering.MeshImport) {
	for name, received := range in.received {
		if !received {
			c.Delete = append(c.Delete, name)
			delete(in.received, name)
		}
	}
	slices.Sort(c.Delete)
}

func (in *meshImporter) decodePeer(tx *state.Tx, u *meshUpdate, c *peering.MeshImport) (err error) {
	if !u.HasPeer {
		return nil
	}
	c.HasPeer, in.trusted = true, len(u.Trust) > 0
	if !in.trusted {
		clear(in.received)
		return nil
	}
	if c.Trust, err = decodeValid(u.Trust, peering.MaxTrustSize, peering.ValidateTrust); err != nil {
		return err
	}
	isOwn := func(domain string) bool { return strings.EqualFold(domain, ca.TrustDomainOf(tx)) }
	if strings.EqualFold(c.Trust.Datacenter, in.datacenter) && slices.ContainsFunc(c.Trust.TrustDomains, isOwn) {
		return errors.New("the peer has the trust domain and datacenter of this cluster")
	}
	if err := peering.ValidateGatewayCount(len(u.Gateways)); err != nil {
		return err
	}
	for _, b := range u.Gateways {
		g, err := decodeValid(b, peering.MaxGatewaySize, peering.ValidateGateway)
		if err != nil {
			return err
		}
		c.Gateways = append(c.Gateways, *g)
	}
	return nil
}

func (in *meshImporter) decodeServices(tx *state.Tx, u *meshUpdate, c *peering.MeshImport) error {
	if len(u.Put) > 0 && !in.trusted {
		return errors.New("the peer lists services without CA roots")
	}
	seen := map[string]bool{}
	for _, name := range u.Delete {
		name = strings.ToLower(name)
		if _, stored := in.received[name]; stored {
			c.Delete, seen[name] = append(c.Delete, name), true
			delete(in.received, name)
		}
	}
	for _, b := range u.Put {
		s, err := decodeValid(b, peering.MaxServiceSize, peering.ValidateService)
		if err != nil {
			return err
		}
		name := strings.ToLower(s.Service)
		if seen[name] {
			return fmt.Errorf("duplicate service %q", s.Service)
		}
		seen[name], in.received[name] = true, true
		if old, _ := catalog.FindPeerService(tx, in.peer, name); !sameService(old, s) {
			c.Put = append(c.Put, *s)
		}
	}
	return nil
}

func sameService(a, b *catalog.PeerService) bool {
	return a != nil && a.Service == b.Service && a.Protocol == b.Protocol && a.Healthy == b.Healthy && slices.Equal(a.Targets, b.Targets)
}

func decodeValid[T any](b []byte, limit int, validate func(*T) error) (*T, error) {
	value := new(T)
	if len(b) > limit {
		return nil, fmt.Errorf("a value of %d bytes exceeds the limit of %d", len(b), limit)
	}
	if err := rpc.Decode(b, value); err != nil {
		return nil, err
	}
	return value, validate(value)
}
