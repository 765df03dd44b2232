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

// awaitRenewal waits for delay, or until a root is removed. It returns false if ctx is done.
func (ac *Client) awaitRenewal(ctx context.Context, delay time.Duration) bool {
	timer := time.NewTimer(delay)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return false
		case <-timer.C:
			return true
		case roots := <-ac.roots:
			removed := func(root *x509.Certificate) bool { return !slices.ContainsFunc(roots, root.Equal) }
			if slices.ContainsFunc(ac.cfg.Certs.AutoCert().Roots, removed) {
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
