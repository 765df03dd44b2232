package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"lictor/internal/apiclient"
)

// Restoring an older snapshot makes the oldest release an earlier one.
func TestWatchRollbackWarnsOnlyIfRollbackEnded(t *testing.T) {
	for after, warns := range map[string]bool{"0.10.0": true, "0.9.0": false, "0.7.0": false, "": false} {
		var calls atomic.Int32
		agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"OldestRelease": %q}`, []string{"0.9.0", after}[calls.Add(1)-1])
		}))
		t.Cleanup(agent.Close)
		cl, err := apiclient.New(apiclient.Config{Address: agent.URL})
		if err != nil {
			t.Fatal(err)
		}
		var stderr strings.Builder
		console := &Console{Err: &stderr}
		console.WatchRollback(t.Context(), cl)()
		if strings.Contains(stderr.String(), "can no longer be rolled back to 0.9.0") != warns {
			t.Errorf("from 0.9.0 to %q, the command printed %q", after, stderr.String())
		}
	}
}
