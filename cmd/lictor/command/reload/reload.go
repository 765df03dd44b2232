// Package reload implements the reload and restart commands.
package reload

import (
	"context"
	"flag"
	"net/http"

	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
)

// NewReload implements "lictor reload".
func NewReload(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	cn := c.ClientFlags(fs)
	return func(ctx context.Context, args []string) error {
		if err := c.IgnoreNonFlags(args); err != nil {
			return err
		}
		cl, err := cn.Client()
		if err != nil {
			return err
		}
		res, err := cl.Do(ctx, apiclient.Request{Method: http.MethodPut, Path: "/v1/agent/reload"})
		if err != nil {
			return cli.Failf("Error reloading: %w", err)
		}
		defer res.Body.Close()
		c.Printf("Configuration reload triggered\n")
		if keys := res.Header.Get("X-Lictor-Restart-Required"); keys != "" {
			c.Warnf("Warning: these changed keys are not applied until the agent restarts: %s\n", cli.Printable(keys))
		}
		return nil
	}
}
