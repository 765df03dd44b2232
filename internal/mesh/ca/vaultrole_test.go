package ca_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"lictor/internal/acl"
	"lictor/internal/mesh/ca"
	"lictor/internal/test/kit/fakevault"
)

func TestAgentNameWithUnderscore(t *testing.T) {
	withVault(t, func(t *testing.T, v *fakevault.Vault) {
		config := vaultConfig(v, nil)
		signer := ca.NewSigner(startDatacenter(t, v, nil, "vault", config).ca, true, "dc1", "consul")
		csr, _, err := ca.NewRequest(ca.PlaceholderDomain, "dc1", "n", []string{"my_host.example.com"}, nil)
		noError(t, err)
		request := &ca.SignRequest{Node: "n", CSR: string(csr)}
		_, err = signer.Sign(t.Context(), acl.AllowAll(), request)
		noError(t, err)

		// The role of 0.4.0 has Vault's default for enforce_hostnames.
		write := httptest.NewRequest("PUT", "/v1/int/roles/leaf-cert", strings.NewReader(`{"allow_any_name": true, "max_ttl": "72h"}`))
		write.Header.Set("X-Vault-Token", v.Token())
		written := httptest.NewRecorder()
		if v.ServeHTTP(written, write); written.Code != http.StatusOK {
			t.Fatal(written.Code, written.Body)
		}
		_, err = signer.Sign(t.Context(), acl.AllowAll(), request)
		if err == nil || !strings.Contains(err.Error(), "enforce_hostnames=false") {
			t.Errorf("the error does not name the remedy: %v", err)
		}
	})
}
