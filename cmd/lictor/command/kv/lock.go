package kv

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net/url"
	"path"
	"strings"
	"time"

	"lictor/cmd/lictor/cli"
	"lictor/cmd/lictor/lock"
	"lictor/internal/apiclient"
	"lictor/internal/foundation/keypath"
)

type lockOptions struct {
	limit     int
	name      string
	try       time.Duration
	timeout   time.Duration
	retries   int
	childCode bool
	passStdin bool
	shell     bool
	verbose   bool
}

// exitChild is the exit code for a failed child with -child-exit-code.
const exitChild = 2

// NewLock implements "lictor lock".
func NewLock(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	cn := c.ClientFlags(fs)
	var o lockOptions
	fs.IntVar(&o.limit, "n", 1, "Maximum `number` of holders. Above 1 the lock is a semaphore. All contenders must use the same value.")
	fs.StringVar(&o.name, "name", "", "Session `name`. Default: derived from the command.")
	fs.DurationVar(&o.try, "try", 0, "Give up if the lock is still held after this `duration`. The first attempt gets at least 15s. 0 waits indefinitely.")
	fs.DurationVar(&o.timeout, "timeout", 0, "Alias for -try.")
	fs.IntVar(&o.retries, "monitor-retry", 3, "Treat the lock as lost after this `number` of consecutive agent errors, retried once a second.")
	fs.BoolVar(&o.childCode, "child-exit-code", false, "Exit with code 2 if the child command fails.")
	fs.BoolVar(&o.passStdin, "pass-stdin", false, "Pass standard input to the child command.")
	fs.BoolVar(&o.shell, "shell", true, "Run the command with $SHELL, or /bin/sh if that is unset; on Windows, with cmd.exe.")
	fs.BoolVar(&o.verbose, "verbose", false, "Print progress messages.")
	return func(ctx context.Context, args []string) error {
		if err := o.check(args); err != nil {
			return err
		}
		cn.Stale = false // Lock state must come from the leader.
		cl, err := cn.Client()
		if err != nil {
			return err
		}
		l := &lockRunner{console: c, client: cl, options: o, child: args[1:], config: lock.Config{Agent: cl,
			Prefix: keypath.Clean(args[0]), Limit: o.limit, Session: o.sessionName(args), Retries: o.retries}}
		if l.config.Node, err = sessionNode(ctx, cl, cn.Datacenter); err != nil {
			return cli.Failf("Lock acquisition failed: %w", err)
		}
		return l.run(ctx)
	}
}

// sessionNode returns the node for the session: "" for the local node, or a server's node in a remote datacenter.
func sessionNode(ctx context.Context, cl *apiclient.Client, datacenter string) (string, error) {
	if datacenter == "" {
		return "", nil
	}
	datacenters, err := cl.Datacenters(ctx)
	if err != nil {
		return "", err
	}
	if len(datacenters) > 0 && datacenters[0] == datacenter {
		return "", nil
	}
	return cli.ServerNode(ctx, cl, datacenter)
}

func (o *lockOptions) check(args []string) error {
	switch {
	case len(args) < 2:
		return cli.Failf("Key prefix and child command must be specified")
	case keypath.Clean(args[0]) == "":
		return cli.Failf("Key prefix must not be empty")
	case o.limit <= 0:
		return cli.Failf("Lock holder limit must be positive")
	case o.retries < 0:
		return cli.Failf("Number for 'monitor-retry' must be >= 0")
	case o.try < 0 || o.timeout < 0:
		return cli.Failf("Timeout must be positive")
	}
	if o.try == 0 {
		o.try = o.timeout
	}
	return nil
}

func (o *lockOptions) sessionName(args []string) string {
	if o.name != "" {
		return o.name
	}
	kind := "lock"
	if o.limit > 1 {
		kind = "semaphore"
	}
	return fmt.Sprintf("Consul %s for '%s' at '%s'", kind, strings.Join(args[1:], " "), args[0])
}

// lockRunner runs a command while it holds a lock.
type lockRunner struct {
	console *cli.Console
	client  *apiclient.Client
	options lockOptions
	child   []string
	config  lock.Config
}

// verbose prints progress with -verbose. The texts match Consul's, because scripts may search for them.
func (l *lockRunner) verbose(text string) {
	if l.options.verbose {
		l.console.Printf("%s\n", text)
	}
}

// releaseTimeout is the timeout for releasing the lock.
const releaseTimeout = 15 * time.Second

func (l *lockRunner) run(ctx context.Context) error {
	held, err := l.acquire(ctx)
	if err != nil {
		return err
	}
	l.verbose("Starting handler")
	result := l.runChild(ctx, held)
	l.verbose("Child terminated, releasing lock")

	ctx, cancel := context.WithTimeout(ctx, releaseTimeout)
	defer cancel()
	if err := held.Release(ctx); err != nil {
		return errors.Join(result, cli.Failf("Lock release failed: %w", err))
	}
	l.verbose("Cleanup succeeded")
	return result
}

// acquireAborted is Consul's message for an interrupted or timed-out acquisition.
const acquireAborted = "Shutdown triggered or timeout during lock acquisition"

// attemptTimeout limits the session's creation and the first attempt. Its minimum lets a short -try take a free lock.
func (o *lockOptions) attemptTimeout() time.Duration { return max(o.try, 15*time.Second) }

// acquire waits for the lock until a signal arrives or -try elapses.
func (l *lockRunner) acquire(ctx context.Context) (*lock.Held, error) {
	ctx, stop := cli.UntilSignal(ctx, l.console.Signals)
	defer stop()
	attempt, cancel := ctx, context.CancelFunc(func() {})
	if l.options.try > 0 {
		l.config.WaitUntil = time.Now().Add(l.options.try)
		attempt, cancel = context.WithTimeout(ctx, l.options.attemptTimeout())
	}
	defer cancel()
	if l.config.Limit > 1 {
		l.verbose(fmt.Sprintf("Setting up semaphore (limit %d) at prefix: %s", l.config.Limit, l.config.Prefix))
	} else {
		l.verbose("Setting up lock at path: " + path.Join(l.config.Prefix, ".lock"))
	}
	l.verbose("Attempting lock acquisition")
	held, err := lock.Acquire(attempt, l.config)
	waitEnded := l.options.try > 0 && !time.Now().Before(l.config.WaitUntil) && errors.Is(err, context.DeadlineExceeded)
	switch {
	case err == nil:
		return held, nil
	case ctx.Err() != nil:
		return nil, cli.Failf(acquireAborted)
	case waitEnded || errors.Is(attempt.Err(), context.DeadlineExceeded):
		return nil, cli.Failf(acquireAborted+"\n%s", l.timeoutReason(ctx, err))
	case errors.Is(err, lock.ErrConflict):
		return nil, cli.Failf("Lock acquisition failed: %w\nAnother program uses this key, or other contenders use a different -n", err)
	default:
		return nil, cli.Failf("Lock acquisition failed: %w", err)
	}
}

// diagnosisTimeout is the timeout for diagnosing a failed acquisition.
const diagnosisTimeout = 2 * time.Second

// timeoutReason explains why lock.Acquire timed out with err.
func (l *lockRunner) timeoutReason(ctx context.Context, err error) string {
	if !errors.Is(err, lock.ErrNoSession) {
		return fmt.Sprintf("The lock was not available within %s: it is held by another session, or a lock delay is in effect", l.options.try)
	}
	ctx, cancel := context.WithTimeout(ctx, diagnosisTimeout)
	defer cancel()
	leader, probeErr := l.client.Leader(ctx, url.Values{"stale": {""}})
	switch {
	case probeErr != nil:
		return fmt.Sprintf("The agent or the servers did not respond within %s: %v", l.options.attemptTimeout(), probeErr)
	case leader == "":
		return fmt.Sprintf("The cluster has no leader, and none was elected within %s", l.options.attemptTimeout())
	}
	return fmt.Sprintf("Could not create a session within %s, so the lock was not attempted", l.options.attemptTimeout())
}

// runChild runs the command. Losing the lock is always an error; a failed command is one only with -child-exit-code.
func (l *lockRunner) runChild(ctx context.Context, held *lock.Held) error {
	command := cli.ChildCommand{Args: l.child, Shell: l.options.shell, Env: []string{"CONSUL_LOCK_HELD=true"}, LockLost: held.Lost()}
	if l.options.passStdin {
		command.Stdin = l.console.In
	}
	process, failed := l.console.Start(command)
	if failed != nil {
		l.console.Warnf("Error starting handler: %s\n", failed)
	} else if failed = process.Wait(nil, l.console.Signals); failed != nil {
		l.console.Warnf("Error running handler: %s\n", failed)
	}
	if held.IsLost() {
		l.console.Warnf("Error holding lock: %s\n", held.Cause(ctx))
		return cli.Failf("The lock was lost, so the command was terminated")
	}
	if failed != nil && l.options.childCode {
		return &cli.ExitError{Code: exitChild}
	}
	return nil
}
