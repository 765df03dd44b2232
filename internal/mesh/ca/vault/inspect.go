package vault

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
)

// ErrNoRole means that Vault responded, and does not have the role for leaf certificates.
var ErrNoRole = fmt.Errorf("%w: the role %s does not exist", ErrRefused, leafRole)

// A Role is the role that signs leaf certificates. It is empty if the policy does not allow reading it.
type Role struct {
	NoStore    bool   // Vault does not retain the certificates
	Definition string // changes whenever the role does
}

// Inspect checks that the intermediate mount has a usable issuer for a certificate, and returns the role. It signs nothing.
// For a role that may store certificates, it also checks the permission to sign.
func (c *Client) Inspect(ctx context.Context, certPEM string) (Role, error) {
	id, err := c.FindIssuer(ctx, certPEM)
	if err != nil {
		return Role{}, err
	}
	m := c.config.intermediate()
	var response struct {
		Data map[string]any `json:"data"`
	}
	switch err := c.call(ctx, m.get("roles/"+leafRole), &response); {
	case hasStatus(err, http.StatusNotFound):
		return Role{}, fmt.Errorf("%w in %s", ErrNoRole, m.path)
	case err != nil && !hasStatus(err, http.StatusForbidden):
		return Role{}, err
	}
	role := Role{NoStore: response.Data["no_store"] == true, Definition: fmt.Sprint(response.Data)}
	if role.NoStore {
		return role, nil
	}
	// Vault applies the policy before it finds that the CSR is missing.
	err = c.call(ctx, m.put("issuer/"+url.PathEscape(id)+"/sign/"+leafRole, map[string]any{"csr": ""}), nil)
	if IsBadRequest(err) {
		err = nil
	}
	return role, err
}

// IsBadRequest reports whether Vault rejected the content of a request, as it does for names that a role does not allow.
func IsBadRequest(err error) bool { return hasStatus(err, http.StatusBadRequest) }

// DefaultIntermediate returns the certificate of the intermediate mount's default issuer.
func (c *Client) DefaultIntermediate(ctx context.Context) (certPEM string, err error) {
	return c.defaultIssuer(ctx, c.config.intermediate())
}

// CheckToken returns nil if Vault accepts the client's credentials now. Login does not notice a revoked token.
func (c *Client) CheckToken(ctx context.Context) error {
	_, err := c.list(ctx, c.config.intermediate(), "issuers")
	if errors.Is(err, ErrGone) {
		return nil
	}
	return err
}
