package lock

import (
	"context"
	"errors"
	"io"
	"net/http"
	"time"

	"lictor/internal/apiclient"
	"lictor/internal/foundation/kvlock"
)

const (
	// sessionTTL is the minimum time for which a session outlives its last renewal.
	sessionTTL = 15 * time.Second
	// renewInterval leaves time to retry a failed renewal.
	renewInterval = sessionTTL / 2
	// renewRetry is the wait after a failed renewal.
	renewRetry = time.Second
)

// newSession is the body of the request that creates a session.
type newSession struct {
	Name       string
	Node       string `json:",omitempty"`
	TTL        string
	Behavior   string
	NodeChecks []string `json:",omitzero"` // nil selects serfHealth
}

// keepAlive renews a session until ctx ends. It calls lost if the session is gone, or no renewal has succeeded for sessionTTL.
func keepAlive(ctx context.Context, session *kvlock.Session, lost func(error)) {
	renewal := kvlock.Renewal{TTL: sessionTTL, Interval: renewInterval, Retry: renewRetry, Timeout: sessionTTL, IsGone: apiclient.NotFound}
	session.KeepAlive(ctx, renewal, lost)
}

func put(ctx context.Context, agent apiclient.Doer, r apiclient.Request) ([]byte, error) {
	r.Method = http.MethodPut
	return send(ctx, agent, r)
}

func send(ctx context.Context, agent apiclient.Doer, r apiclient.Request) (_ []byte, err error) {
	res, err := agent.Do(ctx, r)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, res.Body.Close()) }()
	return io.ReadAll(res.Body)
}
