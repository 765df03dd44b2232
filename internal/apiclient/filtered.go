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
