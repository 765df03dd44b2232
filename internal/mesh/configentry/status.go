package configentry

import "lictor/internal/state"

// statusOf returns the Status of an API gateway or route, or nil for other kinds.
func statusOf(c Content) *Status {
	switch c := c.(type) {
	case *Gateway:
		return &c.Status
	case *HTTPRoutes:
		return &c.Status
	case *TCPRoutes:
		return &c.Status
	}
	return nil
}

// inheritStatus copies the stored Status into the new content of e, so that writing an unchanged entry changes nothing.
func inheritStatus(tx *state.Tx, e *Entry, c Content) {
	if status := statusOf(c); status != nil {
		if old := statusOf(new(entryView).read(Find(tx, e.Kind, e.Name))); old != nil {
			*status = *old
		}
	}
}
