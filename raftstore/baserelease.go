package raftstore

import (
	"context"
	"fmt"
	"strings"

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
		if err := s.checkQuorumAppliesBase(); err != nil {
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

func (s *UpgradeService) checkQuorumAppliesBase() error {
	members := s.Gate.Node.store.Membership()
	var lacking []string
	for _, voter := range members.Voters {
		id := string(voter)
		if id != s.Gate.Node.ID && !release.AtLeast(s.Gate.ReleaseOf(id), BaseRelease) {
			lacking = append(lacking, id)
		}
	}
	if len(members.Voters)-len(lacking) >= members.Quorum() {
		return nil
	}
	releases := s.Gate.Releases
	return fmt.Errorf("the voters %s run a release that is too old, or are not in gossip: upgrade to %s first, or restart all servers with %s",
		strings.Join(lacking, ", "), releases.Previous, releases.Current)
}
