package ca_test

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"math/big"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"lictor/internal/acl"
	"lictor/internal/mesh/ca"
	"lictor/internal/state"
	"lictor/internal/test/kit/testca"
)

func newCA(t *testing.T) (*ca.Service, *state.Local) {
	t.Helper()
	log, err := state.NewLocal(1, ca.Tables()...)
	if err != nil {
		t.Fatal(err)
	}
	if err := testca.Ensure(context.Background(), log, cluster, time.Now()); err != nil {
		t.Fatal(err)
	}
	return &ca.Service{Log: log, Enabled: true}, log
}

func TestSettings(t *testing.T) {
	s, _ := newCA(t)
	for _, c := range []struct{ provider, config, want string }{
		{"consul", `{"LeafCertTTL": "80h", "root_cert_ttl": 360000000000000000}`, ""},
		{"odd", `{}`, `could not initialize provider: unknown CA provider "odd"`},
		{"aws-pca", `{}`, `could not initialize provider: CA provider "aws-pca" is not supported: use "consul" or "vault"`},
		{"consul", `{"LeafCertTTL": "1s"}`, "error configuring provider: leaf cert TTL must be greater or equal than 1h0m0s"},
		{"consul", `{"LeafCertTTL": "abc"}`,
			`error configuring provider: Config.LeafCertTTL: invalid duration "abc": use a number with the unit ms, s, m or h, such as 90s or 720h`},
		{"consul", `{"LeafCertTTL": "5000h"}`, "error configuring provider: Intermediate Cert TTL must be greater or equal than 3 * LeafCertTTL (>=15000h0m0s)."},
		{"consul", `{"RootCertTTL": "8760h"}`, "error configuring provider: root cert TTL is set and is not greater than intermediate cert ttl. root cert ttl: 8760h0m0s, intermediate cert ttl: 8760h0m0s"},
		{"consul", `{"PrivateKey": "x"}`, "error configuring provider: PrivateKey and RootCert must be given together"},
		{"consul", `{"PrivateKeyType": "dsa"}`, "error configuring provider: private key type must be either 'ec' or 'rsa'"},
		{"consul", `{"PrivateKeyBits": 2048}`, "error configuring provider: EC key length must be one of (224, 256, 384, 521) bits"},
		{"consul", `{"private_key_type": "rsa", "private_key_bits": "1024"}`, "error configuring provider: RSA key length must be 2048 or 4096 bits"},
	} {
		_, err := s.SetSettings(t.Context(), acl.AllowAll(), &ca.Change{Provider: c.provider, Config: c.config})
		if got := errText(err); got != c.want {
			t.Errorf("%s: got %q, want %q", c.config, got, c.want)
		}
	}
	expectConfig(t, s, `{"LeafCertTTL":"80h","root_cert_ttl":360000000000000000}`)
}

func expectConfig(t *testing.T, s *ca.Service, want string) {
	t.Helper()
	got, err := s.Settings(t.Context(), acl.AllowAll(), nil)
	if err != nil {
		t.Fatal(err)
	}
	if text, _ := json.Marshal(got); !strings.Contains(string(text), `"Config":`+want+`,`) {
		t.Errorf("%s, want %s", text, want)
	}
}

// Terraform compares the returned configuration with the written one literally.
func TestSettingsAreShownAsWritten(t *testing.T) {
	s, _ := newCA(t)
	for config, want := range map[string]string{
		``:   `{"IntermediateCertTTL":"8760h","LeafCertTTL":"72h","RootCertTTL":"87600h"}`,
		`{}`: `{"IntermediateCertTTL":"8760h","LeafCertTTL":"72h","RootCertTTL":"87600h"}`,
		`{"IntermediateCertTTL":"5678h","LeafCertTTL":"72h","RotationPeriod":"1234h"}`: `{"IntermediateCertTTL":"5678h","LeafCertTTL":"72h","RotationPeriod":"1234h"}`,
		`{"CSRMaxPerSecond":"100","CSRMaxConcurrent":"2"}`:                             `{"CSRMaxConcurrent":"2","CSRMaxPerSecond":"100"}`,
	} {
		if _, err := s.SetSettings(t.Context(), acl.AllowAll(), &ca.Change{Provider: "consul", Config: config}); err != nil {
			t.Errorf("%s: %v", config, err)
		}
		expectConfig(t, s, want)
	}
	// Settings stored without Written are returned in full, so writing them back loses nothing.
	text, _ := json.Marshal(&ca.Settings{LeafTTL: 72 * time.Hour, IntermediateTTL: 8760 * time.Hour, RootTTL: 87600 * time.Hour, SignRate: 100, Signers: 2})
	if want := `"Config":{"CSRMaxConcurrent":2,"CSRMaxPerSecond":100,"IntermediateCertTTL":"8760h","LeafCertTTL":"72h","RootCertTTL":"87600h"}`; !strings.Contains(string(text), want) {
		t.Errorf("%s", text)
	}
}

func errText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

// After a rotation, clients that trust only the old root accept new certificates, and no response contains the key.
func TestRotation(t *testing.T) {
	s, log := newCA(t)
	tx := log.DB().Read()
	before, _, _ := s.Roots(tx, acl.AllowAll(), nil)
	next, err := ca.Generate(cluster, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	config, _ := json.Marshal(map[string]string{"PrivateKey": next.Authority.PrivateKey, "RootCert": next.Root.RootCert})
	for range 2 { // the second time nothing changes
		if _, err := s.SetSettings(t.Context(), acl.AllowAll(), &ca.Change{Provider: "consul", Config: string(config)}); err != nil {
			t.Fatal(err)
		}
	}
	if !tx.Watch().Fired() {
		t.Error("the blocking query for roots was not woken")
	}
	after, _, _ := s.Roots(log.DB().Read(), acl.AllowAll(), nil)
	if len(after.Roots) != 2 || after.ActiveRootID != next.Root.ID {
		t.Fatalf("%+v", after)
	}
	signer := ca.NewSigner(s, true, "dc1")
	csr, _, err := ca.NewRequest(ca.PlaceholderDomain, "dc1", "n", nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	signed, err := signer.SignFor(t.Context(), &ca.SignRequest{Node: "n", CSR: string(csr)})
	if err != nil {
		t.Fatal(err)
	}
	checkChain(t, signed.Cert, before.Roots[0].RootCert, next.Root.RootCert)
	shown, _ := s.Settings(t.Context(), acl.AllowAll(), nil)
	text, _ := json.Marshal(shown)
	roots, _ := json.Marshal(after)
	if strings.Contains(string(text)+string(roots), "PRIVATE") {
		t.Error("the response contains a private key")
	}
	other, _ := ca.Generate("22222222-2222-4333-8444-555555555555", time.Now())
	config, _ = json.Marshal(map[string]string{"PrivateKey": other.Authority.PrivateKey, "RootCert": other.Root.RootCert})
	if _, err := s.SetSettings(t.Context(), acl.AllowAll(), &ca.Change{Provider: "consul", Config: string(config)}); err == nil {
		t.Error("a root of another trust domain was accepted")
	}
	if _, err := s.SetSettings(t.Context(), acl.DenyAll(), &ca.Change{Provider: "consul"}); err == nil {
		t.Error("settings were changed without operator:write")
	}
}

// Existing company CAs often have RSA keys.
func TestRSARoot(t *testing.T) {
	s, log := newCA(t)
	before, _, _ := s.Roots(log.DB().Read(), acl.AllowAll(), nil)
	rotate := func(bits int) error {
		key, err := rsa.GenerateKey(rand.Reader, bits)
		if err != nil {
			t.Fatal(err)
		}
		root := &x509.Certificate{SerialNumber: big.NewInt(1), URIs: []*url.URL{{Scheme: "spiffe", Host: ca.TrustDomain(cluster)}}, NotBefore: time.Now().Add(-time.Hour),
			NotAfter: time.Now().Add(time.Hour), IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}
		der, err := x509.CreateCertificate(rand.Reader, root, root, key.Public(), key)
		if err != nil {
			t.Fatal(err)
		}
		config, _ := json.Marshal(map[string]string{
			"PrivateKey": string(pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})),
			"RootCert":   string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))})
		_, err = s.SetSettings(t.Context(), acl.AllowAll(), &ca.Change{Provider: "consul", Config: string(config)})
		return err
	}
	if err := rotate(1024); err == nil {
		t.Error("a weak key was accepted")
	}
	if err := rotate(2048); err != nil {
		t.Fatal(err)
	}
	after, _, _ := s.Roots(log.DB().Read(), acl.AllowAll(), nil)
	i := slices.IndexFunc(after.Roots, func(r *ca.Root) bool { return r.Active })
	if r := after.Roots[i]; r.PrivateKeyType != "rsa" || r.PrivateKeyBits != 2048 {
		t.Errorf("%+v", r)
	}
	csr, _, err := ca.NewRequest(ca.PlaceholderDomain, "dc1", "n", nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	signed, err := ca.NewSigner(s, true, "dc1").SignFor(t.Context(), &ca.SignRequest{Node: "n", CSR: string(csr)})
	if err != nil {
		t.Fatal(err)
	}
	checkChain(t, signed.Cert, before.Roots[0].RootCert, after.Roots[i].RootCert)
}

// checkChain checks that a certificate chain verifies against each of the roots on its own.
func checkChain(t *testing.T, text string, roots ...string) {
	t.Helper()
	chain := parseChain(t, text)
	if len(chain) != 2 {
		t.Fatalf("%d certificates", len(chain))
	}
	for _, root := range roots {
		trusted, intermediates := x509.NewCertPool(), x509.NewCertPool()
		trusted.AppendCertsFromPEM([]byte(root))
		intermediates.AddCert(chain[1])
		if _, err := chain[0].Verify(x509.VerifyOptions{Roots: trusted, Intermediates: intermediates}); err != nil {
			t.Error(err)
		}
	}
}

func parseChain(t *testing.T, text string) []*x509.Certificate {
	t.Helper()
	var chain []*x509.Certificate
	for block, rest := pem.Decode([]byte(text)); block != nil; block, rest = pem.Decode(rest) {
		cert, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			t.Fatal(err)
		}
		chain = append(chain, cert)
	}
	return chain
}
