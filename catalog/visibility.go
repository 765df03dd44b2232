package catalog

import (
	"lictor/internal/acl"
	"lictor/internal/state"
)

// Tags and node metadata select rows before Source.Readable sees them, which keeps the shared lists small. The "filtered by ACLs"
// flag would then reveal whether a hidden row matches. A token from which rows can be hidden therefore gets its own list, which
// skips only the readable rows that do not match.

func readsAllNodes(az acl.Authorizer) bool { return az.Allow(acl.Node, "", acl.ReadAll) }

func readsAllServices(az acl.Authorizer) bool { return az.Allow(acl.Service, "", acl.ReadAll) }

func readsCatalog(az acl.Authorizer) bool { return readsAllNodes(az) && readsAllServices(az) }

// selectsHidden reports whether tags or node metadata could match a row that the token may not read.
func selectsHidden(az acl.Authorizer, tags List, meta Pairs) bool {
	return (tags != "" || !meta.empty()) && !readsCatalog(az)
}

// nearHidden reports whether a client sorts by the distance from a node that it may not read. The order would reveal that
// the node exists, and where.
func nearHidden(az acl.Authorizer, near string, named bool) bool {
	return named && !az.Allow(acl.Node, near, acl.Read)
}

// readAccess is the access needed for a row that is local, or imported from a peer.
func readAccess(peer string) acl.Access {
	if peer != "" {
		return acl.ReadImported
	}
	return acl.Read
}

// Readable reports whether a token may read the node.
func (n *Node) Readable(az acl.Authorizer) bool {
	return az.Allow(acl.Node, n.Node, readAccess(n.PeerName))
}

// Readable reports whether a token may read both the node and the service.
func (e *Entry) Readable(az acl.Authorizer) bool {
	return e.Node.Readable(az) && az.Allow(acl.Service, e.Service.Service, readAccess(e.Node.PeerName))
}

// Readable reports whether a token may read the check's node, and its service if it has one.
func (c *Check) Readable(az acl.Authorizer) bool {
	access := readAccess(c.PeerName)
	return az.Allow(acl.Node, c.Node, access) && (c.ServiceName == "" || az.Allow(acl.Service, c.ServiceName, access))
}

// Readable reports whether a token may read the service behind the gateway. If only a wildcard links the two, the name comes
// from the catalog, so node rules apply too.
func (g *GatewayService) Readable(tx *state.Tx, az acl.Authorizer) bool {
	return az.Allow(acl.Service, g.Service.Name, acl.Read) && !(g.FromWildcard && OnlyOnHiddenNodes(tx, az, g.Service.Name))
}

// OnlyOnHiddenNodes reports whether a service has instances or sidecar proxies, but none on a node that the token may read.
// It watches the instances that decide this.
func OnlyOnHiddenNodes(tx *state.Tx, az acl.Authorizer, service string) bool {
	if readsAllNodes(az) {
		return false
	}
	found := false
	for _, index := range []string{"service", "connect"} {
		for i := range instances.Each(tx.Unwatched(), index, state.FoldKey(service)) {
			if az.Allow(acl.Node, i.Node, acl.Read) {
				instances.Get(tx, i.key())
				return false
			}
			found = true
		}
	}
	instances.First(tx, "service", state.FoldKey(service))
	instances.First(tx, "connect", state.FoldKey(service))
	return found
}
