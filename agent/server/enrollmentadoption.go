package server

import (
	"slices"

	"lictor/gossip"
	"lictor/internal/enrollment"
	"lictor/internal/foundation/tlsconfig"
	"lictor/internal/rpc"
)

// checkAdoption implements enrollment.Config.CheckAdoption.
func (s *Server) checkAdoption(root string) error {
	trusted, verifiesName := s.TLS.ServerTrust()
	switch {
	case !s.Settings.ACL.Enabled || !s.LAN.Encrypted():
		return rpc.Errorf(rpc.Invalid, "enrollment needs ACLs and gossip encryption")
	case !verifiesName || !s.TLS.VerifiesIncoming(tlsconfig.RPC): // a client agent could replicate the signing key
		return rpc.Errorf(rpc.Invalid, "enrollment needs verify_incoming and verify_server_hostname in tls.internal_rpc on every server")
	case s.Settings.Primary() != "" || len(s.Settings.Federate.RetryJoin) > 0 || len(s.Federation.DatacenterNames()) > 1:
		return rpc.Errorf(rpc.Invalid, "enrollment does not support WAN federation or retry_join_wan: keep the current setup, or use cluster peering")
	case !slices.Equal(slices.Compact(trusted), []string{root}):
		return rpc.Errorf(rpc.Invalid, "the leader must trust this CA and no other: use the current CA, and finish any CA rotation first")
	}
	for _, m := range s.LAN.Servers() {
		if err := enrollment.ValidateNode(m.Name); err != nil && m.Status == gossip.StatusAlive {
			return rpc.Errorf(rpc.Invalid, "the server %q could not enroll: %v", m.Name, err)
		}
	}
	return nil
}
