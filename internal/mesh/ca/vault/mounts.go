package vault

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"
)

// leafRole is the role in the intermediate mount that signs leaf certificates. Consul uses the same name.
const leafRole = "leaf-cert"

// A mount is a PKI secrets engine.
type mount struct{ namespace, path string }

func (c Config) root() mount {
	return mount{cmp.Or(c.RootPKINamespace, c.Namespace), strings.Trim(c.RootPKIPath, "/")}
}

func (c Config) intermediate() mount {
	return mount{cmp.Or(c.IntermediatePKINamespace, c.Namespace), strings.Trim(c.IntermediatePKIPath, "/")}
}

func (m mount) get(path string) request {
	return request{method: http.MethodGet, namespace: m.namespace, path: m.path + "/" + path}
}

func (m mount) put(path string, body map[string]any) request {
	return request{method: http.MethodPut, namespace: m.namespace, path: m.path + "/" + path, body: body}
}

// A Key describes a CA key that Vault generates, and the names of its certificate.
type Key struct {
	CommonName, URI string
	Type            string // "ec" or "rsa"
	Bits            int
	Root            string // for SignIntermediate: the root that signs, in PEM; empty for the default issuer
}

// An entry is an issuer or a key in a list.
type entry struct {
	SerialNumber string  `json:"serial_number"` // of an issuer; older versions of Vault omit it
	KeyID        *string `json:"key_id"`        // likewise; empty for an issuer without a key
	KeyName      string  `json:"key_name"`
}

var errNotMounted = fmt.Errorf("%w: no PKI secrets engine is mounted", ErrGone)

// list returns a mount's "issuers" or "keys" by ID.
func (c *Client) list(ctx context.Context, m mount, kind string) (map[string]entry, error) {
	var response struct {
		Data struct {
			KeyInfo map[string]entry `json:"key_info"`
		} `json:"data"`
	}
	r := m.get(kind + "?list=true")
	err := c.call(ctx, r, &response)
	if err == nil && len(response.Data.KeyInfo) == 0 { // Vault reports an empty list as 404
		return nil, fmt.Errorf("%w: %s: malformed response", ErrUnavailable, r)
	}
	failure, ok := errors.AsType[*responseError](err)
	if !ok || failure.status != http.StatusNotFound {
		return response.Data.KeyInfo, err
	}
	// Only the text distinguishes the causes of a 404.
	switch {
	case failure.text == "":
		return nil, nil
	case strings.Contains(failure.text, "no handler for route"):
		return nil, fmt.Errorf("%w at %s", errNotMounted, m.path)
	}
	return nil, fmt.Errorf("%w (%s must be a PKI secrets engine of Vault 1.11 or later)", err, m.path)
}

// ensureMount mounts a PKI secrets engine if there is none, and reports whether the mount has no issuers.
func (c *Client) ensureMount(ctx context.Context, m mount, description string, maxTTL time.Duration) (empty bool, err error) {
	issuers, err := c.list(ctx, m, "issuers")
	if !errors.Is(err, errNotMounted) {
		return len(issuers) == 0, err
	}
	body := map[string]any{"type": "pki", "description": description, "config": map[string]any{"max_lease_ttl": seconds(maxTTL)}}
	return true, c.call(ctx, request{method: http.MethodPost, namespace: m.namespace, path: "sys/mounts/" + m.path, body: body}, nil)
}

// PrepareRoot returns the same as Root. It first creates the root mount if it is missing, and a root if the mount is empty.
func (c *Client) PrepareRoot(ctx context.Context, k Key, ttl time.Duration) (chainPEM string, err error) {
	root := c.config.root()
	if root.path == "" {
		return "", errNoRootPath
	}
	empty, err := c.ensureMount(ctx, root, "root CA of the service mesh", ttl)
	if err != nil {
		return "", err
	}
	if empty {
		if err := c.generateRoot(ctx, k, ttl); err != nil {
			return "", err
		}
	}
	return c.Root(ctx)
}

// PrepareIntermediate creates the intermediate mount and its role if they are missing.
// It changes an existing role only to raise a max_ttl that is below leafTTL. A role's max_ttl overrides the mount's, so no mount is tuned.
func (c *Client) PrepareIntermediate(ctx context.Context, intermediateTTL, leafTTL time.Duration) error {
	m := c.config.intermediate()
	if _, err := c.ensureMount(ctx, m, "intermediate CA of the service mesh", intermediateTTL); err != nil {
		return err
	}
	var response struct {
		Data map[string]any `json:"data"`
	}
	err := c.call(ctx, m.get("roles/"+leafRole), &response)
	role := response.Data
	switch maxTTL, _ := role["max_ttl"].(float64); {
	case hasStatus(err, http.StatusNotFound):
		role = map[string]any{"allow_any_name": true, "allowed_uri_sans": "spiffe://*", "key_type": "any", "no_store": true, "require_cn": false,
			"enforce_hostnames": false} // the caller validates names, and allows underscores
	case err != nil:
		return err
	case maxTTL == 0 || maxTTL >= leafTTL.Truncate(time.Second).Seconds():
		return nil
	}
	role["max_ttl"] = seconds(leafTTL) // a write replaces the whole role, so the other fields are written back
	return c.call(ctx, m.put("roles/"+leafRole, role), nil)
}

func seconds(d time.Duration) string { return fmt.Sprintf("%ds", d/time.Second) }
