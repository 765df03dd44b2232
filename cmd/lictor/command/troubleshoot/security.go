package troubleshoot

import (
	"context"
	"flag"
	"net/url"
	"slices"

	"lictor/cmd/lictor/cli"
	"lictor/httpapi"
	"lictor/internal/apiclient"
)

// NewCheckSecurity implements "lictor check-security".
func NewCheckSecurity(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	r := c.ReportFlags(fs)
	return func(ctx context.Context, args []string) error {
		cl, err := r.Open(args)
		if err != nil {
			return err
		}
		all, err := securityFindings(ctx, cl)
		if err != nil {
			return cli.Failf("Error querying agent: %w", err)
		}
		for _, f := range all {
			if f.Warning {
				c.Warnf("Warning: %s: %s\n    fix: %s\n", f.Key, f.Text, f.Close)
			}
		}
		all = slices.DeleteFunc(all, func(f httpapi.SecurityFinding) bool { return f.Warning })
		if err := r.Print(all, func() { printFindings(c, all) }); err != nil {
			return err
		}
		if len(all) > 0 {
			return &cli.ExitError{Code: cli.ExitFailure}
		}
		return nil
	}
}

// securityFindings returns the agent's findings, including warnings.
func securityFindings(ctx context.Context, cl *apiclient.Client) (all []httpapi.SecurityFinding, err error) {
	err = cl.Get(ctx, "/v1/agent/security", url.Values{"warnings": {""}}, &all)
	return all, err
}

func printFindings(c *cli.Console, all []httpapi.SecurityFinding) {
	for _, o := range all {
		c.Printf("%s: %s\n    fix: %s\n", o.Key, o.Text, o.Close)
	}
	if len(all) == 0 {
		c.Printf("No insecure settings found.\n")
	}
}
