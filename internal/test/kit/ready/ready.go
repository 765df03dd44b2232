// Package ready has the one condition for which every fixture waits after it has started a server.
//
// A new leader creates the CA, registers itself, and stores the cluster ID, the autopilot configuration and the bootstrap entries.
// It reports itself as the leader only after all of that, so a fixture that waits for an earlier step returns too soon by chance.
package ready

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

const (
	timeout      = time.Minute
	pollInterval = 5 * time.Millisecond
)

// A Getter sends a GET request to an agent's HTTP API. It returns the body, or an error unless the status is 200.
type Getter func(path string) (body string, err error)

// Check returns nil if the agent reports a leader. It needs no token. A follower may name a leader that is still initializing the
// cluster, so a fixture of several servers checks the leader itself.
func Check(get Getter) error {
	leader, err := get("/v1/status/leader")
	if err != nil {
		return err
	}
	if strings.TrimSpace(leader) == `""` {
		return errors.New("the agent reports no leader")
	}
	return nil
}

// InProcess returns a Getter for the HTTP handler of an agent in the test's process.
func InProcess(t testing.TB, api http.Handler) Getter {
	return func(path string) (string, error) {
		w := httptest.NewRecorder()
		api.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "http://127.0.0.1"+path, nil))
		if w.Code != http.StatusOK {
			return "", fmt.Errorf("GET %s: %d %s", path, w.Code, w.Body)
		}
		return w.Body.String(), nil
	}
}

// Wait waits until Check passes for an agent in the test's process, and fails the test after a minute.
func Wait(t testing.TB, api http.Handler) {
	t.Helper()
	deadline := time.Now().Add(timeout)
	for {
		err := Check(InProcess(t, api))
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("the server is not ready after %s: %v", timeout, err)
		}
		time.Sleep(pollInterval)
	}
}
