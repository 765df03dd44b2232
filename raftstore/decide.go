package raftstore

import (
	"time"

	"lictor/internal/state"
)

// A Need is what a caller wants from this server's replica.
type Need struct {
	Use
	state.ReadOptions               // for UseRead
	Waited            time.Duration // for UseAgentWrite: how long the read barrier took to fail
}

// A Use is a kind of Need.
type Use uint8

// The uses. docs/internals/raft.md prints the decision for each.
const (
	UseRead        Use = iota // read in a consistency mode
	UseAdmission              // start a request that another server could serve instead
	UseWatch                  // wait for changes, as a blocking query or a stream does
	UseForwarding             // send a read to another server, because the local state will not do
	UseToken                  // accept a token that the local state has
	UseDiagnosis              // the same, for a request that serves no replicated state
	UsePermissions            // return permissions that the caller may cache, although a read barrier has failed
	UseAgentWrite             // authorize a write outside Raft, although a read barrier has failed
	UseChecks                 // run the external checks that the local state lists
	UseElection               // start or support an election, although the leader accepts connections or sends heartbeats
)

// An Action is how a server meets a Need.
type Action uint8

// The actions.
const (
	Serve      Action = iota // use the local state
	Confirm                  // pass a read barrier first, without waiting for an election
	Wait                     // wait for a leader, and then Confirm
	Forward                  // ask another server
	PreviewLog               // use the local state together with the log entries that are not applied yet
	Refuse                   // fail with Status.Refusal
)

// MaxLeaderSilence is how long a follower may go without leader contact before it assumes that it has no leader. A leader contacts
// its followers every 100 ms, whatever the raft_multiplier.
const MaxLeaderSilence = 2 * time.Second

// Decide is the only place that decides whether a server may act on its own state.
func (s Status) Decide(n Need) Action {
	switch n.Use {
	case UseRead:
		return s.decideRead(n.ReadOptions)
	case UseAdmission:
		return refuseIf(s.leftBehind())
	case UseWatch:
		return refuseIf(s.Phase == Stalled)
	case UseForwarding:
		if s.HearsLeader { // otherwise no server has newer data
			return Forward
		}
	case UseToken, UseDiagnosis:
		return s.decideToken(n.Use)
	case UsePermissions:
		return refuseIf(!s.Replayed || s.Phase == Returning || s.leftBehind())
	case UseAgentWrite: // without a leader it is served, because ending an outage takes writes such as join, force-leave and reload
		lagging := !s.Leading && s.KnownLeader && s.Silence < n.Waited
		return refuseIf(lagging || s.leftBehind())
	case UseElection: // also while stalled, which the leader may have caused
		return refuseIf(!s.LeaderDegraded)
	case UseChecks:
		return refuseIf(!s.Replayed || s.Phase != Following)
	}
	return Refuse
}

func (s Status) decideRead(opts state.ReadOptions) Action {
	stale := opts.Consistency == state.Stale
	anyAge := stale && opts.MaxStale <= 0
	catchingUp := !s.Replayed || s.Phase == Returning
	silent := s.Silence > MaxLeaderSilence || s.Phase == Stalled
	// A server that kept running can serve a stale read without a leader.
	failFast := opts.Caller == state.FailFast || (opts.Caller == state.OtherAgent && stale && catchingUp)
	switch {
	case opts.Caller != state.OwnAgent && s.leftBehind():
		return Refuse
	case failFast && (!s.Replayed || (anyAge && catchingUp) || (!anyAge && silent)):
		return Refuse
	case stale && !catchingUp && (anyAge || s.Age <= opts.MaxStale):
		return Serve
	case failFast, s.Phase == Stalled, anyAge && s.Replayed:
		return Confirm
	}
	return Wait
}

// decideToken keeps a restarted server from accepting a token that was revoked after its snapshot.
func (s Status) decideToken(use Use) Action {
	switch {
	case s.Replayed:
		return Serve
	case use == UseToken:
		return Confirm
	case s.Silence > MaxLeaderSilence || s.Phase == Stalled:
		return PreviewLog
	}
	return Wait // a leader may know of later revocations
}

// leftBehind reports whether another server is known to do better. Without a leader all servers may have stalled, and stale reads
// must continue.
func (s Status) leftBehind() bool { return s.Phase == Stalled && s.HearsLeader }

func refuseIf(condition bool) Action {
	if condition {
		return Refuse
	}
	return Serve
}

// Decide applies Status.Decide to the current status, for a use without options.
func (n *Node) Decide(use Use) Action { return n.Status().Decide(Need{Use: use}) }

// Require returns the refusal of a need, or nil for any other action.
func (n *Node) Require(need Need) error {
	if s := n.Status(); s.Decide(need) == Refuse {
		return s.Refusal()
	}
	return nil
}
