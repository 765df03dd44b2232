package reload

import (
	"context"
	"errors"
	"flag"
	"time"

	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
	"lictor/internal/foundation/reason"
	"lictor/internal/foundation/retry"
)

// restartPoll is the interval between readiness checks.
const restartPoll = 100 * time.Millisecond

// NewRestart implements "lictor restart".
func NewRestart(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	cn := c.ClientFlags(fs)
	timeout := fs.Duration("timeout", time.Minute, "Maximum `duration` to wait for a server's turn, and again until the restarted agent is ready.")
	force := fs.Bool("force", false, "Restart although the cluster cannot spare this server, and may have no leader meanwhile.")
	return func(ctx context.Context, args []string) error {
		switch {
		case len(args) > 0:
			return cli.Failf("Unexpected arguments: %v. Select the agent with -http-addr.", args)
		case *timeout <= 0:
			return cli.Failf("-timeout must be positive")
		}
		cl, err := cn.Client()
		if err != nil {
			return err
		}
		switch err := c.RequestRestart(ctx, cl, cli.RestartRequest{Force: *force, Timeout: *timeout}); {
		case reason.Is(err, reason.QuorumAtRisk):
			return cli.Failf("Error restarting: %w\nRepeat the command when the other servers are ready. If they start slowly, raise -timeout.", err)
		case apiclient.NotFound(err):
			return cli.Failf("This agent cannot restart in place, which needs Lictor. Restart it through its supervisor.")
		case err != nil:
			return cli.Failf("Error restarting: %w", err)
		}
		ctx, cancel := context.WithTimeout(ctx, *timeout)
		defer cancel()
		if err := awaitRestart(ctx, cl); err != nil {
			return err
		}
		c.Printf("Agent restarted\n")
		return nil
	}
}

// awaitRestart waits until the agent is ready. The old agent stopped being ready when it accepted the restart.
func awaitRestart(ctx context.Context, cl *apiclient.Client) error {
	var cause error
	var status *apiclient.Status
	for ctx.Err() == nil {
		sent := time.Now()
		err := cl.Get(ctx, "/v1/agent/ready", nil, nil)
		if err == nil {
			return nil
		}
		// A request that hangs until the timeout outdates an earlier connection error.
		if ctx.Err() == nil || (time.Since(sent) > restartPoll && !errors.As(cause, &status)) {
			cause = err
		}
		retry.Wait(ctx, nil, restartPoll)
	}
	if errors.As(cause, &status) {
		return cli.Failf("The agent accepted the restart, but is not ready: %s", status.Text)
	}
	if cause == nil {
		cause = ctx.Err()
	}
	return cli.Failf("The agent accepted the restart, but does not respond: %s\n"+
		"Check its log. It may be waiting for the servers, or its address or TLS settings may have changed.", cause.Error())
}
