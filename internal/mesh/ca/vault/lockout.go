package vault

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"time"
)

// invalidLoginRetry is how long invalid AppRole credentials are not sent again. By default, Vault locks a role for all its users
// after five invalid logins, and resets the count after 15 minutes without one. An hour leaves such a gap with three servers.
const invalidLoginRetry = time.Hour

// A lockoutGuard keeps a client's retries from triggering Vault's user lockout.
type lockoutGuard struct {
	body  map[string]any // of the last invalid login
	err   error
	until time.Time
}

// check returns the earlier error if Vault has recently found the same credentials invalid.
func (g *lockoutGuard) check(login request) error {
	if time.Now().Before(g.until) && maps.Equal(g.body, login.body) {
		return g.err
	}
	return nil
}

// record notes a failed login and returns the error to report. Of the supported auth methods, only AppRole has a lockout.
func (g *lockoutGuard) record(method string, login request, err error) error {
	response, ok := errors.AsType[*responseError](err)
	if method != "approle" || !ok || response.status != http.StatusBadRequest || !strings.HasPrefix(response.text, "invalid ") {
		return err
	}
	g.body, g.until = login.body, time.Now().Add(invalidLoginRetry)
	g.err = fmt.Errorf("%w (the same credentials are retried only hourly, so that Vault does not lock the role)", err)
	return g.err
}
