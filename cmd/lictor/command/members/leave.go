package members

import (
	"context"
	"flag"
	"net/url"

	"lictor/cmd/lictor/cli"
	"lictor/internal/foundation/reason"
)

// NewForceLeave implements "lictor force-leave".
func NewForceLeave(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	cn := c.ClientFlags(fs)
	prune := fs.Bool("prune", false, "Remove the member from the member list immediately.")
	wan := fs.Bool("wan", false, "Apply only to the WAN pool.")
	return func(ctx context.Context, args []string) error {
		if len(args) != 1 {
			return cli.Usagef("A single node name must be specified to force leave.")
		}
		cl, err := cn.Client()
		if err != nil {
			return err
		}
		q := url.Values{}
		if *prune {
			q.Set("prune", "1")
		}
		if *wan {
			q.Set("wan", "1")
		}
		if err := cl.Put(ctx, "/v1/agent/force-leave/"+args[0], q, nil); err != nil {
			return cli.Failf("Error force leaving: %w", err)
		}
		return nil
	}
}

// NewLeave implements "lictor leave".
func NewLeave(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	cn := c.ClientFlags(fs)
	force := fs.Bool("force", false, "Leave although the cluster cannot spare this server, and may lose its quorum.")
	return func(ctx context.Context, args []string) error {
		if len(args) > 0 {
			return cli.Failf("Error found unexpected args: %v", args)
		}
		cl, err := cn.Client()
		if err != nil {
			return err
		}
		q := url.Values{}
		if *force {
			q.Set("force", "1")
		}
		switch err := cl.Put(ctx, "/v1/agent/leave", q, nil); {
		case reason.Is(err, reason.QuorumAtRisk):
			return cli.Failf("Error leaving: %w\nRepeat the command when the other servers are ready, or first remove a dead one with lictor force-leave.", err)
		case err != nil:
			return cli.Failf("Error leaving: %w", err)
		}
		c.Printf("Graceful leave complete\n")
		return nil
	}
}
