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
	// sessionTTL is how long a session outlives a holder that has vanished, at least.
	sessionTTL = 15 * time.Second
	// renewInterval leaves room for a failed renewal or two.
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

// keep renews a session until the context ends, the session is gone, or no renewal has succeeded for as long as the
// session lives for sure. alive is a time at which it lived.
func keep(ctx context.Context, agent client.Doer, id string, alive time.Time) {
	wait := renewInterval
	for {
		if retry.Sleep(ctx, min(wait, time.Until(alive.Add(sessionTTL)))) != nil {
			return
		}
		begun := time.Now()
		if !begun.Before(alive.Add(sessionTTL)) {
			return
		}
		err := renew(ctx, agent, id, alive.Add(sessionTTL))
		switch {
		case err == nil:
			alive, wait = begun, renewInterval
		case client.NotFound(err):
			return
		default:
			wait = renewRetry
		}
	}
}

func renew(ctx context.Context, agent client.Doer, id string, end time.Time) error {
	ctx, cancel := context.WithDeadline(ctx, end)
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
