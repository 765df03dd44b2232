package lock

import (
	"context"
	"errors"
	"io"
	"net/http"
	"time"

	"lictor/cmd/lictor/client"
	"lictor/internal/retry"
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
	Name     string
	Node     string `json:",omitempty"`
	TTL      string
	Behavior string
}

// keepAlive renews a session until ctx ends, the session is gone, or no renewal has succeeded for sessionTTL. renewed is the start
// of the request that created the session.
func keepAlive(ctx context.Context, agent client.Doer, id string, renewed time.Time) {
	wait := renewInterval
	for {
		if retry.Sleep(ctx, min(wait, time.Until(renewed.Add(sessionTTL)))) != nil {
			return
		}
		start := time.Now()
		if !start.Before(renewed.Add(sessionTTL)) {
			return
		}
		err := renew(ctx, agent, id, renewed.Add(sessionTTL))
		switch {
		case err == nil:
			renewed, wait = start, renewInterval
		case client.NotFound(err):
			return
		default:
			wait = renewRetry
		}
	}
}

func renew(ctx context.Context, agent client.Doer, id string, deadline time.Time) error {
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	_, err := put(ctx, agent, client.Request{Path: "/v1/session/renew/" + id})
	return err
}

func put(ctx context.Context, agent client.Doer, r client.Request) ([]byte, error) {
	r.Method = http.MethodPut
	return send(ctx, agent, r)
}

func send(ctx context.Context, agent client.Doer, r client.Request) (_ []byte, err error) {
	res, err := agent.Do(ctx, r)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, res.Body.Close()) }()
	return io.ReadAll(res.Body)
}
