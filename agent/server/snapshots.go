package server

import (
	"context"
	"encoding/json"
	"io"

	"lictor/gossip"
	"lictor/internal/acl"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/raftstore"
)

// Save implements httpapi.Snapshots.
func (s *Server) Save(ctx context.Context, h rpc.Header, opts state.ReadOptions, w io.Writer, before func(uint64, state.ReadMeta)) error {
	r := request{Header: h, kind: kindTransfer, traits: &saveTraits}
	if err := s.receive(ctx, &r); err != nil {
		return err
	}
	return s.save(ctx, &r, opts, w, before)
}

// save routes and runs a snapshot request that has passed receive.
func (s *Server) save(ctx context.Context, r *request, opts state.ReadOptions, w io.Writer, before func(uint64, state.ReadMeta)) error {
	if s.Router.IsRemote(r.Header) {
		return s.Federation.SaveSnapshot(ctx, r.Header, opts, w, before)
	}
	return s.run(ctx, r, func(az acl.Authorizer) error { return s.services.raft.Save(ctx, az, opts, w, before) })
}

// Restore implements httpapi.Snapshots.
func (s *Server) Restore(ctx context.Context, h rpc.Header, body io.Reader, report io.Writer) error {
	r := request{Header: withSource(ctx, h), kind: kindTransfer, traits: &restoreTraits}
	if err := s.receive(ctx, &r); err != nil {
		return err
	}
	return s.restore(ctx, &r, body, report)
}

// restore routes and runs a restore that has passed receive.
func (s *Server) restore(ctx context.Context, r *request, body io.Reader, report io.Writer) error {
	h := r.Header
	if s.Router.IsRemote(h) {
		return s.Federation.RestoreSnapshot(ctx, h, body, report)
	}
	if t, ok := s.leader(); !s.Raft.IsLeader() && !h.Direct && ok && t.ID != s.NodeID {
		h.Direct = true
		return s.Router.RestoreSnapshot(ctx, s.leader, h, body, report)
	}
	var imported *raftstore.Imported
	err := s.run(ctx, r, func(az acl.Authorizer) (err error) {
		before := s.services.destructive.sizeFor(az)
		if imported, err = s.services.raft.Restore(ctx, az, body); err == nil {
			s.services.destructive.recordRestore(az, h.Source, before)
		}
		return err
	})
	if err != nil {
		return s.gate.explainRestore(err)
	}
	s.services.syncHealthHistory(ctx)
	s.leaderLoop.initializeRestored(s.Context) // even if the caller has disconnected
	s.HandleLANEvent(gossip.Event{Type: gossip.EventsLost})
	s.TriggerSync()
	if err := s.LAN.RequestSync(); err != nil { // the restored catalog may differ from every agent's state
		s.Log.Warn("failed to ask the agents to sync after a restore", "error", err)
	}
	if imported == nil {
		return nil
	}
	s.Log.Warn("restored a Consul snapshot", "index", imported.Index, "imported", imported.TakenOver, "not_supported", imported.NotSupported)
	for _, warning := range imported.Warnings {
		s.Log.Warn("Consul snapshot record was not imported as saved", "detail", warning)
	}
	return json.NewEncoder(report).Encode(imported)
}

// initializeRestored creates what the configuration defines and a restored snapshot lacks. It waits for neither Vault nor the primary
// datacenter. Failures are only logged, because the restore has taken effect, and the next leader repeats these steps in establish.
func (l *leaderLoop) initializeRestored(ctx context.Context) {
	if l.settings.ACL.Enabled {
		l.initializeRestoredACLs(ctx)
	}
	if err := l.ensureCA(ctx); err != nil {
		l.log.Error("failed to initialize the CA root after a restore; the next leader tries again", "error", err)
	}
	l.ensureEntries(ctx)
}

// initializeRestoredACLs warns if it creates the initial management token, which may have been meant only for the restore.
func (l *leaderLoop) initializeRestoredACLs(ctx context.Context) {
	secret := l.services.acl.InitialSecret()
	find := func() *aclstore.Token {
		return aclstore.Tokens.First(l.node.DB().ReadUnwatched(), "secret", state.Key(secret))
	}
	missing := secret != "" && find() == nil
	if err := l.services.acl.Initialize(ctx, secret); err != nil {
		l.log.Error("failed to initialize ACLs after a restore; the next leader tries again", "error", err)
	}
	if token := find(); missing && token != nil {
		l.log.Warn("created the acl.tokens.initial_management token, which the restored snapshot lacks; "+
			"if it is temporary, remove that key from every server, reload them and delete the token", "accessor", token.AccessorID)
	}
}
