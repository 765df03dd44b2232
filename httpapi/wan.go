package httpapi

import (
	"cmp"
	"maps"
	"slices"

	"lictor/catalog"
)

// wanTag is the key of the tagged address that translate_wan_addrs prefers.
const wanTag = "wan"

// useWAN reports whether translate_wan_addrs applies to results from a datacenter. Empty means the local one.
func (s *Server) useWAN(datacenter string) bool {
	return s.TranslateWAN && datacenter != "" && datacenter != s.Datacenter
}

// withWANAddresses returns a copy of a query result that uses WAN addresses and ports where they are registered.
// It returns nil if the result is not subject to translation. Results are shared between requests, so the
// original is never modified.
func withWANAddresses(result any) any {
	switch v := result.(type) {
	case catalog.Listing[*catalog.Node]:
		v.Rows = editCopies(v.Rows, setNodeWAN)
		return v
	case catalog.Listing[*catalog.ServiceNode]:
		v.Rows = editCopies(v.Rows, setServiceNodeWAN)
		return v
	case catalog.Listing[*catalog.Entry]:
		v.Rows = editCopies(v.Rows, setEntryWAN)
		return v
	case *catalog.NodeServiceList:
		return editCopy(v, func(c *catalog.NodeServiceList) {
			c.Node = editCopy(c.Node, setNodeWAN)
			c.Services = editCopies(c.Services, setInstanceWAN)
		})
	case *catalog.NodeServices:
		return editCopy(v, func(c *catalog.NodeServices) {
			c.Node = editCopy(c.Node, setNodeWAN)
			c.Services = maps.Clone(c.Services)
			for id, instance := range c.Services {
				c.Services[id] = editCopy(instance, setInstanceWAN)
			}
		})
	}
	return nil
}

// editCopy applies edit to a shallow copy of a shared value. Nil stays nil.
func editCopy[T any](shared *T, edit func(*T)) *T {
	if shared == nil {
		return nil
	}
	private := *shared
	edit(&private)
	return &private
}

// editCopies applies editCopy to each element. It preserves nil and empty slices, which differ in JSON.
func editCopies[T any](shared []*T, edit func(*T)) []*T {
	private := slices.Clone(shared)
	for i, element := range shared {
		private[i] = editCopy(element, edit)
	}
	return private
}

// The setters below modify their argument: call them only through editCopy or editCopies.

func setNodeWAN(n *catalog.Node) {
	n.Address = cmp.Or(n.TaggedAddresses[wanTag], n.Address)
}

func setInstanceWAN(i *catalog.Instance) {
	wan := i.TaggedAddresses[wanTag]
	i.Address, i.Port = cmp.Or(wan.Address, i.Address), cmp.Or(wan.Port, i.Port)
}

func setServiceNodeWAN(s *catalog.ServiceNode) {
	s.Address = cmp.Or(s.TaggedAddresses[wanTag], s.Address)
	wan := s.ServiceTaggedAddresses[wanTag]
	s.ServiceAddress, s.ServicePort = cmp.Or(wan.Address, s.ServiceAddress), cmp.Or(wan.Port, s.ServicePort)
}

func setEntryWAN(e *catalog.Entry) {
	e.Node, e.Service = editCopy(e.Node, setNodeWAN), editCopy(e.Service, setInstanceWAN)
}
