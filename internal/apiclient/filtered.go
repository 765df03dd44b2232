package apiclient

import (
	"errors"
	"net/http"
)

// Filtered reports whether ACLs removed anything from the result of Do, which may be an error such as a 404.
func Filtered(res *http.Response, err error) bool {
	const header = "X-Consul-Results-Filtered-By-ACLs"
	var status *Status
	if errors.As(err, &status) {
		return status.header.Get(header) != ""
	}
	return err == nil && res.Header.Get(header) != ""
}

// SawFiltered reports whether any response so far said that ACLs removed results. Agents say so only if the request has a token.
func (c *Client) SawFiltered() bool { return c.filtered.Load() }

// SawDefaultDeny reports whether any response so far said that the default ACL policy is deny.
func (c *Client) SawDefaultDeny() bool { return c.defaultDeny.Load() }

func (c *Client) recordACLHeaders(res *http.Response) {
	if Filtered(res, nil) {
		c.filtered.Store(true)
	}
	if res.Header.Get("X-Consul-Default-ACL-Policy") == "deny" {
		c.defaultDeny.Store(true)
	}
}
