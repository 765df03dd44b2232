package server

import "lictor/internal/federationstate"

// GatewayFederation reports whether WAN federation through mesh gateways is in effect on this server: its configuration asks for it,
// and the datacenter uses the feature. It is cheap and safe to call at any time, and false until Open has loaded the state.
func (s *Server) GatewayFederation() bool {
	if !s.Settings.WantsGatewayFederation() {
		return false
	}
	db := s.openState.Load()
	return db != nil && federationstate.Enabled(db.ReadUnwatched())
}
