package cli

import (
	"context"
	"net/http"
	"net/url"
	"time"

	"lictor/internal/apiclient"
	"lictor/internal/foundation/reason"
	"lictor/internal/foundation/retry"
)

const (
	// restartTurnTime exceeds the time for which an agent waits for its turn in one request.
	restartTurnTime = 20 * time.Second
	// restartRequestPause separates two requests.
	restartRequestPause = 100 * time.Millisecond
)

// A RestartRequest asks an agent to restart in place.
type RestartRequest struct {
	Token   string        // replaces the client's token, unless it is empty
	Force   bool          // skips a voter's turn
	Timeout time.Duration // after which the request is not repeated
}

// RequestRestart returns nil once the agent has accepted the restart. It repeats the request while a voter waits for its turn, and
// says so once. The last request has as much time as the first, because the agent validates its configuration when its turn has come,
// and the outcome of a canceled request is unknown.
func (c *Console) RequestRestart(ctx context.Context, cl *apiclient.Client, r RestartRequest) error {
	request := apiclient.Request{Method: http.MethodPut, Path: "/v1/agent/restart", Token: r.Token}
	if r.Force {
		request.Query = url.Values{"force": {"1"}}
	}
	deadline := time.Now().Add(r.Timeout)
	for first := true; ; first = false {
		requestCtx, cancel := context.WithTimeout(ctx, r.Timeout+restartTurnTime)
		err := cl.Call(requestCtx, request, nil)
		cancel()
		kind, servers := reason.Get(err)
		if kind != reason.QuorumAtRisk || !time.Now().Before(deadline) {
			return err
		}
		if first {
			c.Warnf("Waiting up to %s for this server's turn. Not ready: %s\n", r.Timeout, servers)
		}
		if retry.Sleep(ctx, restartRequestPause) != nil {
			return err
		}
	}
}
