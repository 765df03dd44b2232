package server

import (
	"context"
	"net/netip"
	"slices"
	"strings"

	"lictor/gossip"
	"lictor/internal/acl"
	"lictor/internal/federationstate"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/view"
)

func (s *Server) newFederationStates(log state.Log) *federationstate.Service {
	return &federationstate.Service{Datacenter: s.Settings.Node.Datacenter, Configured: s.Settings.WantsGatewayFederation(), Members: s.exposedServers,
		Log: log, Logger: s.Log.With("module", "agent.server.federation_state"), Primary: s.Settings.Primary(), Signer: s.TLS, Caller: s, Problems: s.Problems,
		Token: s.ReplicationToken, ReadPrimary: s.readPrimaryStates, IsAlive: s.directory.hasLiveServer, Interval: s.Settings.Federate.StateSyncInterval}
}

// readPrimaryStates implements federationstate.Service.ReadPrimary.
func (s *Server) readPrimaryStates(ctx context.Context, minIndex uint64) ([]*federationstate.State, uint64, error) {
	opts := &view.Options{Header: rpc.Header{Datacenter: s.Settings.Primary(), Token: s.ReplicationToken(), Agent: true}, MinIndex: minIndex}
	if minIndex == 0 {
		opts.Consistency = state.Consistent
	}
	states, err := view.Read(ctx, s.Views, federationstate.ListQuery, opts, struct{}{})
	if err != nil {
		return nil, 0, err
	}
	return states.Value(), states.Result.Index(), nil
}

// hasLiveServer implements federationstate.Service.IsAlive.
func (d *directory) hasLiveServer(datacenter string) bool {
	return d.wan != nil && slices.ContainsFunc(d.wan.Servers(), func(m gossip.Member) bool {
		return m.Status == gossip.StatusAlive && strings.EqualFold(m.Meta.Datacenter, datacenter)
	})
}

// forwardFederationStates makes a secondary datacenter forward reports and deletions to the primary.
func forwardFederationStates(r *rpc.Registry[acl.Authorizer]) {
	rpc.RouteToPrimary(r, federationstate.ReportMethod, func(context.Context, rpc.Header, *federationstate.Report) bool { return true })
	rpc.RouteToPrimary(r, federationstate.DeleteMethod, func(context.Context, rpc.Header, *string) bool { return true })
}

// exposedServers implements federationstate.Service.Members. It includes failed servers, which may be restarting.
func (s *Server) exposedServers() (servers []federationstate.Server, changed <-chan struct{}) {
	changed = s.Router.Servers.Changed()
	for _, m := range s.LAN.OnePerID(s.LAN.Servers()) {
		if m.IsServer() && m.Status != gossip.StatusLeft {
			servers = append(servers, federationstate.Server{Node: m.Name, Address: netip.AddrPortFrom(m.Addr, uint16(m.Meta.Ports.Server)).String()})
		}
	}
	return servers, changed
}
