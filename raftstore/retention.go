package raftstore

import "time"

// Retention controls snapshots and log compaction. Zero fields keep their current values.
type Retention struct {
	Threshold uint64        // entries between snapshots
	Interval  time.Duration // how often Threshold is checked
	Trailing  uint64        // entries retained after a snapshot, for lagging followers
}

// SetRetention applies new retention settings.
func (n *Node) SetRetention(r Retention) error {
	c := n.raft.ReloadableConfig()
	setIfNonZero(&c.SnapshotThreshold, r.Threshold)
	setIfNonZero(&c.SnapshotInterval, r.Interval)
	setIfNonZero(&c.TrailingLogs, r.Trailing)
	return n.raft.ReloadConfig(c)
}
