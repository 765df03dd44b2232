package cluster

import (
	"context"
	"time"

	"lictor/cmd/lictor/cli"
	"lictor/internal/acl"
	"lictor/internal/apiclient"
)

const clusterPath = "/v1/operator/cluster"

// withClient returns a command that takes no arguments and calls the HTTP API.
func withClient(cn *cli.Connection, run func(context.Context, *apiclient.Client) error) cli.RunFunc {
	return func(ctx context.Context, args []string) error {
		if err := cli.NoArguments(args); err != nil {
			return err
		}
		api, err := cn.Client()
		if err != nil {
			return err
		}
		return run(ctx, api)
	}
}

// formatTime returns fallback for an unset time.
func formatTime(t acl.Timestamp, fallback string) string {
	if t == 0 {
		return fallback
	}
	return t.Time().Format(time.RFC3339)
}
