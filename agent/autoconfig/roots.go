package autoconfig

import (
	"context"
	"crypto/x509"
	"log/slog"
	"slices"
	"time"

	"lictor/internal/foundation/retry"
	"lictor/internal/foundation/tlsconfig"
	"lictor/internal/mesh/ca"
	"lictor/internal/rpc"
	"lictor/internal/view"
)

// refusedInterval limits the renewals that are caused by a server that does not trust the certificate, which a renewal may not fix.
const refusedInterval = 5 * time.Minute

// WatchRoots passes the mesh CA to trust whenever its roots change, until ctx is done.
func WatchRoots(ctx context.Context, views *view.Views, log *slog.Logger, trust func(tlsconfig.MeshCA)) {
	deliver := func(result view.Answer[*ca.Roots]) {
		var texts, domains []string
		for _, r := range result.Value().Roots {
			texts, domains = append(texts, r.RootCert), append(domains, ca.TrustDomain(r.ExternalTrustDomain))
		}
		if roots, err := parseRoots(texts); err != nil {
			log.Error("failed to parse CA roots", "error", err)
		} else if len(roots) > 0 {
			trust(authorityOf(result.Value().TrustDomain, roots, domains...))
		}
	}
	for ctx.Err() == nil {
		delay := minBackoff
		if err := view.Subscribe(ctx, views, ca.RootsQuery, view.Options{Internal: true}, struct{}{}, deliver); rpc.CodeOf(err) == rpc.NoLeader {
			delay /= 10 // auto_encrypt clients cannot connect until the roots are read
		}
		retry.Wait(ctx, nil, delay)
	}
}

// ObserveRoots renews the certificate if a root that came with it has been removed. Calls must not overlap.
func (ac *Client) ObserveRoots(current tlsconfig.MeshCA) {
	select {
	case <-ac.roots:
	default:
	}
	ac.roots <- current.Roots
}

// install starts to use a certificate. An agent that is disconnected while its root is removed cannot read the roots any more, and
// learns of the removal from the TLS handshake.
func (ac *Client) install(cert *tlsconfig.AutoCert) {
	ac.cfg.Certs.OnRefused(func() {
		retry.Wake(ac.refused)
	})
	ac.cfg.Certs.SetAutoCert(cert)
	select {
	case <-ac.refused: // about the previous certificate
	default:
	}
}

// adopt reports whether a new certificate should replace the current one, and schedules the next renewal.
func (ac *Client) adopt(next *tlsconfig.AutoCert) bool {
	if ac.lostRoot(next.Roots) {
		ac.schedule = ca.Schedule{} // any certificate is better
	}
	err := ac.schedule.Accept(next.Pair.Leaf.NotBefore, next.Pair.Leaf.NotAfter)
	if err != nil {
		ac.cfg.Log.Warn("keeping the agent's current certificate", "error", err)
	}
	return err == nil
}

// lostRoot reports whether a root that came with the current certificate is not among roots.
func (ac *Client) lostRoot(roots []*x509.Certificate) bool {
	current := ac.cfg.Certs.AutoCert()
	return current != nil && slices.ContainsFunc(current.Roots, func(root *x509.Certificate) bool { return !slices.ContainsFunc(roots, root.Equal) })
}

// awaitRenewal waits until renewal is due or a root is removed. It returns false if ctx is done.
func (ac *Client) awaitRenewal(ctx context.Context) bool {
	for {
		select {
		case <-ctx.Done():
			return false
		case <-time.After(max(ac.schedule.NextCheck(), minBackoff)):
			if ac.schedule.Until() <= 0 {
				return true
			}
		case roots := <-ac.roots:
			if ac.lostRoot(roots) {
				ac.cfg.Log.Info("renewing the agent's certificate: a CA root was removed")
				return true
			}
		case <-ac.refused:
			if time.Since(ac.refusedAt) >= refusedInterval {
				ac.refusedAt = time.Now()
				ac.cfg.Log.Info("renewing the agent's certificate: a server does not trust its CA")
				return true
			}
		}
	}
}
