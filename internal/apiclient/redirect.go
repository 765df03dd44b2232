package apiclient

import (
	"fmt"
	"net/http"
)

// maxRedirects is the default limit of net/http.
const maxRedirects = 10

// checkRedirect refuses a redirect that would repeat a write as a GET, whose success would hide that nothing was written.
func checkRedirect(next *http.Request, via []*http.Request) error {
	if method := via[0].Method; next.Method != method {
		return fmt.Errorf("a %d redirect to %s://%s would turn this %s request into %s: use that address, or make the proxy redirect with 308",
			next.Response.StatusCode, next.URL.Scheme, next.URL.Host, method, next.Method)
	}
	if len(via) >= maxRedirects {
		return fmt.Errorf("stopped after %d redirects", maxRedirects)
	}
	return nil
}
