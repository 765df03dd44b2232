package server

import (
	"lictor/catalog"
	"lictor/internal/mesh/ca"
	"lictor/internal/peering"
	"lictor/kv/history"
)

// Features lists the server features that this version advertises in gossip: see raftstore.FeatureGate. Names are stored and
// must not change. Keep them short, since all gossip tags share 512 bytes.
func Features() []string {
	return []string{history.Feature, catalog.PortsFeature, ca.Feature, peering.Feature, catalog.SessionChecksFeature}
}

// advertisedFeatures returns the features of a server according to gossip.
func (d *Deps) advertisedFeatures(id string) []string {
	if id == d.NodeID {
		return Features()
	}
	for _, m := range d.LAN.Members() {
		if m.Meta.Server && m.Meta.ID == id {
			return m.Meta.ServerFeatures
		}
	}
	return nil
}
