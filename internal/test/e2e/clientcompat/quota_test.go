//go:build e2e && linux

package clientcompat

import (
	"fmt"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
)

// readsAtQuota reads a large key that has just changed, with parallel requests that use all but one read of the quota's burst.
func readsAtQuota(t *testing.T, server *proccluster.Agent) client {
	const rate = 10
	proccluster.Eventually(t, "the quota is set", func() error {
		_, err := server.CLI("quota", "set", "-accessor-id=*", fmt.Sprint("-max-read-rate=", rate), "all").Run()
		return err
	})
	return func(a *proccluster.Agent) error {
		return repeat(3, func() error {
			value := newValue(400 << 10)
			if err := server.Put("settings", value); err != nil {
				return err
			}
			time.Sleep(time.Second) // refills the burst
			return burst{path: "/v1/kv/settings", reads: rate - 1, check: func(body string) error { return hasValues(body, value) }}.run(server, a)
		})
	}
}
