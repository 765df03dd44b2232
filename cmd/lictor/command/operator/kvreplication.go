package operator

import (
	"context"
	"flag"
	"strconv"

	"lictor/cmd/lictor/cli"
	"lictor/kv/replication"
)

// NewKVReplication implements "lictor operator kv-replication".
func NewKVReplication(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	r := c.ReportFlags(fs)
	return func(ctx context.Context, args []string) error {
		cl, err := r.Open(args)
		if err != nil {
			return err
		}
		var status replication.Statuses
		if err := cl.Get(ctx, "/v1/operator/kv-replication", nil, &status); err != nil {
			return cli.Failf("Error querying KV replication status: %w", err)
		}
		err = r.Print(status.Rules, func() { printReplication(c, status.Rules) })
		for _, rule := range status.Rules {
			if rule.State == replication.Failing && err == nil {
				err = cli.Failf("Replication is failing for at least one prefix.")
			}
		}
		return err
	}
}

func printReplication(c *cli.Console, prefixes []replication.Status) {
	if len(prefixes) == 0 {
		c.Printf("No KV replication is configured.\n")
		return
	}
	table := [][]string{{"Datacenter", "Source", "Destination", "State", "Last In Sync", "Index", "Source Index", "Written", "Deleted"}}
	number := func(n uint64) string { return strconv.FormatUint(n, 10) }
	for _, r := range prefixes {
		synced := "unknown"
		if r.Behind != "" {
			synced = r.Behind + " ago"
		}
		table = append(table, []string{r.Datacenter, strconv.Quote(r.Source), strconv.Quote(r.Destination), r.State, synced, number(r.Index), number(r.SourceIndex), number(r.Written), number(r.Deleted)})
	}
	c.Columns(table)
	for _, r := range prefixes {
		if r.State == replication.Failing {
			c.PrintTextf("\n%s %q: %s\n", r.Datacenter, r.Source, r.LastError)
		}
	}
}
