package reload

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/apiclient"
)

// An unreadyAgent refuses connections until it opens its port, and then holds each request.
type unreadyAgent struct{ opens time.Time }

func (a unreadyAgent) RoundTrip(r *http.Request) (*http.Response, error) {
	if time.Now().Before(a.opens) {
		return nil, errors.New("connection refused")
	}
	<-r.Context().Done()
	return nil, r.Context().Err()
}

func TestRestartTimeoutNamesTheLatestCause(t *testing.T) {
	for opens, want := range map[time.Duration]string{10 * time.Second: "deadline exceeded", time.Hour: "connection refused"} {
		synctest.Test(t, func(t *testing.T) {
			cl, err := apiclient.New(apiclient.Config{Transport: unreadyAgent{time.Now().Add(opens)}})
			if err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), 12*time.Second)
			defer cancel()
			if err := awaitRestart(ctx, cl); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %q", err, want)
			}
		})
	}
}
