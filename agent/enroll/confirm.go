package enroll

import (
	"context"
	"time"

	"lictor/internal/enrollment"
	"lictor/internal/rpc"
)

// confirmIfDue tells the leader which certificate the agent uses, which lictor cluster status and rotate-ca go by.
func (r *Renewer) confirmIfDue(ctx context.Context) {
	if r.confirmAt.IsZero() || time.Now().Before(r.confirmAt) || ctx.Err() != nil {
		return
	}
	r.confirmAt = time.Time{}
	switch err := r.confirm(ctx); {
	case isRefusal(err):
		r.wanted.Store(true) // the renewal has more credentials, and reports a refusal
	case err != nil:
		r.confirmAt = time.Now().Add(minBackoff + r.jitter())
		r.cfg.Log.Debug("failed to report the agent's certificate to the leader, retrying", "error", err)
	}
}

// confirm sends a renewal and discards the response. Its only credential is the agent token, so it cannot create a new identity.
func (r *Renewer) confirm(ctx context.Context) error {
	saved := r.host.state.Load()
	q, err := r.host.newRequest(saved, "")
	if err != nil {
		return err
	}
	self, _ := r.cluster.LAN.Local()
	q.args.NodeID, q.args.Proof = self.Meta.ID, nil
	call, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	_, err = enrollment.EnrollMethod.Call(call, r.cluster.Caller, rpc.Header{}, new(q.args))
	return err
}
