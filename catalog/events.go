package catalog

// Catalog commands emit these events with state.Tx.Emit, so that dependent rows such as sessions can be removed in the same
// transaction. Names have the letter case with which they were registered.

// NodeRemoved reports that a node was removed. Its instances and checks have their own events.
type NodeRemoved struct{ Node string }

// ServiceRemoved reports that an instance was removed, or was registered again under another service name.
type ServiceRemoved struct{ Node, ServiceID, Service string }

// CheckRemoved reports that a check was removed.
type CheckRemoved struct{ Node, CheckID string }

// CheckCritical reports that a check became critical.
type CheckCritical struct{ Node, CheckID string }
