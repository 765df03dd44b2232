package agent

import (
	"context"

	"lictor/agent/remoteexec"
	"lictor/gossip/userevent"
	"lictor/internal/rpc"
	"lictor/internal/session"
	"lictor/internal/view"
	"lictor/kv"
)

// startRemoteExec enables remote exec unless disable_remote_exec is set.
func (a *Agent) startRemoteExec() error {
	if a.Cfg.Node.DisableRemoteExec {
		return nil
	}
	a.remote = remoteexec.New(&execStore{a}, a.Cfg.Node.Name, a.Log.With("module", "agent.exec"))
	a.onStop(func() error { a.remote.Wait(); return nil }) // the agent's context has ended by then
	return nil
}

// handleExecEvent handles a remote exec event.
func (d *eventDispatcher) handleExecEvent(e *userevent.Event) {
	if d.remote == nil {
		d.Log.Warn("ignoring remote exec request: disable_remote_exec is set", "id", e.ID)
		return
	}
	call, err := remoteexec.ParseEvent(e.Payload)
	if err != nil {
		d.Log.Warn("failed to decode remote exec event", "id", e.ID, "error", err)
		return
	}
	d.remote.Start(d.ctx, call)
}

// execStore accesses remote exec jobs in the KV store with the agent's token.
type execStore struct{ agent *Agent }

func (j *execStore) header() rpc.Header {
	return rpc.Header{Token: j.agent.Tokens.Agent(), Agent: true}
}

// Get implements remoteexec.Store.
func (j *execStore) Get(ctx context.Context, key string) ([]byte, error) {
	found, err := view.Read(ctx, j.agent.views, kv.GetQuery, &view.Options{Header: j.header()}, kv.Get{Key: key})
	if err != nil || len(found.Value()) == 0 {
		return nil, err
	}
	return append([]byte{}, found.Value()[0].Value...), nil
}

// Put implements remoteexec.Store.
func (j *execStore) Put(ctx context.Context, key string, value []byte, id string) (bool, error) {
	done, err := session.LockMethod.Call(ctx, j.agent.caller, j.header(), &session.Lock{Key: key, Value: value, Session: id})
	if err != nil {
		if alive, lookupErr := j.SessionExists(ctx, id); lookupErr == nil && !alive {
			return false, nil
		}
	}
	return done, err
}

// SessionExists implements remoteexec.Store.
func (j *execStore) SessionExists(ctx context.Context, id string) (bool, error) {
	found, err := view.Read(ctx, j.agent.views, session.InfoQuery, &view.Options{Header: j.header()}, session.Info{ID: id})
	if err != nil {
		return false, err
	}
	return len(found.Value().Rows) > 0, nil
}
