package members

import (
	"context"
	"flag"
	"net/url"
	"slices"
	"strings"

	"lictor/agent/config"
	"lictor/cmd/lictor/cli"
)

// NewJoin implements "lictor join".
func NewJoin(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	cn := c.ClientFlags(fs)
	wan := fs.Bool("wan", false, "Join the WAN pool, to federate with another datacenter.")
	return func(ctx context.Context, args []string) error {
		if len(args) == 0 {
			return cli.Usagef("At least one address to join must be specified.")
		}
		if i := slices.IndexFunc(args, func(arg string) bool { return strings.HasPrefix(arg, "-") }); i >= 0 {
			name, _, _ := strings.Cut(args[i], "=")
			return cli.Failf("%s follows an address and would be ignored", name)
		}
		cl, err := cn.Client()
		if err != nil {
			return err
		}
		q := url.Values{}
		if *wan {
			q.Set("wan", "1")
		}
		joined := 0
		for _, address := range args {
			if config.IsCloudAutoJoin(address) { // the errors and the agent's log would repeat its secret
				c.Warnf("Error joining a cloud auto-join query: put it in retry_join, or pass an address\n")
				continue
			}
			if err := cl.Put(ctx, "/v1/agent/join/"+address, q, nil); err != nil {
				c.Warnf("Error joining address '%s': %s\n", address, err)
				continue
			}
			joined++
		}
		if joined == 0 {
			return cli.Failf("Failed to join any nodes.")
		}
		c.Printf("Successfully joined cluster by contacting %d nodes.\n", joined)
		return nil
	}
}
