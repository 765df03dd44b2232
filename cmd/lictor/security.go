package main

import (
	"context"
	"flag"
)

// opening is an insecure setting, from /v1/agent/security.
type opening struct{ Key, Text, Close string }

func newCheckSecurity(fs *flag.FlagSet, c *console) runFunc {
	r := c.reportFlags(fs)
	return func(ctx context.Context, args []string) error {
		cl, err := r.open(args)
		if err != nil {
			return err
		}
		var all []opening
		if err := cl.Get(ctx, "/v1/agent/security", nil, &all); err != nil {
			return failf("Error querying agent: %w", err)
		}
		if err := r.print(all, func() { c.tellOpenings(all) }); err != nil {
			return err
		}
		if len(all) > 0 {
			return &failure{code: exitError}
		}
		return nil
	}
}

func (c *console) tellOpenings(all []opening) {
	for _, o := range all {
		c.printf("%s: %s\n    fix: %s\n", o.Key, o.Text, o.Close)
	}
	if len(all) == 0 {
		c.printf("No insecure settings found.\n")
	}
}
