package vault

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"lictor/internal/foundation/pki"
)

// SameRootMount reports whether both configurations have the same root path and namespace.
func (c Config) SameRootMount(other Config) bool { return c.root() == other.root() }

// generateRoot generates a self-signed root in a mount without issuers.
func (c *Client) generateRoot(ctx context.Context, k Key, ttl time.Duration) error {
	root := c.config.root()
	keys, err := c.list(ctx, root, "keys")
	if err != nil && !hasStatus(err, http.StatusForbidden) { // a policy need not allow the list
		return err
	}
	if len(keys) > 0 {
		return fmt.Errorf("%w: %s has a key without a certificate: import the signed certificate with %[2]s/intermediate/set-signed, "+
			"or delete the key to have a self-signed root generated", ErrGone, root.path)
	}
	body := map[string]any{"common_name": k.CommonName, "uri_sans": k.URI, "key_type": k.Type, "key_bits": k.Bits, "ttl": seconds(ttl)}
	text, err := c.sign(ctx, root.put("root/generate/internal", body))
	if err != nil {
		return fmt.Errorf("%w (%s has no CA certificate)", err, root.path)
	}
	cert, err := firstCertificate(text)
	if err == nil && cert.NotAfter.Sub(cert.NotBefore) < ttl-ttl/10 {
		c.options.Logger.Warn("Vault generated a root that is shorter than root_cert_ttl; raise the mount's max_lease_ttl and rotate the root",
			"mount", root.path, "requested", ttl, "expires", cert.NotAfter)
	}
	return err
}

// RootIssuer returns the root mount's issuer with this ID or name, followed by the rest of its chain. Vault requires no policy for that.
func (c *Client) RootIssuer(ctx context.Context, ref string) (chainPEM string, err error) {
	var response struct {
		Data struct {
			Certificate string   `json:"certificate"`
			Chain       []string `json:"ca_chain"`
		} `json:"data"`
	}
	r := c.config.root().get("issuer/" + url.PathEscape(ref) + "/json")
	if err := c.call(ctx, r, &response); err != nil {
		return "", err
	}
	certs := certificates(response.Data.Certificate)
	if len(certs) == 0 {
		return "", fmt.Errorf("%w: %s: the response has no certificate", ErrUnavailable, r)
	}
	return withChain(certs[0], strings.Join(response.Data.Chain, "\n")), nil
}

// withChain returns cert, followed by the other certificates in bundle.
func withChain(cert, bundle string) string {
	return cert + strings.Join(slices.DeleteFunc(certificates(bundle), func(other string) bool { return other == cert }), "")
}

// FindRoot returns the ID of the root mount's issuer that has the first certificate in rootPEM and its key. It returns "" if the
// default issuer has the same key and subject, and so can sign in its place.
func (c *Client) FindRoot(ctx context.Context, rootPEM string) (issuerID string, err error) {
	root := c.config.root()
	if root.path == "" {
		return "", errNoRootPath
	}
	want, err := firstCertificate(rootPEM)
	if err != nil {
		return "", err
	}
	var text string
	if err := c.call(ctx, root.get("ca/pem"), &text); err != nil && !errors.Is(err, ErrRefused) { // the list explains a refusal
		return "", err
	}
	cert, err := firstCertificate(text)
	if err == nil && bytes.Equal(cert.RawSubjectPublicKeyInfo, want.RawSubjectPublicKeyInfo) && bytes.Equal(cert.RawSubject, want.RawSubject) {
		return "", nil
	}
	issuers, err := c.list(ctx, root, "issuers")
	if err != nil {
		return "", err
	}
	for _, id := range slices.Sorted(maps.Keys(issuers)) {
		if e := issuers[id]; !e.mayBe(want) || (e.KeyID != nil && *e.KeyID == "") {
			continue
		}
		chain, err := c.RootIssuer(ctx, id)
		if err != nil {
			return "", err
		}
		if strings.HasPrefix(chain, pki.EncodeCertificate(want.Raw)) {
			return id, nil
		}
	}
	return "", fmt.Errorf("%w: %s has no key for the root %q", ErrGone, root.path, want.Subject)
}

// mayBe reports whether the listed issuer has the serial number of cert, or an unknown one.
func (e entry) mayBe(cert *x509.Certificate) bool {
	serial, err := hex.DecodeString(strings.ReplaceAll(e.SerialNumber, ":", ""))
	return err != nil || len(serial) == 0 || bytes.Equal(bytes.TrimLeft(serial, "\x00"), cert.SerialNumber.Bytes())
}

// signAtRoot signs with the issuer of rootPEM, or with the default issuer if rootPEM is empty. It prefers the default issuer's path,
// because most policies allow no other.
func (c *Client) signAtRoot(ctx context.Context, rootPEM, operation string, body map[string]any) (cert string, err error) {
	root, id := c.config.root(), ""
	if root.path == "" {
		return "", errNoRootPath
	}
	if rootPEM != "" {
		if id, err = c.FindRoot(ctx, rootPEM); err != nil {
			return "", err
		}
	}
	if id == "" {
		return c.sign(ctx, root.put("root/"+operation, body))
	}
	r := root.put("issuer/"+url.PathEscape(id)+"/"+operation, body)
	cert, err = c.sign(ctx, r)
	if hasStatus(err, http.StatusForbidden) {
		return "", fmt.Errorf(`%w (the root is not the mount's default issuer, so the policy must allow "update" on %s)`, err, r.path)
	}
	return cert, err
}

func firstCertificate(text string) (*x509.Certificate, error) {
	cert, err := pki.ParseCertificate(text)
	if err != nil {
		return nil, fmt.Errorf("%w: parse the CA certificate: %w", ErrRefused, err)
	}
	return cert, nil
}
