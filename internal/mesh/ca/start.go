package ca

import (
	"errors"

	"lictor/internal/rpc"
	"lictor/internal/state"
)

// notStarted returns an error if there is no root because the configured provider has not started. It returns nil for the
// built-in provider with a valid configuration, whose root is created before requests are served.
func (s *Service) notStarted(tx *state.Tx) error {
	b := s.Bootstrap
	if b == nil || (b.err == nil && b.config.vault == nil) || activeRoot(tx) != nil {
		return nil
	}
	if b.err != nil {
		return rpc.Errorf(rpc.Internal, "the CA provider has not started: invalid connect.ca_provider or connect.ca_config: %v", b.err)
	}
	cause := errors.New("try again later")
	if last := s.startError.Load(); last != nil {
		cause = *last
	}
	return rpc.Errorf(rpc.Internal, "the Vault CA provider has not started: %v", cause)
}

// notInitialized returns the error for a request that needs a root while there is none.
func (s *Service) notInitialized() error {
	if err := s.notStarted(s.Log.DB().ReadUnwatched()); err != nil {
		return err
	}
	return errNotInitialized
}

// failedToStart reports whether err has left the configured provider without a root, and retains it for the CA's endpoints.
func (s *Service) failedToStart(err error) bool {
	if s.notStarted(s.Log.DB().ReadUnwatched()) == nil {
		return false
	}
	s.startError.Store(&err)
	return true
}

// signingState is loadState, but fails if the datacenter cannot sign.
func (s *Service) signingState(tx *state.Tx) (*caState, error) {
	current, err := loadState(tx)
	if err != nil {
		return nil, err
	}
	if current.root == nil {
		return nil, s.notInitialized()
	}
	if current.issuer == nil {
		_, err = ActiveIssuer(tx)
	}
	return current, err
}
