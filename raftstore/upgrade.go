package raftstore

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"lictor/internal/acl"
	"lictor/internal/foundation/release"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

//msgp:ignore UpgradeService
//go:generate go tool msgp -o upgrade_gen.go -tests=false -io=false

// The methods of lictor operator upgrade. Any server reports the status, because the leader is upgraded last.
var (
	UpgradeStatusMethod = rpc.Method[struct{}, UpgradeStatus]{Name: "Operator.UpgradeStatus", AnyServer: true, Idempotent: true, ReadOnly: true,
		Barrier: rpc.OwnBarrier, Class: rpc.ClassOperator}
	FinalizeUpgradeMethod = rpc.Method[struct{}, UpgradeStatus]{Name: "Operator.FinalizeUpgrade", Idempotent: true, Class: rpc.ClassOperator}
)

// FinalizeUpgrade finalizes the upgrade to a release. It is the stored row, which RequireRelease writes, and a command in old logs.
type FinalizeUpgrade struct{ Version string }

// FinalizedReleases holds the releases to which an upgrade was finalized.
var FinalizedReleases = state.NewTable("finalized-releases", func(f *FinalizeUpgrade) string { return f.Version })

// FinalizedFor reports whether the upgrade to a release or a later one is finalized. It reads only replicated state, so
// a command's Apply may depend on it.
func FinalizedFor(tx *state.Tx, version string) bool {
	for f := range FinalizedReleases.All(tx) {
		if release.AtLeast(f.Version, version) {
			return true
		}
	}
	return false
}

// Apply stores the finalization and requires its server feature.
func (f *FinalizeUpgrade) Apply(tx *state.Tx) (any, error) {
	FinalizedReleases.Insert(tx, f)
	return f.requirement().Apply(tx)
}

func (f *FinalizeUpgrade) requirement() *RequireFeature {
	return &RequireFeature{finalization(f.Version)}
}

// UpgradeStatus describes the upgrade of one datacenter.
type UpgradeStatus struct {
	Release       string          // of the server that responds
	Finalized     bool            // true if Release needs no further finalization
	OldestRelease string          // that the datacenter can roll back to
	Servers       []ServerRelease `msg:"Servers,allownil"`  // the Raft peers, and live servers that are not peers
	Features      []UsedFeature   `msg:"Features,allownil"` // those that have ended the rollback
	Pending       []string        `msg:"Pending,allownil"`  // features that wait for the finalization; only 0.12.0 lists any
	// Titles maps the names in Features and Pending to what the manual calls them.
	Titles map[string]string `msg:"Titles,omitempty" json:",omitempty"`
}

// A ServerRelease is a server's release according to gossip.
type ServerRelease struct {
	ID, Name, Address string
	Status            string // in gossip
	Release           string
	Leader            bool
	Peer              bool // false for a live server that the leader has not added to Raft
}

// A UsedFeature is a feature that the datacenter has used, and the oldest release that supports it.
type UsedFeature struct{ Name, Release string }

const (
	memberAlive = "alive"
	notInGossip = "unknown"

	finalizeProbeTimeout = 2 * time.Second
)

// An UpgradeService reports and finalizes upgrades. All fields are required.
type UpgradeService struct {
	Gate *FeatureGate
	// Members lists the servers that gossip knows.
	Members func() []Member
	// Probe fails unless a server responds to an RPC.
	Probe func(context.Context, rpc.Target) error
}

// Status serves UpgradeStatusMethod. It requires operator:read.
func (s *UpgradeService) Status(ctx context.Context, az acl.Authorizer, _ *struct{}) (UpgradeStatus, error) {
	if err := acl.Require(az, acl.Operator, "", acl.Read); err != nil {
		return UpgradeStatus{}, err
	}
	if _, err := s.Gate.Node.ReadBarrier(ctx, state.ReadOptions{}); err != nil {
		return UpgradeStatus{}, err
	}
	return s.status()
}

// Finalize serves FinalizeUpgradeMethod. It requires operator:write. If a finalization is pending, every server must be alive and support it.
func (s *UpgradeService) Finalize(ctx context.Context, az acl.Authorizer, _ *struct{}) (UpgradeStatus, error) {
	if err := acl.Require(az, acl.Operator, "", acl.Write); err != nil {
		return UpgradeStatus{}, err
	}
	if _, err := s.Gate.Node.ReadBarrier(ctx, state.ReadOptions{}); err != nil {
		return UpgradeStatus{}, err
	}
	if err := s.finalize(ctx); err != nil {
		return UpgradeStatus{}, err
	}
	return s.status()
}

// FinalizeNewCluster finalizes a new cluster if all its servers run this release.
// A new leader calls it before it gives the cluster an ID.
func (s *UpgradeService) FinalizeNewCluster(ctx context.Context) error {
	tx, log := s.Gate.Node.DB().ReadUnwatched(), s.Gate.Node.Log
	if ClusterID(tx) != "" {
		if !s.isFinalized(tx) {
			log.Info("the upgrade is not finalized; once a rollback is no longer needed, run lictor operator upgrade finalize")
		}
		return nil
	}
	err := s.finalize(ctx)
	if err != nil && rpc.CodeOf(err) == rpc.Invalid {
		log.Warn("the new cluster is not finalized; run lictor operator upgrade finalize later", "error", err)
		return nil
	}
	return err
}

// isFinalized reports whether the running release needs no finalization, or has had it.
func (s *UpgradeService) isFinalized(tx *state.Tx) bool {
	releases := s.Gate.Releases
	return !releases.Finalizable || FinalizedFor(tx, releases.Current)
}

// finalize requires that every server runs this release. Except in a new cluster, which has no ID yet, all must also be running.
func (s *UpgradeService) finalize(ctx context.Context) error {
	tx := s.Gate.Node.DB().ReadUnwatched()
	if s.isFinalized(tx) {
		return nil
	}
	servers, err := s.servers()
	if err != nil {
		return err
	}
	target := s.Gate.Releases.Current
	for _, server := range servers {
		name := cmp.Or(server.Name, server.ID)
		if ClusterID(tx) != "" {
			if err := s.checkRunning(ctx, server); err != nil {
				return rpc.Errorf(rpc.Invalid, "cannot finalize the upgrade: %s; start or remove it first", err)
			}
		}
		if !s.Gate.supports(server.ID, finalization(target)) {
			return rpc.Errorf(rpc.Invalid, "cannot finalize the upgrade to %s: the release of server %s is %s; upgrade or remove it first",
				target, name, server.Release)
		}
	}
	return s.Gate.Require(ctx, finalization(target))
}

// checkRunning fails for a server that is down. It may be in the middle of a rollback, which its gossip tags do not show yet.
// Gossip takes seconds to notice a failure, so the server must also respond.
func (s *UpgradeService) checkRunning(ctx context.Context, server ServerRelease) error {
	name := cmp.Or(server.Name, server.ID)
	if server.Status != memberAlive {
		return fmt.Errorf("the status of server %s is %s", name, server.Status)
	}
	if server.Leader {
		return nil
	}
	if err := s.probe(ctx, server.ID, server.Address); err != nil {
		return fmt.Errorf("server %s does not respond (%w)", name, err)
	}
	return nil
}

func (s *UpgradeService) probe(ctx context.Context, id, address string) error {
	ctx, cancel := context.WithTimeout(ctx, finalizeProbeTimeout)
	defer cancel()
	return s.Probe(ctx, rpc.Target{ID: id, Address: address})
}

func (s *UpgradeService) status() (UpgradeStatus, error) {
	tx, releases := s.Gate.Node.DB().ReadUnwatched(), s.Gate.Releases
	servers, err := s.servers()
	if err != nil {
		return UpgradeStatus{}, err
	}
	used := requiredNames(tx)
	status := UpgradeStatus{
		Release:       releases.Current,
		Finalized:     FinalizedFor(tx, BaseRelease) && s.isFinalized(tx),
		OldestRelease: releases.oldest(used),
		Servers:       servers,
		Titles:        map[string]string{},
	}
	for _, f := range releases.Features {
		if slices.Contains(used, f.Name) {
			status.Features = append(status.Features, UsedFeature{f.Name, releases.Current})
			status.Titles[f.Name] = f.Title
		}
	}
	return status, nil
}

// servers lists the Raft peers and the live servers that have not been added, by name.
func (s *UpgradeService) servers() ([]ServerRelease, error) {
	peers, _, err := s.Gate.Node.Servers()
	if err != nil {
		return nil, err
	}
	var servers []ServerRelease
	for _, p := range peers {
		servers = append(servers, ServerRelease{ID: p.ID, Address: p.Address, Leader: p.Leader, Peer: true, Status: notInGossip, Release: notInGossip})
	}
	for _, m := range s.Members() {
		i := slices.IndexFunc(servers, func(server ServerRelease) bool { return server.ID == m.ID })
		if i < 0 && m.Status == memberAlive {
			i, servers = len(servers), append(servers, ServerRelease{ID: m.ID, Address: m.Address})
		}
		if i >= 0 && servers[i].Status != memberAlive { // a renamed server is in gossip twice
			servers[i].Name, servers[i].Status = m.Name, m.Status
			servers[i].Release = cmp.Or(s.Gate.ReleaseOf(m.ID), notInGossip)
		}
	}
	slices.SortFunc(servers, func(a, b ServerRelease) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID)) })
	return servers, nil
}
