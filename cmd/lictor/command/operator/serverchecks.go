package operator

import (
	"context"
	"flag"
	"net/http"
	"strconv"

	"lictor/cmd/lictor/cli"
	"lictor/health/external"
	"lictor/internal/apiclient"
)

// NewServerChecks implements "lictor operator server-checks".
func NewServerChecks(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	r := c.ReportFlags(fs)
	return func(ctx context.Context, args []string) error {
		cl, err := r.Open(args)
		if err != nil {
			return err
		}
		var status external.Status
		if err := cl.Call(ctx, apiclient.Request{Method: http.MethodGet, Path: "/v1/operator/server-checks"}, &status); err != nil {
			return cli.Failf("Error reading the server checks: %w", err)
		}
		return r.Print(status, func() { printServerChecks(c, &status) })
	}
}

func printServerChecks(c *cli.Console, status *external.Status) {
	if len(status.Servers) > 0 {
		table := [][]string{{"Server", "Checks"}}
		for _, s := range status.Servers {
			table = append(table, []string{s.Name, strconv.Itoa(s.Checks)})
		}
		c.Columns(table)
		c.Printf("\n")
	}
	c.Printf("Network checks: %d\nTTL checks of cluster registrations: %d\n", status.Checks, status.Heartbeats)
	if len(status.Servers) > 0 && status.ConsulESM {
		c.Warnf("Warning: consul-esm is registered too, and overwrites the servers' results. Stop it, or disable external_checks.\n")
	}
	for _, warning := range status.Warnings {
		c.Warnf("Warning: %s\n", warning)
	}
}
