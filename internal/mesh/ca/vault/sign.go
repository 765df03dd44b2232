package vault

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// SignLeaf signs a CSR with an issuer of the intermediate mount and returns the certificate without its chain.
// Vault copies the names in the CSR, so the caller must validate them. Vault refuses a ttl that outlasts the issuer.
func (c *Client) SignLeaf(ctx context.Context, issuerID, csrPEM string, ttl time.Duration) (certPEM string, err error) {
	m := c.config.intermediate()
	body := map[string]any{"csr": csrPEM, "ttl": seconds(ttl), "exclude_cn_from_sans": true}
	cert, err := c.sign(ctx, m.put("issuer/"+url.PathEscape(issuerID)+"/sign/"+leafRole, body))
	if hasStatus(err, http.StatusBadRequest) && strings.Contains(err.Error(), "not allowed by this role") {
		return "", fmt.Errorf("%w; if the name is not a host name, such as one with an underscore, set enforce_hostnames=false on the role %s/roles/%s",
			err, m.path, leafRole)
	}
	// Vault has no status of its own for an unknown issuer.
	suspect := hasStatus(err, http.StatusBadRequest) || hasStatus(err, http.StatusNotFound) || hasStatus(err, http.StatusInternalServerError)
	if suspect && c.issuerIsGone(ctx, issuerID) {
		return "", fmt.Errorf("%w: %s/issuer/%s was removed or revoked", ErrGone, m.path, issuerID)
	}
	return cert, err
}

// SignIntermediate signs a CSR with k.Root and returns the certificate without its chain.
// The certificate has the names in k, and only the key of the CSR. A negative maxPathLen leaves the limit to Vault.
func (c *Client) SignIntermediate(ctx context.Context, csrPEM string, k Key, ttl time.Duration, maxPathLen int) (certPEM string, err error) {
	body := map[string]any{"csr": csrPEM, "ttl": seconds(ttl), "common_name": k.CommonName, "uri_sans": k.URI, "exclude_cn_from_sans": true}
	if maxPathLen >= 0 {
		body["max_path_length"] = maxPathLen
	}
	return c.signAtRoot(ctx, k.Root, "sign-intermediate", body)
}

// CrossSign signs another CA's self-issued certificate with rootPEM. For the default issuer, the policy must grant sudo.
func (c *Client) CrossSign(ctx context.Context, rootPEM, certPEM string) (crossSignedPEM string, err error) {
	return c.signAtRoot(ctx, rootPEM, "sign-self-issued", map[string]any{"certificate": certPEM})
}

func (c *Client) sign(ctx context.Context, r request) (string, error) {
	var response struct {
		Data issuer `json:"data"`
	}
	if err := c.call(ctx, r, &response); err != nil {
		return "", err
	}
	certs := certificates(response.Data.Certificate)
	if len(certs) == 0 {
		return "", fmt.Errorf("%w: %s: the response has no certificate", ErrUnavailable, r)
	}
	return certs[0], nil
}
