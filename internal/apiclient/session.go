package apiclient

import (
	"bytes"
	"context"
	"io"
	"net/http"

	"lictor/internal/foundation/kvlock"
)

// CreateSession calls kvlock.CreateSession with a Doer.
func CreateSession(ctx context.Context, agent Doer, definition any) (*kvlock.Session, error) {
	return kvlock.CreateSession(ctx, sessionAgent{agent}, definition)
}

type sessionAgent struct{ Doer }

// Put implements kvlock.Agent.
func (a sessionAgent) Put(ctx context.Context, path string, body []byte) ([]byte, error) {
	res, err := a.Do(ctx, Request{Method: http.MethodPut, Path: path, Body: bytes.NewReader(body)})
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	return io.ReadAll(res.Body)
}
