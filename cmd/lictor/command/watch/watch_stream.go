package watch

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"time"

	"lictor/agent/watch"
	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
	"lictor/internal/foundation/retry"
)

const (
	minReconnectDelay = 250 * time.Millisecond
	maxReconnectDelay = 10 * time.Second
)

// streamQuery converts the flags of "lictor watch -stream" to the parameters of /v1/watch.
func streamQuery(q watch.Query, selectors []string) (url.Values, error) {
	query := url.Values{}
	for _, s := range selectors {
		kind, value, _ := strings.Cut(s, "=")
		query.Add(kind, value)
	}
	serviceKind := "service"
	switch q.Type {
	case "", "key", "keyprefix", "service":
	case "services", "nodes":
		query.Add(q.Type, "")
	case "checks":
		if serviceKind = "service-checks"; q.Service == "" {
			q.State = cmp.Or(q.State, "any")
		}
	default:
		return nil, cli.Usagef("-stream does not support watch type %q", q.Type)
	}
	for kind, value := range map[string]string{"key": q.Key, "prefix": q.Prefix, serviceKind: q.Service, "checks": q.State} {
		if value != "" {
			query.Add(kind, strings.TrimPrefix(value, "/"))
		}
	}
	switch {
	case q.Name != "" || q.ServiceID != "":
		return nil, cli.Usagef("-stream does not support -name and -service-id")
	case len(query) == 0:
		return nil, cli.Usagef("-stream requires -key, -prefix, -service, -state, -select, or a -type of services, nodes or checks")
	}
	query["tag"] = append(query["tag"], q.Tags...)
	if q.PassingOnly {
		query.Set("passing", "")
	}
	if q.Filter != "" {
		query.Set("filter", q.Filter)
	}
	return query, nil
}

// runStream prints events until ctx ends or the agent refuses the request. After any other failure it reconnects, unless
// it has never reached the agent.
func runStream(ctx context.Context, c *cli.Console, cl *apiclient.Client, query url.Values) error {
	p := eventPrinter{out: json.NewEncoder(c.Out), backoff: retry.Backoff{Min: minReconnectDelay, Max: maxReconnectDelay, Jitter: true}}
	for reached := false; ; {
		err := cl.Events(ctx, apiclient.Request{Path: "/v1/watch", Query: query, LastEventID: p.lastID}, p.print)
		status, responded := errors.AsType[*apiclient.Status](err)
		reached = reached || responded || p.lastID != ""
		switch {
		case ctx.Err() != nil:
			return nil
		case p.err != nil:
			return cli.Failf("Error printing event: %w", p.err)
		case apiclient.NotFound(err):
			return cli.Failf("The agent does not support /v1/watch; upgrade it or omit -stream: %w", err)
		case !reached, responded && status.Code < http.StatusInternalServerError && status.Code != http.StatusTooManyRequests:
			return cli.Failf("Error streaming events: %w", err)
		}
		delay := p.backoff.Next().Round(time.Millisecond)
		c.Warnf("Stream interrupted, reconnecting in %s: %s\n", delay, err)
		if retry.Sleep(ctx, delay) != nil {
			return nil
		}
	}
}

// An eventPrinter prints events as JSON lines and tracks where to resume.
type eventPrinter struct {
	out     *json.Encoder
	lastID  string
	backoff retry.Backoff // between reconnects
	err     error         // of printing
}

func (p *eventPrinter) print(e apiclient.Event) error {
	p.lastID = cmp.Or(e.ID, p.lastID)
	switch e.Name {
	case "heartbeat":
		return nil
	case "error":
		var failure struct {
			Status int
			Error  string
		}
		if err := json.Unmarshal([]byte(e.Data), &failure); err != nil {
			return err
		}
		return &apiclient.Status{Code: failure.Status, Text: failure.Error}
	case "synced":
		p.backoff.Reset()
	}
	p.err = p.out.Encode(struct {
		Event string
		Data  json.RawMessage
	}{e.Name, json.RawMessage(e.Data)})
	return p.err
}
