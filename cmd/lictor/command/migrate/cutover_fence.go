package migrate

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"lictor/internal/apiclient"
)

// fenceAndSave stops all Consul servers except the leader, waits until it steps down and saves its state.
//
// Consul has no read-only mode, so the fence is the loss of quorum. A leader acknowledges a write only after applying it, so its
// state holds every acknowledged write unless a later leader committed one. Such a commit is in the logs of at least two
// servers. Servers are stopped one at a time and the rest are inspected after each stop, so whichever of the two runs longer
// reveals the later term.
func fenceAndSave(ctx context.Context, c *cutover) error {
	j := &c.journal
	for {
		var running []runningServer
		var saved bool
		err := c.wait(ctx, "the Consul servers", func() (err error) {
			if running, err = probeOldServers(ctx, c); err != nil {
				return err
			}
			if saved = fenceHeld(c, running); saved {
				return nil
			}
			if err := discardFinalSnapshot(ctx, c); err != nil {
				return err
			}
			return confirmLeader(ctx, c, running)
		})
		if err != nil || saved {
			return err
		}
		follower := slices.IndexFunc(running, func(s runningServer) bool { return s.ID != j.Leader })
		if follower < 0 {
			err = saveFinalSnapshot(ctx, c, running[0])
		} else {
			err = stopOldServer(ctx, c, running[follower].oldServer)
		}
		if err != nil {
			return err
		}
	}
}

type runningServer struct {
	*oldServer
	*serverStatus
}

// probeOldServer returns a nil status if the cutover has stopped the server.
func probeOldServer(ctx context.Context, c *cutover, s *oldServer) (*serverStatus, error) {
	status, err := s.api.status(ctx)
	// A Lictor server on the same address cannot resolve tokens until its cluster has formed.
	replaced := err == nil && status.IsLictor() || c.inPlace && c.journal.StartRequested && apiclient.IsServerError(err)
	switch {
	case s.StopRequested && (isDown(err) || replaced):
		return nil, nil
	case err != nil:
		return nil, err
	case status.IsLictor() || status.Config.NodeID != s.ID:
		return nil, permanentError{fmt.Errorf("%s is no longer Consul server %s", s.HTTP, s.Name)}
	}
	return status, nil
}

func probeOldServers(ctx context.Context, c *cutover) ([]runningServer, error) {
	var running []runningServer
	for _, s := range c.journal.Servers {
		status, err := probeOldServer(ctx, c, s)
		if err != nil {
			return nil, err
		}
		if status != nil {
			running = append(running, runningServer{s, status})
			s.StopRequested = false
			c.journal.LogTerm = max(c.journal.LogTerm, status.Stats.Raft.LastLogTerm)
		}
	}
	return running, nil
}

// fenceHeld reports whether there is a final snapshot and the Consul servers cannot have accepted a write since.
func fenceHeld(c *cutover, running []runningServer) bool {
	j := &c.journal
	if j.SnapshotIndex == 0 || j.LogTerm > j.Term {
		return false
	}
	return len(running) == 0 || len(running) == 1 && running[0].ID == j.Leader && (!running[0].isLeader() || c.writesStopped && c.keepSnapshot)
}

// discardFinalSnapshot invalidates the final snapshot, if any, because the Consul servers have run again.
func discardFinalSnapshot(ctx context.Context, c *cutover) error {
	j := &c.journal
	if j.SnapshotIndex == 0 {
		return nil
	}
	if j.RestoreSent {
		targets, err := probeTargets(ctx, c)
		if err != nil || slices.ContainsFunc(targets, (*serverStatus).isRestored) {
			return permanentError{fmt.Errorf("a Consul server was restarted after the restore, so both clusters may have new writes. "+
				"To keep Lictor's, stop all Consul servers. To keep Consul's, empty the Lictor data directories and delete %s", j.dir)}
		}
	}
	c.progress("Discarding the final snapshot: the Consul servers may have accepted writes since")
	j.SnapshotIndex, j.RestoreSent, j.StartRequested = 0, false, false
	return j.save()
}

// confirmLeader succeeds if journal.Leader is running and has applied every acknowledged write. If it is the only server left,
// it must also have stepped down.
func confirmLeader(ctx context.Context, c *cutover, running []runningServer) error {
	j := &c.journal
	for _, s := range running {
		if raft := s.Stats.Raft; s.isLeader() && raft.Term > j.Term {
			// A write shows that a new leader has applied the entries of earlier terms. No key has index 1, so it deletes nothing.
			barrier := apiclient.Request{Method: http.MethodDelete, Path: "/v1/kv/lictor-cutover-barrier", Query: url.Values{"cas": {"1"}}}
			if err := s.api.call(ctx, barrier, nil); err != nil {
				return err
			}
			j.Leader, j.Term = s.ID, raft.Term
			c.progress("%s is the Consul leader in term %d; it will be stopped last", s.Name, raft.Term)
		}
	}
	i := slices.IndexFunc(running, func(s runningServer) bool { return s.ID == j.Leader })
	switch {
	case i < 0 || j.LogTerm > j.Term:
		return errors.New("leadership changed and no running server is known to have every write; start the stopped Consul servers")
	case running[i].Stats.Raft.CommitIndex == 0: // Raft does not persist it
		return fmt.Errorf("%s has restarted and not applied its log; start the stopped Consul servers", running[i].Name)
	case len(running) == 1 && running[i].isLeader() && !c.writesStopped:
		return fmt.Errorf("%s is still the leader; if the other servers left gracefully, start them and stop them without a leave", running[i].Name)
	}
	return nil
}

func saveFinalSnapshot(ctx context.Context, c *cutover, s runningServer) error {
	j := &c.journal
	c.progress("Writes are fenced; saving the final snapshot from %s", s.Name)
	meta, err := s.api.saveSnapshot(ctx, j.path(finalSnapshot))
	if err != nil {
		return fmt.Errorf("save the final snapshot from %s: %w", s.Name, err)
	}
	// A write that committed just before the fence is acknowledged once it is applied, which may be after this snapshot.
	if meta.Index < s.Stats.Raft.CommitIndex {
		c.progress("Snapshot index %d is below commit index %d; saving again", meta.Index, s.Stats.Raft.CommitIndex)
		err = c.wait(ctx, s.Name+" to apply its log", func() error {
			status, err := s.api.status(ctx)
			if err != nil {
				return err
			}
			if raft := status.Stats.Raft; raft.Pending > 0 || raft.AppliedIndex < s.Stats.Raft.CommitIndex {
				return errors.New("committed entries are pending")
			}
			meta, err = s.api.saveSnapshot(ctx, j.path(finalSnapshot))
			return err
		})
		if err != nil {
			return err
		}
	}
	j.SnapshotIndex, c.keepSnapshot = meta.Index, true
	return j.save()
}

// stopLastServer stops the server that the final snapshot came from.
func stopLastServer(ctx context.Context, c *cutover) error {
	running, err := probeOldServers(ctx, c)
	switch {
	case err != nil || len(running) == 0:
		return err
	case !fenceHeld(c, running):
		return errors.New("a Consul server was restarted after the final snapshot")
	}
	return stopOldServer(ctx, c, running[0].oldServer)
}
