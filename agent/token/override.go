package token

// An Override is a token that was set through the API. It is part of agent.Handoff.
type Override struct {
	Value      string
	Configured string // the configured token that it overrides
}

// Unpersisted returns the tokens that exist only in memory, by name.
func (s *Store) Unpersisted() map[string]Override {
	s.mu.Lock()
	defer s.mu.Unlock()
	overrides := map[string]Override{}
	for name, value := range s.fromAPI {
		if s.path == "" && value != "" && value != s.fromConfig[name] {
			overrides[name] = Override{value, s.fromConfig[name]}
		}
	}
	return overrides
}

// Restore sets the Unpersisted tokens of the previous process. As in a reload, a configured token that has changed wins.
func (s *Store) Restore(overrides map[string]Override) error {
	s.mu.Lock()
	fromConfig := s.fromConfig
	s.mu.Unlock()
	for name, o := range overrides {
		if configured, known := fromConfig[name]; !known || (configured != "" && configured != o.Configured) {
			continue
		}
		if err := s.Set(name, o.Value); err != nil {
			return err
		}
	}
	return nil
}
