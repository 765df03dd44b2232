package local

import "lictor/catalog"

// Registration returns a service as it was registered, without central configuration, and the token it was registered with ("" for
// the default token). The channel is closed when the service changes. If it is not registered, the row is nil and the channel
// is closed at the next registration of any service.
func (s *State) Registration(id string) (row *catalog.Instance, token string, changed <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.table.service(id)
	if e == nil {
		return nil, "", s.table.registered
	}
	return instanceOf(e.def, s.Node.Node), e.token, e.changed
}
