package store

import (
	"errors"
	"fmt"
	"testing"

	"lictor/internal/acl"
)

func noSecret() string { return "" }

// withTokens returns a primary datacenter that holds tokens, but has never been bootstrapped.
func withTokens(t *testing.T, tokens ...*Token) *fixture {
	h := newSecondary(t)
	for _, token := range tokens {
		token.AccessorID, token.SecretID = "11111111-2222-4333-8444-555555555555", "11111111-2222-4333-8444-666666666666"
		if _, err := h.Log.Apply(t.Context(), &SetToken{Token: *token, Create: true}); err != nil {
			t.Fatal(err)
		}
	}
	h.Primary, h.resolver.Secondary = "", false
	return h
}

func TestExistingTokensCloseTheBootstrap(t *testing.T) {
	management := Grants{Policies: []Link{{ID: globalManagementID}}}
	for name, token := range map[string]*Token{
		"replicated management token": {Grants: management},
		"other replicated token":      {},
		"local management token":      {Local: true, Grants: management},
	} {
		t.Run(name, func(t *testing.T) {
			h := withTokens(t, token)
			_, err := h.Bootstrap(t.Context(), acl.DenyAll(), &Bootstrap{})
			var reset uint64
			if _, scanErr := fmt.Sscanf(fmt.Sprint(err), "Permission denied: ACL bootstrap no longer allowed (reset index: %d)", &reset); scanErr != nil {
				t.Fatalf("got %v, want an error with a reset index", err)
			}
			h.ResetIndex = func() uint64 { return reset }
			if created, err := h.Bootstrap(t.Context(), acl.DenyAll(), &Bootstrap{}); err != nil || !h.resolve(created.SecretID).Allow(acl.ACL, "", acl.Write) {
				t.Errorf("after a reset: %v, %v", created, err)
			}
			if _, err := h.Bootstrap(t.Context(), acl.DenyAll(), &Bootstrap{}); err == nil {
				t.Error("the reset index was accepted twice")
			}
		})
	}
}

func TestPromotedLeaderRecordsTheBootstrap(t *testing.T) {
	token := &Token{}
	h := withTokens(t, token)
	anonymous := Tokens.Get(h.Log.DB().Read(), AnonymousID)
	if err := h.Initialize(t.Context(), ""); err != nil {
		t.Fatal(err)
	}
	if _, err := h.resolver.Resolve("unknown"); !errors.Is(err, acl.ErrNotFound) || errors.Is(err, acl.ErrNotBootstrapped) {
		t.Errorf("an unknown token: %v", err)
	}
	if _, err := h.Log.Apply(t.Context(), &DeleteTokens{[]string{token.AccessorID}}); err != nil {
		t.Fatal(err)
	}
	if _, err := h.Bootstrap(t.Context(), acl.DenyAll(), &Bootstrap{}); err == nil {
		t.Error("deleting the last token opened the bootstrap")
	}
	if Tokens.Get(h.Log.DB().Read(), AnonymousID) != anonymous {
		t.Error("the anonymous token was rewritten")
	}
	if err := h.Initialize(t.Context(), rootSecret); err != nil || !h.resolve(rootSecret).Allow(acl.ACL, "", acl.Write) {
		t.Errorf("initial_management does not work: %v", err)
	}
}

func TestInitialSecretClosesTheBootstrap(t *testing.T) {
	h := withTokens(t) // as after a restore of a snapshot without tokens
	h.InitialSecret = func() string { return rootSecret }
	if _, err := h.Bootstrap(t.Context(), acl.DenyAll(), &Bootstrap{}); err == nil {
		t.Fatal("the bootstrap succeeded")
	}
	if !h.resolve(rootSecret).Allow(acl.ACL, "", acl.Write) {
		t.Fatal("initial_management does not work")
	}
	initial := FindSecret(h.Log.DB().Read(), rootSecret)
	if _, err := h.Log.Apply(t.Context(), &DeleteTokens{[]string{initial.AccessorID}}); err != nil {
		t.Fatal(err)
	}
	if _, err := h.Bootstrap(t.Context(), acl.DenyAll(), &Bootstrap{}); err == nil {
		t.Error("deleting the token opened the bootstrap")
	}
	if FindSecret(h.Log.DB().Read(), rootSecret) != nil {
		t.Error("a refused bootstrap recreated the deleted token")
	}
}

func TestAutoConfigTokenLeavesTheBootstrapOpen(t *testing.T) {
	h := withTokens(t)
	if _, err := h.AgentToken(t.Context(), "client"); err != nil {
		t.Fatal(err)
	}
	if err := h.Initialize(t.Context(), ""); err != nil {
		t.Fatal(err)
	}
	if _, err := h.Bootstrap(t.Context(), acl.DenyAll(), &Bootstrap{}); err != nil {
		t.Error(err)
	}
}
