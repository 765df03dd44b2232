// Package tier separates the quick tests of `make test` from those that only `make test-all` runs.
package tier

import (
	"strings"
	"testing"
)

// Slow skips the test under -short. Call it in a test that takes about a second or more, and in a fixture that starts a cluster.
// Tests whose names start with TestSmoke are never skipped, so that the quick tier can use those fixtures.
func Slow(t testing.TB) {
	t.Helper()
	if testing.Short() && !strings.HasPrefix(t.Name(), "TestSmoke") {
		t.Skip("slow: runs in make test-all")
	}
}
