package cli

import (
	"context"
	"strings"
	"testing"
)

func TestTimeoutIsReportedInPlainWords(t *testing.T) {
	var stderr strings.Builder
	c := &Console{Err: &stderr}
	code := c.reportError(Failf("Error querying the agent: %w", context.DeadlineExceeded), nil)
	if code != ExitFailure || stderr.String() != "Error querying the agent: timed out\n" {
		t.Errorf("exit %d: %s", code, &stderr)
	}
}
