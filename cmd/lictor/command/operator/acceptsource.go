package operator

import (
	"context"
	"flag"
	"net/http"
	"net/url"

	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
	"lictor/internal/replicator"
)

// NewAcceptSource implements "lictor operator accept-source".
func NewAcceptSource(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	cn := c.ClientFlags(fs)
	return func(ctx context.Context, args []string) error {
		if len(args) != 1 {
			return cli.Failf("Expected one argument: the name of the source datacenter")
		}
		cl, err := cn.Client()
		if err != nil {
			return err
		}
		var accepted replicator.Accepted
		request := apiclient.Request{Method: http.MethodPost, Path: "/v1/operator/accept-source", Query: url.Values{"source": args}}
		if err := cl.Call(ctx, request, &accepted); err != nil {
			return cli.Failf("Error accepting the replication source: %w", err)
		}
		for _, s := range accepted.Sources {
			data := "ACLs, config entries and the mesh CA"
			if s.Role == "kv" {
				data = "keys"
			}
			c.Printf("Accepted %s (origin %s) as the source of %s. Its data replaces the replicas within 90 s.\n", args[0], s.Origin, data)
		}
		return nil
	}
}
