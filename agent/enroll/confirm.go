package enroll

import (
	"context"
	"errors"
	"time"

	"lictor/internal/enrollment"
	"lictor/internal/foundation/pki"
	"lictor/internal/foundation/sys/socket"
	"lictor/internal/rpc"
)

// verifyInterval separates the attempts to reach a server from the advertised address, which a firewall may never allow.
const verifyInterval = 10 * time.Minute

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
	if _, err := enrollment.EnrollMethod.Call(call, r.cluster.Caller, rpc.Header{}, new(q.args)); err != nil || covers(&saved.Response, q.args.Address) {
		return err
	}
	return r.verifyAdvertised(ctx, q)
}

// verifyAdvertised sends q from the advertised address, which the leader then records. The next renewal also has the default source.
func (r *Renewer) verifyAdvertised(ctx context.Context, q *request) error {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	switch resp, err := r.host.send(ctx, r.host.fromAdvertised(*q), r.host.savedServers); {
	case err == nil:
		if covers(resp, q.args.Address) {
			r.wanted.Store(true)
		}
	case isLimited(err):
		return err
	case !errors.Is(err, socket.ErrAddrNotAvailable): // behind NAT, no retry can succeed
		r.confirmAt = time.Now().Add(verifyInterval)
		r.cfg.Log.Debug("failed to reach a server from the advertised address, which the certificate lacks", "address", q.args.Address, "error", err)
	}
	return nil
}

// covers reports whether the certificate of a response is valid for an IP address.
func covers(resp *enrollment.Response, address string) bool {
	if resp == nil {
		return false
	}
	cert, err := pki.ParseCertificate(resp.Certificate)
	return err == nil && cert.VerifyHostname(address) == nil
}
