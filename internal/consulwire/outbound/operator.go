package outbound

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"lictor/catalog/coordinate"
	"lictor/gossip"
	"lictor/gossip/userevent"
	"lictor/internal/acl"
	wire "lictor/internal/consulwire"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/raftstore"
	"lictor/raftstore/autopilot"
)

var operatorCalls = []namedTranslation{
	forMethod(raftstore.LeaderMethod, withoutArgs[string]("Status.Leader")),
	forMethod(raftstore.PeersMethod, withoutArgs[[]string]("Status.Peers")),
	forMethod(coordinate.NamesMethod, withoutArgs[[]string]("Catalog.ListDatacenters")),
	forMethod(coordinate.DatacentersMethod, withoutArgs[[]coordinate.Datacenter]("Coordinate.ListDatacenters")),
	forMethod(raftstore.ConfigurationMethod, readRaftConfiguration),
	forMethod(raftstore.RemovePeerMethod, removeRaftPeer),
	forMethod(autopilot.GetConfigMethod, func(ctx context.Context, c *call, opts *state.ReadOptions) (autopilot.Config, error) {
		return invoke[autopilot.Config](ctx, c, "Operator.AutopilotGetConfiguration", c.withOptions(*opts).QueryRequest)
	}),
	forMethod(autopilot.SetConfigMethod, setAutopilotConfig),
	forMethod(autopilot.StateMethod, readAutopilotState),
	forMethod(gossip.KeyringMethod, applyKeyring),
	forMethod(userevent.FireMethod, fireEvent),
}

// withoutArgs translates a method whose reply needs no conversion.
func withoutArgs[R any](method string) func(context.Context, *call, *struct{}) (R, error) {
	return func(ctx context.Context, c *call, _ *struct{}) (R, error) {
		return invoke[R](ctx, c, method, c.Request)
	}
}

// KnowsLeader reports whether the server's datacenter has a leader, as far as that server knows.
func (c *Client) KnowsLeader(ctx context.Context) (bool, error) {
	call := c.newCall(rpc.Header{}, state.ReadOptions{})
	address, err := invoke[string](ctx, call, "Status.Leader", call.Request)
	return address != "", err
}

func readRaftConfiguration(ctx context.Context, c *call, _ *struct{}) (raftstore.Configuration, error) {
	reply, err := invoke[wire.RaftConfigurationReply](ctx, c, "Operator.RaftGetConfiguration", wire.QueryRequest{Request: c.Request, AllowStale: c.direct})
	return raftstore.Configuration{Index: reply.Index, Servers: wire.ConvertRows(reply.Servers, func(s wire.RaftServer) raftstore.Server {
		return raftstore.Server{ID: s.ID, Name: s.Node, Address: s.Address, Voter: s.Voter, Leader: s.Leader, LastIndex: s.LastIndex}
	})}, err
}

func removeRaftPeer(ctx context.Context, c *call, p *raftstore.Peer) (struct{}, error) {
	method := "Operator.RaftRemovePeerByAddress"
	if p.ID != "" {
		method = "Operator.RaftRemovePeerByID"
	}
	return struct{}{}, c.send(ctx, method, wire.RaftPeerRequest{Request: c.Request, ID: p.ID, Address: p.Address})
}

func setAutopilotConfig(ctx context.Context, c *call, s *autopilot.SetConfig) (bool, error) {
	s.Config.ModifyIndex = s.Index
	stored, err := invoke[bool](ctx, c, "Operator.AutopilotSetConfiguration", wire.AutopilotSetRequest{Request: c.Request, Config: s.Config, CAS: s.CAS})
	return stored || !s.CAS, err
}

func readAutopilotState(ctx context.Context, c *call, _ *struct{}) (autopilot.State, error) {
	reply, err := invoke[wire.AutopilotHealthReply](ctx, c, "Operator.ServerHealth", c.Request)
	cluster := autopilot.State{Healthy: reply.Healthy, FailureTolerance: reply.FailureTolerance}
	for _, s := range reply.Servers {
		server := autopilot.ServerState{Role: autopilot.RoleNonVoter, Healthy: s.Healthy, StableSince: s.StableSince,
			Member:   raftstore.Member{ID: s.ID, Name: s.Name, Address: s.Address, Version: s.Version, Status: gossip.Status(s.SerfStatus).String()},
			LogStats: raftstore.LogStats{LastContact: s.LastContact, LastTerm: s.LastTerm, LastIndex: s.LastIndex}}
		if s.Leader {
			server.Role, cluster.Leader = autopilot.RoleLeader, s.ID
		} else if s.Voter {
			server.Role = autopilot.RoleVoter
		}
		cluster.Servers = append(cluster.Servers, server)
	}
	slices.SortFunc(cluster.Servers, func(a, b autopilot.ServerState) int { return cmp.Compare(a.ID, b.ID) })
	return cluster, err
}

// applyKeyring covers the LAN pool alone for a local-only request. For any other, the server asks every datacenter itself.
func applyKeyring(ctx context.Context, c *call, r *gossip.KeyringRequest) ([]gossip.KeyringResponse, error) {
	args := wire.KeyringRequest{Request: c.Request, KeyringRequest: *r, Forwarded: r.LocalOnly}
	args.LocalOnly = false // Consul allows it only for lists
	reply, err := invoke[wire.KeyringReply](ctx, c, "Internal.KeyringOperation", args)
	if err != nil {
		return nil, err
	}
	var failures []string
	for _, pool := range reply.Responses {
		if pool.Error == "" {
			continue
		}
		failures = append(failures, pool.PoolName()+" error: "+pool.Error)
		for _, member := range slices.Sorted(maps.Keys(pool.Messages)) {
			failures = append(failures, member+": "+pool.Messages[member])
		}
	}
	if len(failures) > 0 {
		return nil, gossip.KeyringError(failures)
	}
	return wire.ConvertRows(reply.Responses, func(pool wire.KeyringPool) gossip.KeyringResponse { return pool.KeyringResponse }), nil
}

// fireEvent prepares the event as a Lictor server would, and has the Consul server authorize and broadcast it.
func fireEvent(ctx context.Context, c *call, e *userevent.Event) (userevent.Event, error) {
	var payload []byte
	encoder := userevent.Service{Broadcast: func(_ string, encoded []byte) error {
		payload = encoded
		return nil
	}}
	fired, err := encoder.Fire(ctx, acl.AllowAll(), e)
	if err != nil {
		return fired, err
	}
	return fired, c.send(ctx, "Internal.EventFire", wire.EventFireRequest{Request: c.Request, AllowStale: true, Name: e.Name, Payload: payload})
}
