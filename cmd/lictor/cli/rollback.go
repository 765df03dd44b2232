package cli

import (
	"context"
	"time"

	"lictor/internal/apiclient"
	"lictor/internal/foundation/release"
)

// rollbackCheckTimeout keeps a cluster without a leader from delaying the command.
const rollbackCheckTimeout = time.Second

// WatchRollback is for commands that can use a server feature for the first time. Call the returned function after the command
// succeeded: it warns if the command ended the rollback to an older release. It stays silent if the upgrade status is
// unavailable, as without operator:read.
func (c *Console) WatchRollback(ctx context.Context, cl *apiclient.Client) (warn func()) {
	before := oldestRelease(ctx, cl)
	return func() {
		if before == "" {
			return
		}
		if after := oldestRelease(ctx, cl); !release.AtLeast(before, after) {
			c.Warnf("Warning: the servers can no longer be rolled back to %s. The oldest release that can read their data is now %s.\n", before, after)
		}
	}
}

// oldestRelease returns the oldest release that the datacenter can roll back to, or "" if that is unknown.
func oldestRelease(ctx context.Context, cl *apiclient.Client) string {
	ctx, cancel := context.WithTimeout(ctx, rollbackCheckTimeout)
	defer cancel()
	status, err := cl.UpgradeStatus(ctx)
	if err != nil {
		return ""
	}
	return status.OldestRelease
}
