//go:build e2e && linux

package clientcompat

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
)

// unreadResponses polls a prefix of 6 MiB after each small change, and never reads a body. A bystander then lists 3 MiB.
func unreadResponses(t *testing.T, server *proccluster.Agent) client {
	storePrefix(t, server, "config", 12)
	values := storePrefix(t, server, "export", 6)
	return func(a *proccluster.Agent) error {
		for range 9 {
			if err := server.Put("config/version", newValue(16)); err != nil {
				return err
			}
			s, err := send(a, "GET", "/v1/kv/config?recurse", 0)
			if err != nil {
				return err
			}
			defer s.Close()
			// The wait gives each poll its own version. This client may be delayed, but the bystander may not.
			if _, err := s.awaitHeaderWithin(2 * time.Second); err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
				return err
			}
		}
		err := withinDeadline(func(ctx context.Context) error {
			r, err := a.Do(ctx, "GET", "/v1/kv/export?recurse", "")
			return cmp.Or(err, hasValues(r.Body, values...))
		})
		if err != nil {
			return fmt.Errorf("bystander's list: %w", err)
		}
		return nil
	}
}
