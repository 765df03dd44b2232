package ca_test

import (
	"context"
	"crypto/x509"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/acl"
	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/retry"
	"lictor/internal/foundation/tlsconfig"
	"lictor/internal/mesh/ca"
	"lictor/internal/state"
)

// A datacenter is a CA that also acts as the ca.PrimaryClient of others.
type datacenter struct {
	t    *testing.T
	ca   *ca.Service
	down atomic.Bool // unreachable
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newDatacenter(t *testing.T, primary string) *datacenter {
	log, err := state.NewLocal(1, ca.Tables()...)
	noError(t, err)
	d := &datacenter{t: t}
	d.ca = &ca.Service{Log: log, Enabled: true, Primary: primary, RequireFeature: func(context.Context, string) error { return nil }}
	return d
}

func newPrimary(t *testing.T, config map[string]any) *datacenter {
	d := newDatacenter(t, "")
	b, err := ca.ParseBootstrap(config)
	noError(t, err)
	noError(t, b.Ensure(t.Context(), d.ca.Log, time.Now()))
	return d
}

func (d *datacenter) Roots(ctx context.Context, minIndex uint64) (*ca.Roots, uint64, error) {
	if minIndex > 0 {
		retry.Wait(ctx, nil, 30*time.Second)
	}
	if d.down.Load() || ctx.Err() != nil {
		return nil, 0, errors.New("unreachable")
	}
	return d.ca.Roots(d.ca.Log.DB().Read(), nil, nil)
}

func (d *datacenter) SignIntermediate(ctx context.Context, r *ca.CSRRequest) (*ca.Intermediate, error) {
	return d.ca.SignIntermediate(ctx, acl.AllowAll(), r)
}

// follow runs the Renewer until the test ends, and gives it a minute.
func (d *datacenter) follow(primary *datacenter) {
	b, err := ca.ParseBootstrap(nil)
	noError(d.t, err)
	go (&ca.Renewer{CA: d.ca, Bootstrap: b, Primary: primary, Logger: slog.New(slog.DiscardHandler)}).Run(d.t.Context())
	time.Sleep(time.Minute)
}

// createOwnRoot gives a secondary the root that it has from a time without the primary's mesh.
func (d *datacenter) createOwnRoot() {
	b, err := ca.ParseBootstrap(nil)
	noError(d.t, err)
	noError(d.t, b.Ensure(d.t.Context(), d.ca.Log, time.Now()))
}

func (d *datacenter) roots() *ca.Roots {
	roots, _, err := d.ca.Roots(d.ca.Log.DB().Read(), nil, nil)
	noError(d.t, err)
	return roots
}

func (d *datacenter) sign(domain string) (*ca.Leaf, error) {
	csr, _, err := ca.NewLeafRequest(ca.ServiceID(domain, "dc", "web").String())
	noError(d.t, err)
	return ca.NewSigner(d.ca, false, "dc").SignLeaf(d.t.Context(), acl.AllowAll(), &ca.LeafRequest{Service: "web", CSR: csr})
}

func (d *datacenter) leaf() *ca.Leaf {
	d.t.Helper()
	leaf, err := d.sign(d.roots().TrustDomain)
	noError(d.t, err)
	return leaf
}

func (d *datacenter) configure(config string) error {
	_, err := d.ca.SetSettings(d.t.Context(), acl.AllowAll(), &ca.Change{Provider: "consul", Config: config})
	return err
}

func verifyLeaf(leaf *ca.Leaf, roots *ca.Roots) error {
	opts := x509.VerifyOptions{Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool()}
	for _, r := range roots.Roots {
		opts.Roots.AppendCertsFromPEM([]byte(r.RootCert))
	}
	opts.Intermediates.AppendCertsFromPEM([]byte(leaf.CertPEM))
	chain, err := tlsconfig.Parse([]byte(leaf.CertPEM))
	if err == nil {
		_, err = chain[0].Verify(opts)
	}
	return err
}

func TestMoveToPrimaryRoot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		primary, secondary := newPrimary(t, nil), newDatacenter(t, "dc1")
		secondary.createOwnRoot()
		ownRoots, ownLeaf := secondary.roots(), secondary.leaf()
		secondary.follow(primary)
		leaf, err := secondary.sign(ownRoots.TrustDomain) // an agent with outdated roots
		noError(t, err)
		if !strings.Contains(leaf.ServiceURI, primary.roots().TrustDomain) {
			t.Errorf("%s is not in the primary's trust domain", leaf.ServiceURI)
		}
		noError(t, verifyLeaf(leaf, primary.roots()))
		noError(t, verifyLeaf(leaf, ownRoots))
		noError(t, verifyLeaf(ownLeaf, secondary.roots()))
		noError(t, verifyLeaf(primary.leaf(), secondary.roots()))
		if err := secondary.configure(`{"PrivateKey":"x","RootCert":"x"}`); !strings.Contains(errText(err), "primary datacenter") {
			t.Errorf("setting a root in the secondary: %v", err)
		}

		before := primary.roots()
		noError(t, primary.configure(`{"PrivateKeyBits":384}`))
		time.Sleep(time.Minute)
		if id := secondary.leaf().Root; id == before.ActiveRootID || id != primary.roots().ActiveRootID {
			t.Error("the secondary did not follow the root rotation")
		}
		noError(t, verifyLeaf(secondary.leaf(), before))
		noError(t, verifyLeaf(leaf, secondary.roots()))
	})
}

func TestSecondaryAwaitsPrimary(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		primary, secondary := newPrimary(t, nil), newDatacenter(t, "dc1")
		b, err := ca.ParseBootstrap(nil)
		noError(t, err)
		var log strings.Builder
		logger := slog.New(slog.NewTextHandler(&log, nil))
		problems := problem.NewTracker(logger, problem.Kinds())
		run := func(d time.Duration) string {
			log.Reset()
			ctx, cancel := context.WithTimeout(t.Context(), d)
			defer cancel()
			(&ca.Renewer{CA: secondary.ca, Bootstrap: b, Primary: primary, Logger: logger, Problems: problems}).Run(ctx)
			if got := problems.LastError(problem.CAFailed); got != "" {
				t.Errorf("the problem remains: %s", got)
			}
			return log.String()
		}
		primary.down.Store(true)
		if log := run(5 * time.Minute); !strings.Contains(log, "no mesh certificates are issued until") || !strings.Contains(log, "unreachable") {
			t.Errorf("the log does not say what the secondary waits for: %s", log)
		}
		if _, err := secondary.sign(primary.roots().TrustDomain); err == nil || len(secondary.roots().Roots) > 0 {
			t.Fatalf("the secondary has a CA without its primary: %v, %v", secondary.roots(), err)
		}

		time.AfterFunc(time.Minute, func() {
			if got := problems.LastError(problem.CAFailed); !strings.Contains(got, "unreachable") {
				t.Errorf("the problem is %q", got)
			}
			primary.down.Store(false)
		})
		time.AfterFunc(time.Minute+9*time.Second, func() {
			if got := problems.LastError(problem.CAFailed); got != "" {
				t.Errorf("the problem remains: %s", got)
			}
		})
		run(time.Minute + 10*time.Second)
		noError(t, verifyLeaf(secondary.leaf(), primary.roots()))

		primary.down.Store(true)
		if log := run(5 * time.Minute); strings.Contains(log, "no mesh certificates") {
			t.Errorf("a secondary with a CA waits: %s", log)
		}
		noError(t, verifyLeaf(secondary.leaf(), primary.roots()))
	})
}

func TestPrimaryWithoutMeshIsNoProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		primary, secondary := newDatacenter(t, ""), newDatacenter(t, "dc1")
		primary.ca.Enabled = false
		b, err := ca.ParseBootstrap(nil)
		noError(t, err)
		var log strings.Builder
		problems := problem.NewTracker(slog.New(slog.DiscardHandler), problem.Kinds())
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() {
			(&ca.Renewer{CA: secondary.ca, Bootstrap: b, Primary: primary, Problems: problems,
				Logger: slog.New(slog.NewTextHandler(&log, nil))}).Run(ctx)
		})
		for _, down := range []bool{false, true, false} {
			primary.down.Store(down)
			time.Sleep(2 * time.Minute)
			if got := problems.LastError(problem.CAFailed); (got != "") != down {
				t.Errorf("primary is down: %v; the problem is %q", down, got)
			}
		}
		cancel()
		running.Wait()
		noError(t, verifyLeaf(secondary.leaf(), secondary.roots()))
		if !strings.Contains(log.String(), "Connect must be enabled") {
			t.Errorf("the log lacks the warning: %s", &log)
		}
	})
}

func TestIntermediateRenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		primary, secondary := newPrimary(t, map[string]any{"leaf_cert_ttl": "1h", "intermediate_cert_ttl": "3h"}), newDatacenter(t, "dc1")
		secondary.follow(primary)
		time.Sleep(4 * time.Hour)
		if roots := secondary.roots().Roots; len(roots) != 1 || len(roots[0].IntermediateCerts) != 1 {
			t.Errorf("want one root with one intermediate: %+v", roots)
		}
		primary.down.Store(true)
		time.Sleep(time.Hour)
		noError(t, verifyLeaf(secondary.leaf(), primary.roots()))
		time.Sleep(2 * time.Hour)
		if _, err := secondary.sign(secondary.roots().TrustDomain); !strings.Contains(errText(err), "expired") {
			t.Errorf("signing with an expired intermediate: %v", err)
		}
		primary.down.Store(false)
		time.Sleep(time.Minute)
		noError(t, verifyLeaf(secondary.leaf(), primary.roots()))
	})
}

func TestSecondaryBecomesPrimary(t *testing.T) {
	for _, hasSecondary := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			oldPrimary, secondary := newPrimary(t, map[string]any{"leaf_cert_ttl": "1h", "intermediate_cert_ttl": "3h"}), newDatacenter(t, "dc1")
			secondary.follow(oldPrimary)
			oldPrimary.down.Store(true)
			promoted := newDatacenter(t, "")
			promoted.ca.Log = secondary.ca.Log
			promoted.follow(nil)
			signer := promoted
			if hasSecondary {
				signer = newDatacenter(t, "dc2")
				signer.follow(promoted)
			} else {
				time.Sleep(4 * time.Hour)
			}
			noError(t, verifyLeaf(signer.leaf(), promoted.roots()))
			noError(t, verifyLeaf(oldPrimary.leaf(), signer.roots()))
		})
	}
}

func TestBootstrap(t *testing.T) {
	generated, err := ca.Generate(cluster, time.Now())
	noError(t, err)
	d := newPrimary(t, map[string]any{"private_key": generated.Authority.PrivateKey, "root_cert": generated.Root.RootCert, "token": "secret", "private_key_bits": 384})
	const shown = `{"IntermediateCertTTL":"8760h","LeafCertTTL":"72h","PrivateKeyBits":384,"RootCertTTL":"87600h"}`
	expectConfig(t, d.ca, shown)
	noError(t, d.configure(shown))
	if roots := d.roots(); roots.ActiveRootID != generated.Root.ID || roots.TrustDomain != ca.TrustDomain(cluster) {
		t.Errorf("the supplied root is not active: %+v", roots)
	}
	if root := newPrimary(t, map[string]any{"private_key": generated.Authority.PrivateKey}).roots().Roots[0]; root.SigningKeyID != generated.Root.SigningKeyID {
		t.Error("the supplied key was not used")
	}
	for key, want := range map[string]string{"leaf_cert_ttl": "LeafCertTTL", "private_key": "PrivateKey", "root_cert": "RootCert"} {
		if b, err := ca.ParseBootstrap(map[string]any{key: "bad"}); b == nil || !strings.Contains(errText(err), want) {
			t.Errorf("bad %s: %v, %v", key, b, err)
		}
	}
}
