package vault

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"time"

	"lictor/internal/foundation/retry"
)

// By default, Vault locks a role for all its users after five invalid logins, and resets the count after 15 minutes without one.
const (
	lockoutReset      = 15 * time.Minute
	invalidLoginRetry = time.Hour       // leaves such a gap with three servers
	maxInvalidLogins  = 2               // without such a gap, when an operator forces a login; three servers then send four
	newRoleDelay      = 5 * time.Second // for the secret ID, which is created after its role
)

// A lockoutGuard keeps a client's retries from triggering Vault's user lockout. Of the supported auth methods, only AppRole has one.
type lockoutGuard struct {
	body        map[string]any // of the last invalid login
	err         error
	sent        time.Time
	count       int  // of invalid logins since Vault reset its count
	roleMissing bool // Vault did not know the role ID
	forced      bool // an operator asked for this attempt
}

// checkLockout returns the earlier error if Vault has found the same credentials invalid, and it is too early to send them again.
func (c *Client) checkLockout(ctx context.Context, login request) error {
	g := &c.lockout
	if g.err == nil || !maps.Equal(g.body, login.body) {
		return nil
	}
	if g.roleMissing {
		err := c.probeRole(ctx, login)
		if isInvalidLogin(err) {
			return g.err
		}
		if errors.Is(err, ErrUnavailable) {
			return err
		}
		g.err = nil
		if !g.forced && retry.Sleep(ctx, newRoleDelay) != nil {
			return errClosed
		}
		return nil
	}
	age := time.Since(g.sent)
	if age >= invalidLoginRetry || (g.forced && (g.count < maxInvalidLogins || age > lockoutReset)) {
		return nil
	}
	return g.err
}

// recordFailedLogin returns the error to report.
func (c *Client) recordFailedLogin(ctx context.Context, login request, err error) error {
	if c.config.AuthMethod.Type != "approle" || !isInvalidLogin(err) {
		return err
	}
	g := &c.lockout
	if time.Since(g.sent) > lockoutReset {
		g.count = 0
	}
	g.body, g.sent, g.roleMissing = login.body, time.Now(), isInvalidLogin(c.probeRole(ctx, login))
	if g.roleMissing {
		g.err = fmt.Errorf("%w (Vault has no role with this role ID)", err)
		return g.err
	}
	g.count++
	g.err = fmt.Errorf("%w (so that Vault does not lock the role, the same credentials are retried only hourly, or by set-config once in 15 minutes)", err)
	return g.err
}

// probeRole logs in without the secret ID. Vault's error is the same for an unknown role ID and an invalid secret ID, but this
// request is invalid only for the former. For a role that exists, Vault reports the missing secret ID, and does not count a failure.
func (c *Client) probeRole(ctx context.Context, login request) error {
	login.body = map[string]any{"role_id": login.body["role_id"]}
	return c.send(ctx, login, "", nil)
}

func isInvalidLogin(err error) bool {
	response, ok := errors.AsType[*responseError](err)
	return ok && response.status == http.StatusBadRequest && strings.HasPrefix(response.text, "invalid ")
}
