package catalog

// This file holds the special cases for servers of release 0.1.0.

import (
	"slices"

	"lictor/internal/rpc"
)

// ProxyFieldsFeature stands for the proxy settings that DropUnsupported removes.
const ProxyFieldsFeature = "proxy-fields"

// DropUnsupported removes the proxy settings that version 0.1.0 cannot store, as long as such a server is a Raft peer.
// Otherwise servers would disagree on whether a write changed the row, and so on its ModifyIndex and on later
// check-and-set operations. Anti-entropy restores the settings after the upgrade.
func (s *Service) DropUnsupported(i *Instance) {
	p := &i.Proxy
	central := func(u Upstream) bool { return u.CentrallyConfigured }
	used := p.MutualTLSMode != "" || p.AccessLogs != nil || p.EnvoyExtensions != nil || slices.ContainsFunc(p.Upstreams, central)
	if used && s.PeersSupport != nil && !s.PeersSupport(ProxyFieldsFeature) {
		p.MutualTLSMode, p.AccessLogs, p.EnvoyExtensions = "", nil, nil
		p.Upstreams = slices.DeleteFunc(slices.Clone(p.Upstreams), central)
	}
}

// PeerQuery returns the name under which a query must be sent if its Peer is set. A 0.1.0 server, which would ignore Peer
// and return local rows, refuses that name. Queries with an Imported argument set that instead.
func PeerQuery[A comparable, R any](q rpc.Query[A, R]) rpc.Query[A, R] {
	return rpc.Query[A, R]{Name: "Peer" + q.Name}
}

// ForPeer returns q if peer is "", and otherwise PeerQuery(q).
func ForPeer[A comparable, R any](q rpc.Query[A, R], peer string) rpc.Query[A, R] {
	if peer == "" {
		return q
	}
	return PeerQuery(q)
}
