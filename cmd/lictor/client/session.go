package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"
)

// sessionGrace is how long CreateSession continues after its context is canceled.
const sessionGrace = time.Second

// CreateSession creates a session and returns its ID. The servers may create a session even if ctx is canceled during the
// request, so CreateSession then waits briefly for the ID and destroys that session. If this fails, the TTL removes it.
func CreateSession(ctx context.Context, agent Doer, session any) (string, error) {
	if err := ctx.Err(); err != nil {
		return "", err
	}
	extended, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	defer cancel(nil)
	defer context.AfterFunc(ctx, func() { time.AfterFunc(sessionGrace, func() { cancel(ctx.Err()) }) })()
	id, err := requestSession(extended, agent, session)
	if err != nil || ctx.Err() == nil {
		return id, err
	}
	return "", errors.Join(ctx.Err(), DestroySession(extended, agent, id))
}

func requestSession(ctx context.Context, agent Doer, session any) (string, error) {
	body, err := json.Marshal(session)
	if err != nil {
		return "", err
	}
	res, err := agent.Do(ctx, Request{Method: http.MethodPut, Path: "/v1/session/create", Body: bytes.NewReader(body)})
	if err != nil {
		return "", err
	}
	defer res.Body.Close()
	response, err := io.ReadAll(res.Body)
	if err != nil {
		return "", err
	}
	var created struct{ ID string }
	if err := json.Unmarshal(response, &created); err != nil || created.ID == "" {
		return "", fmt.Errorf("the agent returned no session ID: %q", response)
	}
	return created.ID, nil
}

// DestroySession invalidates a session, which releases its locks.
func DestroySession(ctx context.Context, agent Doer, id string) error {
	res, err := agent.Do(ctx, Request{Method: http.MethodPut, Path: "/v1/session/destroy/" + id})
	if err != nil {
		return fmt.Errorf("failed to destroy session: %w", err)
	}
	return res.Body.Close()
}
