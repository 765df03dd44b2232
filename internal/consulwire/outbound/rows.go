package outbound

import wire "lictor/internal/consulwire"

import "lictor/catalog"

// These functions convert the catalog rows in a Consul server's replies to the form that a Lictor server's queries return. They
// may modify their arguments.

func nonNil[T any](list []T) []T {
	if list == nil {
		return []T{}
	}
	return list
}

// instanceOn converts a service of a node. It never returns nil.
func instanceOn(node string, s *wire.CatalogService) *catalog.Instance {
	if s == nil {
		s = new(wire.CatalogService)
	}
	i := wire.FromCatalogService(s)
	i.Node = node
	return i
}

func fromCatalogCheck(c *wire.CatalogCheck) *catalog.Check {
	c.ServiceTags = nonNil(c.ServiceTags)
	return c
}

// fromQueryEntry keeps nil lists, as the results of prepared queries do.
func fromQueryEntry(e wire.HealthEntry) *catalog.Entry {
	if e.Node == nil {
		e.Node = new(wire.CatalogNode)
	}
	return &catalog.Entry{Node: e.Node, Service: instanceOn(e.Node.Node, e.Service), Checks: e.Checks}
}

func fromHealthEntry(e wire.HealthEntry) *catalog.Entry {
	entry := fromQueryEntry(e)
	entry.Service.Tags, entry.Checks = nonNil(entry.Service.Tags), nonNil(wire.ConvertRows(entry.Checks, fromCatalogCheck))
	return entry
}

func fromCatalogServiceNode(n *wire.CatalogServiceNode) *catalog.ServiceNode {
	row := &n.ServiceNode
	row.NormalizePorts()
	row.ServiceTags, row.ServiceProxy, row.ServiceConnect = nonNil(row.ServiceTags), wire.FromCatalogProxy(row.ServiceProxy), catalog.Connect{Native: n.ServiceConnect.Native}
	return row
}
