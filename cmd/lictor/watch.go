package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"maps"
	"net/url"
	"strconv"
	"strings"
	"time"

	"lictor/agent/watch"
	"lictor/cmd/lictor/client"
)

func newWatch(fs *flag.FlagSet, c *console) runFunc {
	cn := c.clientFlags(fs)
	var q watch.Query
	var tags list
	fs.StringVar(&q.Type, "type", "", "Watch `type`: "+strings.Join(watch.Types(), ", ")+".")
	fs.StringVar(&q.Key, "key", "", "The `key` to watch, for type key.")
	fs.StringVar(&q.Prefix, "prefix", "", "The `prefix` of the keys to watch, for type keyprefix.")
	fs.StringVar(&q.Name, "name", "", "The `name` of the events to watch, for type event. Default: all.")
	fs.StringVar(&q.Service, "service", "", "The `service` to watch, for types service, checks and connect_leaf.")
	fs.StringVar(&q.ServiceID, "service-id", "", "The `ID` of a service registered on the agent, for type agent_service.")
	fs.Var(&tags, "tag", "Only instances with this `tag`, for type service. May be repeated.")
	fs.Var((*boolWord)(&q.PassingOnly), "passingonly", "Only instances whose checks pass, for type service.")
	fs.StringVar(&q.State, "state", "", "Only checks in this `state`, for type checks: any, passing, warning or critical.")
	fs.StringVar(&q.Filter, "filter", "", "Filter `expression`, for types services, nodes, service and checks.")
	shell := fs.Bool("shell", true, "Run the command with $SHELL, or /bin/sh if that is unset.")
	return func(ctx context.Context, args []string) error {
		if q.Type == "" {
			return usagef("Watch type must be specified")
		}
		q.Tags = tags
		cl, err := cn.client()
		if err != nil {
			return err
		}
		for _, name := range []*string{&q.Key, &q.Prefix} {
			if *name == "" {
				continue
			}
			key, err := resolveKey(ctx, cl, strings.TrimPrefix(*name, "/"), name == &q.Prefix)
			if err != nil {
				return err
			}
			*name = "/" + key // the watch drops one leading slash
		}
		w, err := watch.New(apiSource{cl}, q)
		if err != nil {
			return failf("%w", err)
		}
		first, err := w.Next(ctx)
		if ctx.Err() != nil {
			return nil
		}
		if err != nil && !client.Passing(err) {
			return failf("Error querying Consul agent: %w", err)
		}
		handle := func(change watch.Change) error {
			return c.handle(ctx, childCommand{args: args, shell: *shell}, change)
		}
		if len(args) == 0 {
			handle = c.show
		}
		if err := c.follow(ctx, watched{watch: w, first: first, handle: handle}); !errors.Is(err, errShown) {
			return err
		}
		return nil
	}
}

// apiSource runs watch queries over the HTTP API.
type apiSource struct{ client *client.Client }

// Ask implements watch.Source.
func (s apiSource) Ask(ctx context.Context, q watch.Question) (watch.Answer, error) {
	r := client.Request{Path: q.Path + q.Name, Query: url.Values{}}
	maps.Copy(r.Query, q.Query)
	if q.Hash != "" {
		r.Query.Set("hash", q.Hash)
	}
	a, err := client.Read(ctx, s.client, r, q.Index)
	return watch.Answer{Body: a.Body, Missing: a.Missing, Index: a.Index, Hash: a.Hash}, err
}

// errShown ends a watch without a handler.
var errShown = errors.New("the state was printed")

// show prints a result and ends the watch.
func (c *console) show(change watch.Change) error {
	var out bytes.Buffer
	if err := json.Indent(&out, change.JSON, "", "    "); err != nil {
		return err
	}
	c.printf("%s\n", out.String())
	return errShown
}

// watched pairs a watch with its handler and its initial result, if any.
type watched struct {
	watch  *watch.Watch
	first  watch.Change
	handle func(watch.Change) error
}

// handle runs the handler with the result on standard input.
func (c *console) handle(ctx context.Context, what childCommand, change watch.Change) error {
	what.stdin = bytes.NewReader(append(change.JSON[:len(change.JSON):len(change.JSON)], '\n'))
	what.env = []string{"CONSUL_INDEX=" + strconv.FormatUint(change.Index, 10)}
	handler, err := c.start(what)
	if err != nil {
		return failf("Error starting handler: %w", err)
	}
	if err := handler.wait(ctx.Done(), nil); err != nil && ctx.Err() == nil {
		return failf("Error executing handler: %w", err)
	}
	return nil
}

// follow calls the handler for each change in order, until ctx is canceled or the handler fails.
func (c *console) follow(ctx context.Context, w watched) error {
	if w.first.JSON != nil {
		if err := w.handle(w.first); err != nil {
			return err
		}
	}
	err := w.watch.Run(ctx, w.handle, func(err error, next time.Duration) {
		c.warnf("Error querying Consul agent, trying again in %s: %s\n", next, err)
	})
	if ctx.Err() != nil {
		return nil
	}
	return err
}
