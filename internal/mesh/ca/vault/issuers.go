package vault

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"lictor/internal/foundation/pki"
)

var errNoRootPath = fmt.Errorf("%w: RootPKIPath is not set", ErrRefused)

// Root returns the default issuer of the root mount, followed by the rest of its chain. It changes nothing.
func (c *Client) Root(ctx context.Context) (chainPEM string, err error) {
	root := c.config.root()
	if root.path == "" {
		return "", errNoRootPath
	}
	cert, err := c.defaultIssuer(ctx, root)
	if err != nil {
		return "", err
	}
	var rest string
	if err := c.call(ctx, root.get("ca_chain"), &rest); err != nil {
		return "", err
	}
	return withChain(cert, rest), nil
}

func (c *Client) defaultIssuer(ctx context.Context, m mount) (string, error) {
	issuers, err := c.list(ctx, m, "issuers")
	if err != nil {
		return "", err
	}
	if len(issuers) == 0 {
		return "", fmt.Errorf("%w: %s has no issuers", ErrGone, m.path)
	}
	var body string
	if err := c.call(ctx, m.get("ca/pem"), &body); err != nil {
		return "", err
	}
	certs := certificates(body)
	if len(certs) == 0 {
		return "", fmt.Errorf("%w: %s has no default issuer", ErrGone, m.path)
	}
	return certs[0], nil
}

// IntermediateCSR returns a CSR for a key in the intermediate mount. Calls with the same attempt and key type use the same key,
// so that retries leave no unused keys in Vault. The caller must change attempt once an intermediate is in use.
func (c *Client) IntermediateCSR(ctx context.Context, k Key, attempt string) (csrPEM string, err error) {
	m := c.config.intermediate()
	keys, err := c.list(ctx, m, "keys")
	if err != nil {
		return "", err
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %d %s", k.Type, k.Bits, attempt))
	name := "lictor-" + hex.EncodeToString(sum[:12])
	r := m.put("intermediate/generate/internal", map[string]any{"key_name": name, "key_type": k.Type, "key_bits": k.Bits})
	for id, key := range keys {
		if key.KeyName == name {
			r = m.put("intermediate/generate/existing", map[string]any{"key_ref": id})
		}
	}
	r.body["common_name"], r.body["uri_sans"] = k.CommonName, k.URI
	var response struct {
		Data struct {
			CSR string `json:"csr"`
		} `json:"data"`
	}
	if err := c.call(ctx, r, &response); err != nil {
		return "", err
	}
	block, _ := pem.Decode([]byte(response.Data.CSR))
	if block == nil {
		return "", fmt.Errorf("%w: %s: the response has no CSR", ErrUnavailable, r)
	}
	return string(pem.EncodeToMemory(block)), nil
}

// InstallIntermediate imports the certificate for a CSR from IntermediateCSR, which its chain may follow, and returns the issuer's ID.
// Vault makes it the default issuer only if the mount has none, or if the operator has set default_follows_latest_issuer.
func (c *Client) InstallIntermediate(ctx context.Context, certPEM string) (issuerID string, err error) {
	if err := c.call(ctx, c.config.intermediate().put("intermediate/set-signed", map[string]any{"certificate": certPEM}), nil); err != nil {
		return "", err
	}
	return c.FindIssuer(ctx, certPEM)
}

// FindIssuer returns the ID of the intermediate mount's issuer that has the first certificate in certPEM and its key.
func (c *Client) FindIssuer(ctx context.Context, certPEM string) (issuerID string, err error) {
	cert, err := firstCertificate(certPEM)
	if err != nil {
		return "", err
	}
	m := c.config.intermediate()
	issuers, err := c.list(ctx, m, "issuers")
	if err != nil {
		return "", err
	}
	for _, id := range slices.Sorted(maps.Keys(issuers)) {
		// Consul leaves many issuers behind. Their serial numbers save a request for each.
		if !issuers[id].mayBe(cert) {
			continue
		}
		found, err := c.readIssuer(ctx, id)
		if err != nil {
			return "", err
		}
		if found.KeyID != "" && slices.Contains(certificates(found.Certificate), pki.EncodeCertificate(cert.Raw)) {
			if found.disabled() {
				return "", fmt.Errorf("%w: %s/issuer/%s is revoked or may not issue certificates", ErrGone, m.path, id)
			}
			return id, nil
		}
	}
	return "", fmt.Errorf("%w: %s has no key for the certificate with serial number %x", ErrGone, m.path, cert.SerialNumber)
}

type issuer struct {
	Certificate string `json:"certificate"`
	KeyID       string `json:"key_id"`
	Revoked     bool   `json:"revoked"`
	Usage       string `json:"usage"` // separated by commas
}

func (i issuer) disabled() bool {
	return i.Revoked || (i.Usage != "" && !strings.Contains(i.Usage, "issuing-certificates"))
}

func (c *Client) readIssuer(ctx context.Context, id string) (issuer, error) {
	var response struct {
		Data issuer `json:"data"`
	}
	err := c.call(ctx, c.config.intermediate().get("issuer/"+url.PathEscape(id)), &response)
	return response.Data, err
}

// issuerIsGone reports whether Vault confirms that the intermediate mount no longer has the issuer, or that it is disabled.
func (c *Client) issuerIsGone(ctx context.Context, id string) bool {
	issuers, err := c.list(ctx, c.config.intermediate(), "issuers")
	if err != nil {
		return errors.Is(err, ErrGone)
	}
	if _, ok := issuers[id]; !ok {
		return true
	}
	found, err := c.readIssuer(ctx, id)
	return err == nil && found.disabled()
}

// certificates splits a bundle into PEM certificates. Each ends in a newline, which Vault may omit.
func certificates(bundle string) []string {
	var certs []string
	for block, rest := pem.Decode([]byte(bundle)); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			certs = append(certs, pki.EncodeCertificate(block.Bytes))
		}
	}
	return certs
}
