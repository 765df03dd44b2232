package catalog

import "lictor/internal/foundation/sys/heapsize"

// The rows of list queries refer to nodes, instances and checks of the state. These methods implement rowset.StateBacked, so that the
// result cache counts only what a query allocated.

// PrivateSize returns 0, because a list holds the stored node itself.
func (*Node) PrivateSize() int { return 0 }

// PrivateSize returns the size of the copy that withNonNilTags may have made.
func (c *Check) PrivateSize() int {
	if len(c.ServiceTags) > 0 {
		return 0
	}
	return heapsize.Shallow[Check]()
}

// PrivateSize returns the size of the entry, and of the copies that newEntry may have made.
func (e *Entry) PrivateSize() int {
	bytes := heapsize.Shallow[Entry]() + 8*cap(e.Checks)
	switch {
	case e.Service == nil:
	case e.Service.Kind != "": // central configuration may be merged into a copy of a proxy or gateway
		bytes += heapsize.Of(e.Service)
	case len(e.Service.Tags) == 0:
		bytes += heapsize.Shallow[Instance]()
	}
	for _, c := range e.Checks {
		if c != nil {
			bytes += c.PrivateSize()
		}
	}
	return bytes
}

// PrivateSize returns the size of the row without the strings and maps that it has from its node and instance.
func (s *ServiceNode) PrivateSize() int {
	if s.ServiceKind != "" { // as for an Entry
		return heapsize.Of(s)
	}
	return heapsize.Shallow[ServiceNode]()
}
