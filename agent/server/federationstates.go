package server

import (
	"net/netip"

	"lictor/gossip"
	"lictor/internal/federationstate"
)

func (s *Server) newFederationQueries() federationstate.Queries {
	return federationstate.Queries{Datacenter: s.Settings.Node.Datacenter, Configured: s.Settings.WantsGatewayFederation(), Members: s.exposedServers}
}

// exposedServers implements federationstate.Queries.Members. It includes failed servers, which may be restarting.
func (s *Server) exposedServers() (servers []federationstate.Server, changed <-chan struct{}) {
	changed = s.Router.Servers.Changed()
	for _, m := range s.LAN.OnePerID(s.LAN.Servers()) {
		if m.IsServer() && m.Status != gossip.StatusLeft {
			servers = append(servers, federationstate.Server{Node: m.Name, Address: netip.AddrPortFrom(m.Addr, uint16(m.Meta.Ports.Server)).String()})
		}
	}
	return servers, changed
}
