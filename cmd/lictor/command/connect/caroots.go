package connect

import (
	"context"
	"flag"
	"net/http"
	"net/url"
	"time"

	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
)

type rootStatus struct {
	ID             string
	Active         bool
	NotAfter       time.Time
	Removable      bool
	RemovableAfter *time.Time
	Reason         string
}

// NewCAListRoots implements "lictor connect ca list-roots".
func NewCAListRoots(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	report := c.ReportFlags(fs)
	return func(ctx context.Context, args []string) error {
		cl, err := report.Open(args)
		if err != nil {
			return err
		}
		var list struct{ Roots []rootStatus }
		if err := cl.Get(ctx, "/v1/operator/ca/roots", nil, &list); err != nil {
			return cli.Failf("Error listing CA roots: %w", err)
		}
		return report.Print(list, func() {
			rows := [][]string{{"ID", "Expires", "Removable"}}
			for _, root := range list.Roots {
				rows = append(rows, []string{root.ID, root.NotAfter.Format(time.RFC3339), root.removability()})
			}
			c.Columns(rows)
		})
	}
}

func (r rootStatus) removability() string {
	switch {
	case r.Removable:
		return "yes"
	case r.RemovableAfter != nil:
		return "after " + r.RemovableAfter.Format(time.RFC3339) + ": " + r.Reason
	}
	return "no: " + r.Reason
}

// NewCARemoveRoot implements "lictor connect ca remove-root".
func NewCARemoveRoot(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	cn := c.ClientFlags(fs)
	force := fs.Bool("force", false, "Remove the root although its certificates may be valid. Connections fail until they are renewed.")
	return func(ctx context.Context, args []string) error {
		if len(args) != 1 {
			return cli.Failf("Expected one root ID, but got %d arguments", len(args))
		}
		cl, err := cn.Client()
		if err != nil {
			return err
		}
		request := apiclient.Request{Method: http.MethodDelete, Path: "/v1/operator/ca/roots/" + args[0]}
		if *force {
			request.Query = url.Values{"force": {"true"}}
		}
		var result struct{ Warnings []string }
		if err := cl.Call(ctx, request, &result); err != nil {
			return cli.Failf("Error removing CA root: %w", err)
		}
		c.Printf("Removed CA root %s\n", args[0])
		c.WarnAll(result.Warnings)
		return nil
	}
}
