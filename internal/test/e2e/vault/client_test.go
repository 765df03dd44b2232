package vault

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"net/url"
	"strings"
	"testing"
	"time"

	"lictor/internal/mesh/ca/vault"
	"lictor/internal/test/kit/fakevault"
)

// A backend is a real or a fake Vault without mounts.
type backend struct {
	config        vault.Config // without paths
	options       vault.Options
	keys          func(mount string) int
	removeIssuers func(mount string)
	seal          func(sealed bool)
}

func TestClientWithFakeVault(t *testing.T) {
	v := fakevault.New(t)
	checkClient(t, backend{vault.Config{Address: fakevault.Address, Token: v.Token()}, vault.Options{Dial: v.Dial}, v.Keys, v.RemoveIssuers, v.Seal})
	if calls := v.Destructive(); len(calls) > 0 {
		t.Errorf("destructive calls: %v", calls)
	}
}

func (b backend) client(t *testing.T, root, intermediate string) *vault.Client {
	b.config.RootPKIPath, b.config.IntermediatePKIPath = root, intermediate
	c := must(vault.New(t.Context(), b.config, b.options))(t)
	t.Cleanup(c.Close)
	return c
}

// must returns a function that returns value, or ends the test if err is not nil.
func must[T any](value T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		check(t, err)
		return value
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantError(t *testing.T, err, kind error) {
	t.Helper()
	if !errors.Is(err, kind) || !strings.HasPrefix(err.Error(), "Vault") {
		t.Fatalf("got error %v, want %v", err, kind)
	}
}

func parseChain(t *testing.T, bundle string) (chain []*x509.Certificate) {
	t.Helper()
	for block, rest := pem.Decode([]byte(bundle)); block != nil; block, rest = pem.Decode(rest) {
		chain = append(chain, must(x509.ParseCertificate(block.Bytes))(t))
	}
	if len(chain) == 0 {
		t.Fatalf("no certificate in %q", bundle)
	}
	return chain
}

// verify checks that the first certificate of bundle leads to root through the others, and returns it.
func verify(t *testing.T, bundle, root string) *x509.Certificate {
	t.Helper()
	options := x509.VerifyOptions{Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool()}
	options.Roots.AppendCertsFromPEM([]byte(root))
	options.Intermediates.AppendCertsFromPEM([]byte(bundle))
	leaf := parseChain(t, bundle)[0]
	must(leaf.Verify(options))(t)
	return leaf
}

const (
	year    = 8760 * time.Hour
	leafURI = "spiffe://example.consul/ns/default/dc/dc1/svc/web"
)

func caKey(name string) vault.Key {
	return vault.Key{CommonName: name + ".example.consul", URI: "spiffe://example.consul", Type: "ec", Bits: 256}
}

func leafCSR(t *testing.T) string {
	key := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))(t)
	der := must(x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{URIs: []*url.URL{must(url.Parse(leafURI))(t)}}, key))(t)
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: der}))
}

func newIntermediate(t *testing.T, c *vault.Client, attempt string, ttl time.Duration) (cert, id string) {
	t.Helper()
	csr := must(c.IntermediateCSR(t.Context(), caKey(attempt), attempt))(t)
	cert = must(c.SignIntermediate(t.Context(), csr, caKey(attempt), ttl, 0))(t)
	return cert, must(c.InstallIntermediate(t.Context(), cert+must(c.Root(t.Context()))(t)))(t)
}

// checkClient makes every PKI call of the client.
func checkClient(t *testing.T, b backend) {
	ctx, c, csr := t.Context(), b.client(t, "root", "inter"), leafCSR(t)
	_, err := c.Root(ctx)
	wantError(t, err, vault.ErrGone)
	root := must(c.PrepareRoot(ctx, caKey("root"), 10*year))(t)
	if again := must(c.PrepareRoot(ctx, caKey("other"), year))(t); again != root || b.keys("root") != 1 {
		t.Fatal("preparing the root again changed it")
	}

	check(t, c.PrepareIntermediate(ctx, 2*time.Hour, time.Hour))
	intermediateAsRoot := b.client(t, "inter", "missing") // its Root starts with the default issuer, with which Consul signs
	_, err = intermediateAsRoot.Root(ctx)
	wantError(t, err, vault.ErrGone)
	must(c.IntermediateCSR(ctx, caKey("abandoned"), "first"))(t)
	first, firstID := newIntermediate(t, c, "first", year)
	second, secondID := newIntermediate(t, c, "second", 20*year)
	if keys := b.keys("inter"); keys != 2 {
		t.Errorf("two intermediates and one abandoned attempt left %d keys", keys)
	}
	if parseChain(t, second)[0].NotAfter.After(parseChain(t, root)[0].NotAfter) {
		t.Error("the intermediate outlasts the root")
	}
	if !strings.HasPrefix(must(intermediateAsRoot.Root(ctx))(t), first) || must(c.FindIssuer(ctx, first))(t) != firstID {
		t.Error("a second intermediate displaced the first")
	}
	_, err = c.FindIssuer(ctx, root) // it was imported without its key
	wantError(t, err, vault.ErrGone)

	// The new leaf TTL exceeds the maximum of both the role and the mount.
	check(t, c.PrepareIntermediate(ctx, year, 72*time.Hour))
	leaf := must(c.SignLeaf(ctx, secondID, csr, 72*time.Hour))(t)
	if got := verify(t, leaf+second, root); got.URIs[0].String() != leafURI || time.Until(got.NotAfter) < 71*time.Hour {
		t.Errorf("the leaf is for %v until %v", got.URIs, got.NotAfter)
	}
	_, shortID := newIntermediate(t, c, "short", time.Hour)
	_, err = c.SignLeaf(ctx, shortID, csr, 72*time.Hour)
	wantError(t, err, vault.ErrRefused)

	old := b.client(t, "old", "inter")
	oldRoot := must(old.PrepareRoot(ctx, vault.Key{CommonName: "old", URI: "spiffe://example.consul", Type: "rsa", Bits: 2048}, year))(t)
	verify(t, leaf+second+must(old.CrossSign(ctx, oldRoot, root))(t), oldRoot)

	b.seal(true)
	_, err = c.SignLeaf(ctx, secondID, csr, time.Hour)
	wantError(t, err, vault.ErrUnavailable)
	_, err = c.FindIssuer(ctx, second)
	wantError(t, err, vault.ErrUnavailable)
	b.seal(false)

	b.removeIssuers("inter")
	_, err = c.SignLeaf(ctx, secondID, csr, time.Hour)
	wantError(t, err, vault.ErrGone)
	_, err = c.FindIssuer(ctx, second)
	wantError(t, err, vault.ErrGone)
	_, err = b.client(t, "root", "missing").SignLeaf(ctx, secondID, csr, time.Hour)
	wantError(t, err, vault.ErrGone)
}
