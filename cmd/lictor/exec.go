package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"lictor/cmd/lictor/client"
	"lictor/internal/retry"
)

type execOptions struct {
	eventFilter
	prefix     string
	shell      bool
	verbose    bool
	wait       time.Duration
	waitCopied time.Duration
}

// maxScript is the script size limit in bytes. The base64-encoded job must fit in one KV value.
const maxScript = 256 << 10

func newExec(fs *flag.FlagSet, c *console) runFunc {
	cn := c.clientFlags(fs)
	var o execOptions
	fs.StringVar(&o.node, "node", "", "Target only nodes whose name matches this regular `expression`.")
	fs.StringVar(&o.service, "service", "", "Target only nodes with a service that matches this regular `expression`.")
	fs.StringVar(&o.tag, "tag", "", "Target only services with a tag that matches this regular `expression`. Requires -service.")
	fs.StringVar(&o.prefix, "prefix", "_rexec", "KV `prefix` for the job and its results.")
	fs.BoolVar(&o.shell, "shell", true, "Run the command in a shell on each node.")
	fs.BoolVar(&o.verbose, "verbose", false, "Print progress messages.")
	fs.DurationVar(&o.wait, "wait", time.Second, "Exit when all nodes that acknowledged the job have finished and no result has arrived for this `duration`.")
	fs.DurationVar(&o.waitCopied, "wait-repl", 200*time.Millisecond, "Wait this `duration` for the job to replicate before notifying nodes.")
	return func(ctx context.Context, args []string) error {
		if err := o.check(); err != nil {
			return err
		}
		cn.stale = false // Results must be current.
		cl, err := cn.client()
		if err != nil {
			return err
		}
		x := &execution{console: c, client: cl, options: o, datacenter: cn.datacenter}
		if err := x.describe(args); err != nil {
			return err
		}
		return x.run(ctx)
	}
}

func (o *execOptions) check() error {
	o.prefix = strings.Trim(o.prefix, "/")
	switch {
	case o.prefix == "":
		return failf("-prefix must not be empty")
	case o.wait <= 0:
		return failf("-wait is %s: it must be positive", o.wait)
	case o.waitCopied < 0:
		return failf("-wait-repl is %s: it must not be negative", o.waitCopied)
	}
	return o.eventFilter.check()
}

// execution is one remote execution job. It lasts as long as its session.
type execution struct {
	console    *console
	client     *client.Client
	options    execOptions
	datacenter string // "" for the local datacenter

	job struct {
		Command string   `json:",omitempty"`
		Args    []string `json:",omitempty"`
		Script  []byte   `json:",omitempty"`
		Wait    time.Duration
	}
	session string
}

// describe builds the job from the arguments. A dash reads a script from standard input.
func (x *execution) describe(args []string) error {
	x.job.Wait = x.options.wait
	switch {
	case len(args) == 0:
		return usagef("Must specify a command to execute")
	case len(args) == 1 && args[0] == "-":
		script, err := io.ReadAll(io.LimitReader(x.console.in, maxScript+1))
		if err != nil {
			return failf("Failed to read stdin: %w", err)
		}
		if len(script) == 0 || len(script) > maxScript {
			return failf("The script on standard input has %d bytes, but must have 1 to %d", len(script), maxScript)
		}
		x.job.Script = script
	case x.options.shell:
		x.job.Command = strings.Join(args, " ")
	default:
		x.job.Args = args
	}
	return nil
}

// cleanTime is the timeout for cleaning up a job.
const cleanTime = 15 * time.Second

func (x *execution) run(ctx context.Context) (err error) {
	if err := x.begin(ctx); err != nil {
		return err
	}
	defer func() {
		// Destroying the session cancels the job on all nodes.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanTime)
		defer cancel()
		if failed := x.clean(ctx); failed != nil && err == nil {
			err = failf("Failed to clean up: %w", failed)
		}
	}()
	ctx, lost := context.WithCancelCause(ctx)
	defer lost(nil)
	kept := make(chan struct{})
	go func() {
		defer close(kept)
		x.keep(ctx, lost)
	}()
	defer func() { lost(nil); <-kept }()
	if err := x.publish(ctx); err != nil {
		return err
	}
	return x.collect(ctx)
}

// execTTL is the session TTL, which ends the job if the CLI dies.
const execTTL = 15 * time.Second

// begin creates the session. In a remote datacenter it uses a server's node, because the local node is not in that
// catalog.
func (x *execution) begin(ctx context.Context) error {
	request := map[string]any{"Name": "Remote Exec", "Behavior": "delete", "TTL": execTTL.String()}
	if x.datacenter != "" {
		node, err := serverOf(ctx, x.client, x.datacenter)
		if err != nil {
			return err
		}
		request["Node"] = node
	}
	body, err := json.Marshal(request)
	if err != nil {
		return err
	}
	var made struct{ ID string }
	if err := x.client.Call(ctx, client.Request{Method: http.MethodPut, Path: "/v1/session/create", Body: strings.NewReader(string(body))}, &made); err != nil {
		return failf("Failed to create session: %w", err)
	}
	x.session = made.ID
	x.say("Created remote execution session: %s", x.session)
	return nil
}

// serverOf returns the node name of a healthy server in the client's datacenter, for creating sessions.
func serverOf(ctx context.Context, cl *client.Client, datacenter string) (string, error) {
	var servers []struct{ Node struct{ Node string } }
	if err := cl.Get(ctx, "/v1/health/service/consul", url.Values{"passing": {"1"}}, &servers); err != nil {
		return "", failf("Failed to find a server of datacenter %s: %w", datacenter, err)
	}
	if len(servers) == 0 {
		return "", failf("Datacenter %s has no healthy server", datacenter)
	}
	return servers[0].Node.Node, nil
}

// keep renews the session until ctx is canceled. It calls lost if the session is invalidated.
func (x *execution) keep(ctx context.Context, lost func(error)) {
	tick := time.NewTicker(execTTL / 3)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			if err := x.client.Put(ctx, "/v1/session/renew/"+x.session, nil, nil); client.NotFound(err) {
				lost(failf("The job was canceled because its session was invalidated"))
				return
			}
		case <-ctx.Done():
			return
		}
	}
}

// base returns the job's KV prefix.
func (x *execution) base() string { return x.options.prefix + "/" + x.session + "/" }

// publish writes the job and fires the event that notifies the nodes.
func (x *execution) publish(ctx context.Context) error {
	text, err := json.Marshal(x.job)
	if err != nil {
		return err
	}
	var done bool
	r := client.Request{Method: http.MethodPut, Path: "/v1/kv/" + x.base() + "job", Query: url.Values{"acquire": {x.session}}, Body: strings.NewReader(string(text))}
	if err := x.client.Call(ctx, r, &done); err != nil || !done {
		return x.ended(ctx, "Failed to create job file", err)
	}
	x.say("Uploaded remote execution spec")
	if err := retry.Sleep(ctx, x.options.waitCopied); err != nil {
		return x.ended(ctx, "Interrupted", err)
	}
	call, err := json.Marshal(map[string]string{"Prefix": x.options.prefix, "Session": x.session})
	if err != nil {
		return err
	}
	var fired struct{ ID string }
	r = client.Request{Method: http.MethodPut, Path: "/v1/event/fire/_rexec", Query: x.options.query(), Body: strings.NewReader(string(call))}
	if err := x.client.Call(ctx, r, &fired); err != nil {
		return x.ended(ctx, "Failed to fire event", err)
	}
	x.say("Fired remote execution event: %s", fired.ID)
	return nil
}

// ended returns the error for a failed step, preferring the cause of the job's cancellation.
func (x *execution) ended(ctx context.Context, what string, err error) error {
	if cause := context.Cause(ctx); ctx.Err() != nil && !errors.Is(cause, context.Canceled) {
		return cause
	}
	if ctx.Err() != nil {
		return failf("Interrupted: canceling the job on all nodes")
	}
	if err == nil {
		return failf("%s: the session was invalidated", what)
	}
	return failf("%s: %w", what, err)
}

// clean destroys the session and deletes the job's keys.
func (x *execution) clean(ctx context.Context) error {
	err := x.client.Put(ctx, "/v1/session/destroy/"+x.session, nil, nil)
	r := client.Request{Method: http.MethodDelete, Path: "/v1/kv/" + x.base(), Query: url.Values{"recurse": {""}}}
	if failed := x.client.Call(ctx, r, nil); err == nil {
		err = failed
	}
	return err
}

func (x *execution) say(format string, args ...any) {
	if x.options.verbose {
		x.console.printf(format+"\n", args...)
	}
}
