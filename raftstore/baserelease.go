package raftstore

import (
	"context"
	"fmt"
	"strings"

	"github.com/hashicorp/raft"

	"lictor/internal/foundation/release"
)

// BaseRelease is the stored name of the last finalization up to the previous release. Commands assume that the state has it.
// The previous release knows no other name for it, and would admit no server after a rollback.
const BaseRelease = "0.7.0"

// FinalizePrevious writes the finalization that the previous release would write, if the state lacks it. It must be a leader's first
// write. A server that is older than BaseRelease stops at that entry, so most voters must be known to apply it.
func (s *UpgradeService) FinalizePrevious(ctx context.Context) error {
	node := s.Gate.Node
	tx := node.DB().ReadUnwatched()
	if FinalizedFor(tx, BaseRelease) {
		return nil
	}
	isNewCluster := ClusterID(tx) == ""
	if !isNewCluster {
		if err := s.checkQuorumAppliesBase(ctx); err != nil {
			return err
		}
	}
	if _, err := node.Apply(ctx, &RequireRelease{Feature: finalization(BaseRelease), Release: BaseRelease}); err != nil {
		return err
	}
	if !isNewCluster {
		node.Log.Info("finalized an earlier upgrade", "oldest_release", s.Gate.Releases.Previous)
	}
	return nil
}

// checkQuorumAppliesBase takes each voter's release from gossip. A response shows it too, because an older server has another RPC
// version. So the cluster gets a leader even if its servers have not found each other in gossip.
func (s *UpgradeService) checkQuorumAppliesBase(ctx context.Context) error {
	peers, _, err := s.Gate.Node.Servers()
	if err != nil {
		return err
	}
	members := s.Gate.Node.store.Membership()
	var lacking []string
	for _, p := range peers {
		if p.Leader || !members.IsVoter(raft.ServerID(p.ID)) || release.AtLeast(s.Gate.ReleaseOf(p.ID), BaseRelease) {
			continue
		}
		if s.probe(ctx, p.ID, p.Address) != nil {
			lacking = append(lacking, p.ID)
		}
	}
	if len(members.Voters)-len(lacking) >= members.Quorum() {
		return nil
	}
	releases := s.Gate.Releases
	return fmt.Errorf("the voters %s run a release that is too old, or do not respond: upgrade to %s first, or restart all servers with %s",
		strings.Join(lacking, ", "), releases.Previous, releases.Current)
}
