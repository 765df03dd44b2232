package consulwire

import "lictor/catalog"

// These functions convert the catalog rows in a Consul server's replies to the form that a Lictor server's queries return. They
// may modify their arguments.

func nonNil[T any](list []T) []T {
	if list == nil {
		return []T{}
	}
	return list
}

// fromCatalogProxy drops the optional blocks that are empty.
func fromCatalogProxy(p catalog.Proxy) catalog.Proxy {
	p.TransparentProxy, p.AccessLogs = omitZeroBlock(p.TransparentProxy), omitZeroBlock(p.AccessLogs)
	return p
}

func fromCatalogService(s *catalogService) *catalog.Instance {
	if s == nil {
		return nil
	}
	return &catalog.Instance{
		Kind: s.Kind, ID: s.ID, Service: s.Service, Tags: s.Tags, Address: s.Address, TaggedAddresses: s.TaggedAddresses,
		Meta: s.Meta, Port: s.Port, Ports: s.Ports, SocketPath: s.SocketPath, Weights: s.Weights, EnableTagOverride: s.EnableTagOverride,
		Proxy: fromCatalogProxy(s.Proxy), Connect: catalog.Connect{Native: s.Connect.Native}, PeerName: s.PeerName, Locality: s.Locality,
		CreateIndex: s.CreateIndex, ModifyIndex: s.ModifyIndex,
	}
}

// instanceOn converts a service of a node. It never returns nil.
func instanceOn(node string, s *catalogService) *catalog.Instance {
	if s == nil {
		s = new(catalogService)
	}
	i := fromCatalogService(s)
	i.Node = node
	return i
}

func fromCatalogCheck(c *catalogCheck) *catalog.Check {
	c.ServiceTags = nonNil(c.ServiceTags)
	return c
}

// fromQueryEntry keeps nil lists, as the results of prepared queries do.
func fromQueryEntry(e healthEntry) *catalog.Entry {
	if e.Node == nil {
		e.Node = new(catalogNode)
	}
	return &catalog.Entry{Node: e.Node, Service: instanceOn(e.Node.Node, e.Service), Checks: e.Checks}
}

func fromHealthEntry(e healthEntry) *catalog.Entry {
	entry := fromQueryEntry(e)
	entry.Service.Tags, entry.Checks = nonNil(entry.Service.Tags), nonNil(convertRows(entry.Checks, fromCatalogCheck))
	return entry
}

func fromCatalogServiceNode(n *catalogServiceNode) *catalog.ServiceNode {
	row := &n.ServiceNode
	row.ServiceTags, row.ServiceProxy, row.ServiceConnect = nonNil(row.ServiceTags), fromCatalogProxy(row.ServiceProxy), catalog.Connect{Native: n.ServiceConnect.Native}
	return row
}
