package cli

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/apiclient"
	"lictor/internal/foundation/reason"
	"lictor/internal/foundation/retry"
)

// A waitingVoter refuses each restart after five seconds, until its turn has come or the request is forced. It then
// validates its configuration, and accepts.
type waitingVoter struct {
	turn       time.Time
	refusal    reason.Kind
	validation time.Duration
}

func (v waitingVoter) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	if time.Now().Before(v.turn) && !r.URL.Query().Has("force") {
		time.Sleep(5 * time.Second)
		reason.SetHeader(w.Header(), v.refusal, "s2, s3")
		w.WriteHeader(http.StatusConflict)
	} else {
		retry.Wait(r.Context(), nil, v.validation)
	}
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	return w.Result(), nil
}

func TestRequestRestart(t *testing.T) {
	const waiting = "Waiting up to 1m0s for this server's turn. Not ready: s2, s3\n"
	for name, x := range map[string]struct {
		turnAfter, takes time.Duration
		validation       time.Duration
		refusal, want    reason.Kind
		force            bool
		output           string
	}{
		"at once":         {},
		"after a wait":    {turnAfter: 20 * time.Second, takes: 20 * time.Second, refusal: reason.QuorumAtRisk, output: waiting},
		"late and slow":   {turnAfter: 55 * time.Second, validation: 30 * time.Second, takes: 86 * time.Second, refusal: reason.QuorumAtRisk, output: waiting},
		"never":           {turnAfter: time.Hour, takes: 61 * time.Second, refusal: reason.QuorumAtRisk, want: reason.QuorumAtRisk, output: waiting},
		"forced":          {turnAfter: time.Hour, refusal: reason.QuorumAtRisk, force: true},
		"another refusal": {turnAfter: time.Hour, takes: 5 * time.Second, refusal: reason.Other, want: reason.Other},
	} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			cl, err := apiclient.New(apiclient.Config{Transport: waitingVoter{start.Add(x.turnAfter), x.refusal, x.validation}})
			if err != nil {
				t.Fatal(err)
			}
			var output strings.Builder
			c := &Console{Err: &output}
			err = c.RequestRestart(t.Context(), cl, RestartRequest{Force: x.force, Timeout: time.Minute})
			took := time.Since(start).Round(time.Second)
			if !reason.Is(err, x.want) || (err == nil) != (x.want == "") || took != x.takes || output.String() != x.output {
				t.Errorf("%s: got %v after %s, and the output %q", name, err, took, output.String())
			}
		})
	}
}

func TestRequestRestartEndsIfTheAgentHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		cl, err := apiclient.New(apiclient.Config{Transport: waitingVoter{validation: time.Hour}})
		if err != nil {
			t.Fatal(err)
		}
		err = new(Console).RequestRestart(t.Context(), cl, RestartRequest{Timeout: time.Second})
		if took := time.Since(start); !errors.Is(err, context.DeadlineExceeded) || took != time.Second+restartTurnTime {
			t.Errorf("got %v after %s", err, took)
		}
	})
}
