// Package exec implements the exec and event commands.
package exec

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

	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
	"lictor/internal/foundation/kvlock"
	"lictor/internal/foundation/retry"
)

type execOptions struct {
	eventFilter
	prefix          string
	shell           bool
	verbose         bool
	wait            time.Duration
	waitReplication time.Duration
}

// maxScript is the script size limit in bytes. The base64-encoded job must fit in one KV value.
const maxScript = 256 << 10

// NewExec implements "lictor exec".
func NewExec(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	cn := c.ClientFlags(fs)
	var o execOptions
	fs.StringVar(&o.node, "node", "", "Target only nodes whose name matches this regular `expression`.")
	fs.StringVar(&o.service, "service", "", "Target only nodes with a service that matches this regular `expression`.")
	fs.StringVar(&o.tag, "tag", "", "Target only services with a tag that matches this regular `expression`. Requires -service.")
	fs.StringVar(&o.prefix, "prefix", "_rexec", "KV `prefix` for the job and its results.")
	fs.BoolVar(&o.shell, "shell", true, "Run the command in a shell on each node.")
	fs.BoolVar(&o.verbose, "verbose", false, "Print progress messages.")
	fs.DurationVar(&o.wait, "wait", time.Second, "Exit when all nodes that acknowledged the job have finished and no result has arrived for this `duration`.")
	fs.DurationVar(&o.waitReplication, "wait-repl", 200*time.Millisecond, "Wait this `duration` for the job to replicate before notifying nodes.")
	return func(ctx context.Context, args []string) error {
		if err := o.check(); err != nil {
			return err
		}
		cn.Stale = false // Results must be current.
		cl, err := cn.Client()
		if err != nil {
			return err
		}
		x := &execution{console: c, client: cl, options: o, datacenter: cn.Datacenter}
		if err := x.buildJob(args); err != nil {
			return err
		}
		return x.run(ctx)
	}
}

func (o *execOptions) check() error {
	o.prefix = strings.Trim(o.prefix, "/")
	switch {
	case o.prefix == "":
		return cli.Failf("-prefix must not be empty")
	case o.wait <= 0:
		return cli.Failf("-wait is %s: it must be positive", o.wait)
	case o.waitReplication < 0:
		return cli.Failf("-wait-repl is %s: it must not be negative", o.waitReplication)
	}
	return o.eventFilter.check()
}

// execution is one remote execution job. It lasts as long as its session.
type execution struct {
	console    *cli.Console
	client     *apiclient.Client
	options    execOptions
	datacenter string // "" for the local datacenter

	job struct {
		Command string   `json:",omitempty"`
		Args    []string `json:",omitempty"`
		Script  []byte   `json:",omitempty"`
		Wait    time.Duration
	}
	session *kvlock.Session
}

// buildJob builds the job from the arguments. A dash reads a script from standard input.
func (x *execution) buildJob(args []string) error {
	x.job.Wait = x.options.wait
	switch {
	case len(args) == 0:
		return cli.Usagef("Must specify a command to execute")
	case len(args) == 1 && args[0] == "-":
		script, err := io.ReadAll(io.LimitReader(x.console.In, maxScript+1))
		if err != nil {
			return cli.Failf("Failed to read stdin: %w", err)
		}
		if len(script) == 0 || len(script) > maxScript {
			return cli.Failf("The script on standard input has %d bytes, but must have 1 to %d", len(script), maxScript)
		}
		x.job.Script = script
	case x.options.shell:
		x.job.Command = strings.Join(args, " ")
	default:
		x.job.Args = args
	}
	return nil
}

// cleanupTimeout is the timeout for cleaning up a job.
const cleanupTimeout = 15 * time.Second

func (x *execution) run(ctx context.Context) (err error) {
	if err := x.createSession(ctx); err != nil {
		return err
	}
	defer func() {
		// Destroying the session cancels the job on all nodes.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
		defer cancel()
		if failed := x.clean(ctx); failed != nil && err == nil {
			err = cli.Failf("Failed to clean up: %w", failed)
		}
	}()
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	renewDone := make(chan struct{})
	go func() {
		defer close(renewDone)
		x.renewSession(ctx, abort)
	}()
	defer func() { abort(nil); <-renewDone }()
	if err := x.publish(ctx); err != nil {
		return err
	}
	return x.collect(ctx)
}

// execTTL is the session TTL, which ends the job if the CLI dies.
const execTTL = 15 * time.Second

// createSession creates the session. In a remote datacenter it uses a server's node, because the local node is not in that
// catalog.
func (x *execution) createSession(ctx context.Context) error {
	request := map[string]any{"Name": "Remote Exec", "Behavior": "delete", "TTL": execTTL.String()}
	if x.datacenter != "" {
		node, err := cli.ServerNode(ctx, x.client, x.datacenter)
		if err != nil {
			return err
		}
		request["Node"] = node
	}
	session, err := apiclient.CreateSession(ctx, x.client, request)
	if err != nil {
		return cli.Failf("Failed to create session: %w", err)
	}
	x.session = session
	x.verbosef("Created remote execution session: %s", x.session.ID)
	return nil
}

// renewSession renews the session until ctx is canceled. It calls abort if the session is invalidated.
func (x *execution) renewSession(ctx context.Context, abort func(error)) {
	tick := time.NewTicker(execTTL / 3)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			if err := x.session.Renew(ctx); apiclient.NotFound(err) {
				abort(cli.Failf("The job was canceled because its session was invalidated"))
				return
			}
		case <-ctx.Done():
			return
		}
	}
}

// base returns the job's KV prefix.
func (x *execution) base() string { return x.options.prefix + "/" + x.session.ID + "/" }

// publish writes the job and fires the event that notifies the nodes.
func (x *execution) publish(ctx context.Context) error {
	text, err := json.Marshal(x.job)
	if err != nil {
		return err
	}
	var done bool
	r := apiclient.Request{Method: http.MethodPut, Path: "/v1/kv/" + x.base() + "job",
		Query: url.Values{"acquire": {x.session.ID}}, Body: strings.NewReader(string(text))}
	if err := x.client.Call(ctx, r, &done); err != nil || !done {
		return x.stepError(ctx, "Failed to create job file", err)
	}
	x.verbosef("Uploaded remote execution spec")
	if err := retry.Sleep(ctx, x.options.waitReplication); err != nil {
		return x.stepError(ctx, "Interrupted", err)
	}
	call, err := json.Marshal(map[string]string{"Prefix": x.options.prefix, "Session": x.session.ID})
	if err != nil {
		return err
	}
	var fired struct{ ID string }
	r = apiclient.Request{Method: http.MethodPut, Path: "/v1/event/fire/_rexec", Query: x.options.query(), Body: strings.NewReader(string(call))}
	if err := x.client.Call(ctx, r, &fired); err != nil {
		return x.stepError(ctx, "Failed to fire event", err)
	}
	x.verbosef("Fired remote execution event: %s", fired.ID)
	return nil
}

// stepError returns the error for a failed step, preferring the cause of the job's cancellation.
func (x *execution) stepError(ctx context.Context, step string, err error) error {
	if cause := context.Cause(ctx); ctx.Err() != nil && !errors.Is(cause, context.Canceled) {
		return cause
	}
	if ctx.Err() != nil {
		return cli.Failf("Interrupted: canceling the job on all nodes")
	}
	if err == nil {
		return cli.Failf("%s: the session was invalidated", step)
	}
	return cli.Failf("%s: %w", step, err)
}

// clean destroys the session and deletes the job's keys.
func (x *execution) clean(ctx context.Context) error {
	err := x.session.Destroy(ctx)
	r := apiclient.Request{Method: http.MethodDelete, Path: "/v1/kv/" + x.base(), Query: url.Values{"recurse": {""}}}
	if failed := x.client.Call(ctx, r, nil); err == nil {
		err = failed
	}
	return err
}

func (x *execution) verbosef(format string, args ...any) {
	if x.options.verbose {
		x.console.Printf(format+"\n", args...)
	}
}
