package debug

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"slices"

	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
)

// NewInfo implements "lictor info".
func NewInfo(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	report := c.ReportFlags(fs)
	return func(ctx context.Context, _ []string) error {
		cl, err := report.Open(nil)
		if err != nil {
			return err
		}
		var self struct { // apiclient.Self has only some of the statistics
			Stats map[string]map[string]any
		}
		if err := cl.Get(ctx, apiclient.SelfPath, nil, &self); err != nil {
			return cli.Failf("Error querying agent: %w", err)
		}
		return report.Print(self.Stats, func() {
			for _, section := range slices.Sorted(maps.Keys(self.Stats)) {
				c.Printf("%s:\n", section)
				for _, key := range slices.Sorted(maps.Keys(self.Stats[section])) {
					c.Printf("\t%s = %s\n", key, fmt.Sprint(self.Stats[section][key]))
				}
			}
		})
	}
}
