// Package watch implements "lictor watch".
package watch

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"lictor/agent/watch"
	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
	"lictor/internal/foundation/inputlimit"
)

// NewWatch implements "lictor watch".
func NewWatch(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	cn := c.ClientFlags(fs)
	var q watch.Query
	var tags, selectors cli.List
	fs.StringVar(&q.Type, "type", "", "Watch `type`: "+strings.Join(watch.Types(), ", ")+".")
	fs.StringVar(&q.Key, "key", "", "The `key` to watch, for type key.")
	fs.StringVar(&q.Prefix, "prefix", "", "The `prefix` of the keys to watch, for type keyprefix.")
	fs.StringVar(&q.Name, "name", "", "The `name` of the events to watch, for type event. Default: all.")
	fs.StringVar(&q.Service, "service", "", "The `service` to watch, for types service, checks and connect_leaf.")
	fs.StringVar(&q.ServiceID, "service-id", "", "The `ID` of a service registered on the agent, for type agent_service.")
	fs.Var(&tags, "tag", "Only instances with this `tag`, for type service. May be repeated.")
	fs.Var((*cli.BoolWord)(&q.PassingOnly), "passingonly", "Only instances whose checks pass, for type service.")
	fs.StringVar(&q.State, "state", "", "Only checks in this `state`, for type checks: any, passing, warning or critical.")
	fs.StringVar(&q.Filter, "filter", "", "Filter `expression`, for types services, nodes, service and checks.")
	shell := fs.Bool("shell", true, "Run the command with $SHELL, or /bin/sh if that is unset; on Windows, with cmd.exe.")
	stream := fs.Bool("stream", false, "Print a snapshot and then each changed row as a line of JSON, and resume after a lost connection. "+
		"-type is optional, and -key, -prefix, -service and -state can be combined.")
	fs.Var(&selectors, "select", "A `selector` of /v1/watch for -stream, such as prefix=app/ or nodes. May be repeated.")
	singleton := fs.Bool("singleton", false, "Run the handler in only one of the commands with the same query and handler, by holding a KV lock.")
	lockKey := fs.String("singleton-key", "", "The `key` of the lock for -singleton. Default: derived from the query and the handler.")
	return func(ctx context.Context, args []string) error {
		d := watch.Definition{Query: q, Stale: cn.Stale, Singleton: *singleton, SingletonKey: *lockKey}
		switch err := d.CheckSingleton(); {
		case err != nil:
			return cli.Usagef("%s", err)
		case *singleton && (len(args) == 0 || cn.Datacenter != ""):
			return cli.Usagef("-singleton requires a handler, and cannot be combined with -datacenter")
		case *stream && len(args) > 0:
			return cli.Usagef("-stream does not run a handler: pipe its output to the command instead")
		case !*stream && len(selectors) > 0:
			return cli.Usagef("-select requires -stream")
		case !*stream && q.Type == "":
			return cli.Usagef("Watch type must be specified")
		}
		if slices.Contains([]string{"agent_service", "connect_leaf", "event"}, q.Type) { // the agent serves these itself
			if err := cn.RequireOwnDatacenter(ctx); err != nil {
				return err
			}
		}
		q.Tags = tags
		cl, err := cn.Client()
		if err != nil {
			return err
		}
		for _, name := range []*string{&q.Key, &q.Prefix} {
			if *name == "" {
				continue
			}
			key, err := cli.ResolveKey(ctx, cl, strings.TrimPrefix(*name, "/"), name == &q.Prefix)
			if err != nil {
				return err
			}
			*name = "/" + key // the watch drops one leading slash
		}
		if *stream {
			query, err := streamQuery(q, selectors)
			if err != nil {
				return err
			}
			return runStream(ctx, c, cl, query)
		}
		w, err := watch.New(apiSource{cl}, q)
		if err != nil {
			return cli.Failf("%w", err)
		}
		if d.Query = q; d.Singleton {
			return runSingleton(ctx, c, cl, d, cli.ChildCommand{Args: args, Shell: *shell})
		}
		first, err := w.Next(ctx)
		if ctx.Err() != nil {
			return nil
		}
		if err != nil && !apiclient.IsServerError(err) {
			return cli.Failf("Error querying Consul agent: %w", err)
		}
		handle := func(change watch.Change) error {
			return runHandler(ctx, c, cli.ChildCommand{Args: args, Shell: *shell}, change)
		}
		if len(args) == 0 {
			defer c.ExplainList(cl, false)
			handle = func(change watch.Change) error { return printResult(c, change) }
		}
		if err := runWatch(ctx, c, watchPlan{watch: w, first: first, handle: handle}); !errors.Is(err, errShown) {
			return err
		}
		return nil
	}
}

// apiSource runs watch queries over the HTTP API.
type apiSource struct{ client *apiclient.Client }

// Get implements watch.Source.
func (s apiSource) Get(ctx context.Context, q watch.Request) (watch.Response, error) {
	r := apiclient.Request{Path: q.Path + q.Name, Query: url.Values{}}
	maps.Copy(r.Query, q.Query)
	if q.Hash != "" {
		r.Query.Set("hash", q.Hash)
	}
	a, err := apiclient.Read(ctx, s.client, r, q.Index)
	return watch.Response{Body: a.Body, Missing: a.Missing, Index: a.Index, Hash: a.Hash}, err
}

// errShown ends a watch without a handler.
var errShown = errors.New("the state was printed")

// printResult prints a result and ends the watch.
func printResult(c *cli.Console, change watch.Change) error {
	c.Printf("%s\n", inputlimit.Indent(change.JSON))
	return errShown
}

// watchPlan pairs a watch with its handler and its initial result, if any.
type watchPlan struct {
	watch  *watch.Watch
	first  watch.Change
	handle func(watch.Change) error
}

// runHandler runs the handler with the result on standard input.
func runHandler(ctx context.Context, c *cli.Console, command cli.ChildCommand, change watch.Change) error {
	command.Stdin = bytes.NewReader(append(change.JSON[:len(change.JSON):len(change.JSON)], '\n'))
	command.Env = []string{"CONSUL_INDEX=" + strconv.FormatUint(change.Index, 10)}
	handler, err := c.Start(command)
	if err != nil {
		return cli.Failf("Error starting handler: %w", err)
	}
	if err := handler.Wait(ctx.Done(), nil); err != nil && ctx.Err() == nil {
		return cli.Failf("Error executing handler: %w", err)
	}
	return nil
}

// runWatch calls the handler for each change in order, until ctx is canceled or the handler fails.
func runWatch(ctx context.Context, c *cli.Console, w watchPlan) error {
	if w.first.JSON != nil {
		if err := w.handle(w.first); err != nil {
			return err
		}
	}
	err := w.watch.Run(ctx, w.handle, func(err error, next time.Duration) {
		c.Warnf("Error querying Consul agent, trying again in %s: %s\n", next, err)
	})
	if ctx.Err() != nil {
		return nil
	}
	return err
}
