package server

import (
	"context"
	"strconv"
	"strings"

	"lictor/agent/config"
	"lictor/internal/acl"
	"lictor/internal/federationstate"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/raftstore"
)

// GatewayFederation reports whether WAN federation through mesh gateways is in effect on this server: its configuration asks for it,
// and the datacenter uses the feature. It is cheap and safe to call at any time, and false until Open has loaded the state.
func (s *Server) GatewayFederation() bool {
	return s.Settings.WantsGatewayFederation() && s.usesGatewayFeature()
}

func (s *Server) usesGatewayFeature() bool {
	db := s.openState.Load()
	return db != nil && federationstate.Enabled(db.ReadUnwatched())
}

// reportedSettings returns the settings that the servers compare. A server without config.GatewayFederationKey reports that only
// once the datacenter uses the feature, so that a leftover key on another server is no disagreement.
func (s *Server) reportedSettings() map[string]string {
	values := sharedSettings(s.Current())
	if wants := s.Settings.WantsGatewayFederation(); wants || s.usesGatewayFeature() {
		values[config.GatewayFederationKey] = strconv.FormatBool(wants)
	}
	return values
}

// enableGatewayFederation serves federationstate.EnableMethod. Every server must respond and be able to use the key.
func (s *services) enableGatewayFederation(ctx context.Context, az acl.Authorizer, _ *struct{}) (struct{}, error) {
	if err := acl.Require(az, acl.Operator, "", acl.Write); err != nil {
		return struct{}{}, err
	}
	if _, err := s.raft.Node.ReadBarrier(ctx, state.ReadOptions{}); err != nil {
		return struct{}{}, err
	}
	if federationstate.Enabled(s.raft.Node.DB().ReadUnwatched()) {
		return struct{}{}, nil
	}
	if err := s.checkGatewayFederation(ctx); err != nil {
		return struct{}{}, err
	}
	return struct{}{}, s.raft.Features.Require(ctx, federationstate.Feature)
}

func (s *services) checkGatewayFederation(ctx context.Context) error {
	const refused = "cannot enable WAN federation through mesh gateways: "
	settings := s.autopilot.CompareSettings(ctx)
	if names := settings.Lacking(config.GatewayFederationKey, "true"); len(names) > 0 {
		return rpc.Errorf(rpc.Invalid, refused+"%s is not set, or has no effect, on %s; correct the configuration and restart those servers",
			config.GatewayFederationKey, strings.Join(names, ", "))
	}
	if _, complete := settings.Reported(); !complete {
		return rpc.Errorf(rpc.Invalid, refused+"not all servers respond (%s); start or remove them first", strings.Join(settings.Unknown(), ", "))
	}
	return nil
}

// foundGatewayFederation enables the feature in a new datacenter, which has no cluster ID yet. A restore then replaces that decision
// with the one in a Lictor snapshot, and keeps it for a Consul snapshot.
func (l *leaderLoop) foundGatewayFederation(ctx context.Context) error {
	if !l.settings.WantsGatewayFederation() || raftstore.ClusterID(l.node.DB().ReadUnwatched()) != "" {
		return nil
	}
	err := l.services.raft.Features.Require(ctx, federationstate.Feature)
	if err == nil {
		l.log.Info("the new datacenter federates through mesh gateways", "key", config.GatewayFederationKey)
	}
	return err
}

// warnOfGatewayKeys is the leader task that warns while the configuration asks for the feature, and the datacenter does not use it.
func (l *leaderLoop) warnOfGatewayKeys(ctx context.Context) {
	if !l.settings.WantsGatewayFederation() {
		return
	}
	warned := false
	for {
		tx := l.node.DB().Read()
		enabled := federationstate.Enabled(tx)
		if !enabled && !warned {
			l.log.Warn(config.GatewayFederationKey + " and primary_gateways have no effect until you run lictor operator gateway-federation enable; " +
				"if the servers of all datacenters connect directly, remove these keys instead")
		}
		warned = !enabled
		if tx.Watch().Wait(ctx) != nil {
			return
		}
	}
}
