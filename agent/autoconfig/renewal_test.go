package autoconfig

import (
	"context"
	"crypto/x509"
	"errors"
	"io/fs"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/acl"
	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/tlsconfig"
	"lictor/internal/mesh/ca"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/test/kit/testca"
	"lictor/internal/view"
)

const testSettings = `{"encrypt":"key"}`

// A renewingClient is an auto_config client whose intro token file is missing, with servers that sign in process.
type renewingClient struct {
	*Client
	signer *ca.Signer
	ahead  atomic.Int64 // the offset of the servers' clock
}

func (c *renewingClient) Call(ctx context.Context, h rpc.Header, method string, args, reply any) error {
	if h.Token != "agent" || method != ca.SignCSRMethod.Name {
		return errors.New("unexpected request")
	}
	signed, err := c.signer.SignCSR(ctx, acl.AllowAll(), args.(*ca.CSRRequest))
	if err == nil {
		signed.Chain, err = testca.Shift(c.signer.Log, signed.Chain, time.Duration(c.ahead.Load()))
	}
	*reply.(**ca.Certificate) = signed
	return err
}

func (c *renewingClient) leaf() *x509.Certificate { return c.cfg.Certs.AutoCert().Pair.Leaf }

func (c *renewingClient) valid() bool {
	return !time.Now().Before(c.leaf().NotBefore) && time.Now().Before(c.leaf().NotAfter)
}

func startRenewing(t *testing.T, dir string) *renewingClient {
	log := must(state.NewLocal(1, ca.Tables()...))
	if err := testca.Ensure(t.Context(), log, "11111111-2222-3333-4444-555555555555", time.Now()); err != nil {
		t.Fatal(err)
	}
	c := &renewingClient{Client: testClient(dir), signer: ca.NewSigner(&ca.Service{Log: log, Enabled: true}, false, "dc1")}
	c.cfg.Problems, c.cfg.Certs, c.cfg.Settings = problem.NewTracker(c.cfg.Log, problem.Kinds()), must(tlsconfig.Open(tlsconfig.Config{})), testSettings
	c.cfg.Auto.Config.Enabled, c.cfg.Auto.Config.IntroFile = true, filepath.Join(t.TempDir(), "missing")
	views := view.New(view.Config{Log: log, Datacenter: "dc1", Resolve: func(context.Context, string) (acl.Authorizer, error) { return acl.AllowAll(), nil }})
	view.Handle(views, ca.RootsQuery, c.signer.Roots)
	t.Cleanup(func() { views.Stop(); c.cfg.Problems.Stop() })
	servers := Servers{Caller: c, Views: views}
	c.install(must(must(c.obtain(func(csr string) (*response, error) { return c.signAsAgent(t.Context(), servers, csr) })).granted()))
	go c.renewConfig(t.Context(), nil, servers, func(string) { t.Error("settings were applied without the intro token") })
	return c
}

func TestRenewalWithoutIntroToken(t *testing.T) {
	t.Setenv("CONSUL_INTRO_TOKEN", "")
	for _, dir := range []string{"", t.TempDir()} {
		synctest.Test(t, func(t *testing.T) {
			c := startRenewing(t, dir)
			for hour := range 200 {
				if time.Sleep(time.Hour); !c.valid() || len(c.cfg.Problems.List()) > 0 {
					t.Fatalf("after %d hours, the certificate ends at %s: %+v", hour, c.leaf().NotAfter, c.cfg.Problems.List())
				}
			}

			first := c.cfg.Certs.AutoCert().Roots[0]
			roots, _, _ := c.signer.Roots(c.signer.Log.DB().Read(), nil, nil)
			must(c.signer.SetSettings(t.Context(), acl.AllowAll(), &ca.Change{Provider: "consul", Config: `{"PrivateKeyBits": 384}`}))
			must(c.signer.Log.Apply(t.Context(), &ca.RemoveRoots{IDs: []string{roots.ActiveRootID}}))
			c.ObserveRoots(tlsconfig.MeshCA{})
			time.Sleep(time.Second)
			if cert := c.cfg.Certs.AutoCert(); len(cert.Roots) != 1 || cert.Roots[0].Equal(first) || verify(cert) != nil {
				t.Errorf("after a root was removed, there are %d roots: %v", len(cert.Roots), verify(cert))
			}

			if dir != "" {
				restarted := testClient(dir)
				restarted.cfg.Auto, restarted.cfg.Certs = c.cfg.Auto, must(tlsconfig.Open(tlsconfig.Config{}))
				if settings, err := restarted.Load(t.Context()); settings != testSettings || !restarted.cfg.Certs.AutoCert().Pair.Leaf.Equal(c.leaf()) {
					t.Errorf("after a restart: %q, %v", settings, err)
				}
			}
		})
	}
}

func TestRenewalWhileServerClockIsWrong(t *testing.T) {
	t.Setenv("CONSUL_INTRO_TOKEN", "")
	synctest.Test(t, func(t *testing.T) {
		c := startRenewing(t, t.TempDir())
		first := c.leaf()
		c.ahead.Store(int64(-120 * time.Hour))
		time.Sleep(71 * time.Hour)
		if _, _, err := c.readPersisted(time.Now()); c.leaf() != first || !errors.Is(err, fs.ErrNotExist) || len(c.cfg.Problems.List()) > 0 {
			t.Errorf("a misdated certificate was installed or persisted, or is a problem: %+v", c.cfg.Problems.List())
		}
		time.Sleep(2 * time.Hour)
		c.ahead.Store(0)
		if time.Sleep(10*time.Minute + time.Second); !c.valid() {
			t.Errorf("ten minutes after the correction, the certificate ends at %s", c.leaf().NotAfter)
		}
	})
}
