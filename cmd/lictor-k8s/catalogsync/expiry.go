package catalogsync

import (
	"context"
	"errors"

	"lictor/internal/apiclient"
	"lictor/internal/foundation/retry"
)

// expiryName names the node check of -critical-after, and the sessions that it follows. A leader never destroys its own expiry
// session, so the check passes until that expires, or until the next leader has created another.
const expiryName = "lictor-k8s-sync-expiry"

// maintainExpiry runs until ctx ends. It starts once settled is closed, so that a critical node does not pass with outdated instances.
func (t *term) maintainExpiry(ctx context.Context, settled <-chan struct{}) {
	select {
	case <-ctx.Done():
		return
	case <-settled:
	}
	var session string
	for {
		var err error
		if t.criticalAfter > 0 {
			session, err = t.renewExpirySession(ctx, session)
		}
		if err == nil {
			err = t.updateExpiryCheck(ctx)
		}
		if err != nil && ctx.Err() == nil {
			t.log.Warn("failed to update the check for -critical-after", "error", err)
		}
		if retry.Sleep(ctx, t.renewInterval()) != nil {
			return
		}
	}
}

// renewExpirySession renews a session, or replaces it if it is "" or gone. It returns the session to renew next time.
func (t *term) renewExpirySession(ctx context.Context, id string) (string, error) {
	if id != "" {
		err := t.agent.put(ctx, "/v1/session/renew/"+id, nil)
		if !apiclient.NotFound(err) {
			return id, err
		}
	}
	var earlier []struct{ ID, Name string }
	_, err := t.agent.get(ctx, "/v1/session/node/"+t.node, "", &earlier)
	if err != nil {
		return "", err
	}
	// The servers expire a session twice its TTL after the last renewal, which may be one interval before the sync stops.
	session, err := t.agent.createSession(ctx, t.node, expiryName, (t.criticalAfter+t.renewInterval())/2)
	if err != nil {
		return "", err
	}
	for _, s := range earlier {
		if s.Name == expiryName {
			err = errors.Join(err, t.agent.destroySession(ctx, s.ID))
		}
	}
	return session.ID, err
}

// updateExpiryCheck registers or removes the check, if that is necessary.
func (t *term) updateExpiryCheck(ctx context.Context) error {
	c := check{Node: t.node, CheckID: expiryName}
	err := t.agent.transact(ctx, op{Check: &checkOp{Verb: "get", Check: c}})
	_, missing := errors.AsType[*rollback](err)
	switch {
	case missing && t.criticalAfter > 0:
		c.Name, c.Notes = "Kubernetes sync expiry", "Critical once no lictor-k8s sync has run for the time of its option -critical-after."
		return t.write(ctx, t.sessionCheck(c))
	case missing:
		return nil
	case err == nil && t.criticalAfter == 0:
		return t.write(ctx, op{Check: &checkOp{Verb: "delete", Check: c}})
	}
	return err
}
