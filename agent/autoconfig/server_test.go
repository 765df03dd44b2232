package autoconfig

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"lictor/agent/config"
	"lictor/internal/acl"
	"lictor/internal/mesh/ca"
)

func TestClientInheritsDefaultDenyIfItsServerDoes(t *testing.T) {
	load := func(hcl string) *config.Loaded {
		loaded, err := config.Load(config.Options{Fragments: []string{`data_dir = "/x" bind_addr = "127.0.0.1" ` + hcl}})
		if err != nil {
			t.Fatal(err)
		}
		return loaded
	}
	for hcl, want := range map[string]bool{
		``:                        true,
		`acl { enabled = true }`:  true,
		`acl { enabled = false }`: false,
		`acl { enabled = true default_policy = "allow" }`: false,
	} {
		settings, err := json.Marshal(map[string]any{"acl": aclSettings(&load(hcl).Config.ACL)})
		if err != nil {
			t.Fatal(err)
		}
		client, err := load("").WithDefaults(string(settings))
		if err != nil {
			t.Fatal(err)
		}
		if got := client.Config.ACL.Inherits; got != want {
			t.Errorf("%q: the client inherits: %t, want %t", hcl, got, want)
		}
	}
}

func TestIntroTokenAudience(t *testing.T) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	der, err := x509.MarshalPKIXPublicKey(key.Public())
	if err != nil {
		t.Fatal(err)
	}
	accepted := ca.ErrDisabled // only an authorized request reaches the disabled signer
	for _, row := range []struct {
		bound, audience []string
		want            error
	}{
		{nil, nil, accepted},
		{nil, []string{"other-app"}, errInvalidToken},
		{[]string{"consul"}, []string{"other-app", "consul"}, accepted},
		{[]string{"consul"}, []string{"other-app"}, errInvalidToken},
		{[]string{"consul"}, nil, errInvalidToken},
	} {
		cfg := config.Default()
		cfg.Auto.Config.Authorization = config.AutoAuthorization{Enabled: true, Static: config.AutoStatic{
			Keys:       []string{string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))},
			Algorithms: []string{"EdDSA"},
			Audiences:  row.bound,
		}}
		server, err := NewServer(ServerConfig{Authorization: cfg.Auto.Config.Authorization, Datacenter: cfg.Node.Datacenter, Log: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		server.Signer = &ca.Signer{Service: &ca.Service{}}
		claims := jwt.RegisteredClaims{Audience: row.audience, IssuedAt: jwt.NewNumericDate(time.Now()), ExpiresAt: jwt.NewNumericDate(time.Now().Add(time.Hour))}
		token, err := jwt.NewWithClaims(jwt.SigningMethodEdDSA, claims).SignedString(key)
		if err != nil {
			t.Fatal(err)
		}
		_, err = server.Handle(t.Context(), acl.AllowAll(), &ca.AutoConfigRequest{Datacenter: cfg.Node.Datacenter, Node: "c1", JWT: token})
		if !errors.Is(err, row.want) {
			t.Errorf("bound_audiences %q, aud %q: got %v, want %v", row.bound, row.audience, err, row.want)
		}
	}
}
