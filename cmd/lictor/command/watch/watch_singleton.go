package watch

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"time"

	"lictor/agent/watch"
	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
)

// Put implements watch.LockAPI.
func (s apiSource) Put(ctx context.Context, path string, body []byte) ([]byte, error) {
	var out json.RawMessage
	err := s.client.Call(ctx, apiclient.Request{Method: http.MethodPut, Path: path, Body: bytes.NewReader(body)}, &out)
	return out, err
}

// runSingleton runs the handler for each change while this process holds the watch's lock.
func runSingleton(ctx context.Context, c *cli.Console, cl *apiclient.Client, d watch.Definition, command cli.ChildCommand) error {
	d.Handler = &watch.Script{Args: command.Args}
	s := &watch.Singleton{Source: apiSource{cl}, Locks: apiSource{cl}, Query: d.Query, Key: d.LockKey(), StopTime: cli.ChildGrace}
	s.Handle = func(held context.Context, change watch.Change) error {
		command.LockLost = held.Done()
		if err := runHandler(ctx, c, command, change); err != nil && held.Err() == nil {
			return err
		}
		return cmp.Or(ctx.Err(), held.Err())
	}
	s.Failed = func(err error, next time.Duration) {
		c.Warnf("Error in singleton watch, trying again in %s: %s\n", next, err)
	}
	s.Held = func(held bool) {
		if held {
			c.Warnf("Acquired the lock %s\n", s.Key)
		}
	}
	if err := s.Run(ctx); ctx.Err() == nil {
		return err
	}
	return nil
}
