package operator

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"net/http"
	"strings"
	"time"

	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
	"lictor/raftstore/verify"
)

// NewVerify implements "lictor operator verify".
func NewVerify(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	r := c.ReportFlags(fs)
	last := fs.Bool("last", false, "Show the latest result instead of verifying now. Needs only operator:read.")
	return func(ctx context.Context, args []string) error {
		cl, err := r.Open(args)
		if err != nil {
			return err
		}
		request := apiclient.Request{Method: http.MethodPost, Path: "/v1/operator/verify"}
		if *last {
			request.Method = http.MethodGet
		}
		var report verify.Report
		if err := cl.Call(ctx, request, &report); err != nil {
			return cli.Failf("Error verifying replicas: %w", err)
		}
		if err := r.Print(report, func() { printVerifyReport(c, &report) }); err != nil {
			return err
		}
		switch {
		case report.Status == verify.Different:
			return cli.Failf("The servers' states differ. See \"Replica verification\" in docs/operations/runbook.md.")
		case report.Status == verify.NotCompared && len(report.Servers) != 1:
			return &cli.ExitError{Code: cli.ExitNoMatch, Err: errors.New("no two servers were compared")}
		}
		return nil
	}
}

func printVerifyReport(c *cli.Console, report *verify.Report) {
	if report.Time == nil {
		c.Printf("No verification has run since the leader started.\n")
		return
	}
	table, compared := [][]string{{"Node", "Build", "Hash", "Status"}}, 0
	for _, s := range report.Servers {
		status := s.Status
		if len(s.Tables) > 0 {
			status += ": " + strings.Join(s.Tables, ", ")
		}
		if s.Hash != "" {
			compared++
		}
		table = append(table, []string{s.Name, cmp.Or(s.Build, "-"), cmp.Or(s.Hash, "-"), status})
	}
	c.Columns(table)
	c.Printf("\n")
	for _, s := range report.Servers {
		switch {
		case s.Stopped:
			c.PrintTextf("%s was told to stop. Its next start resyncs it from the leader.\n", s.Name)
		case s.Status == verify.Different:
			c.PrintTextf("%s keeps running: %s.\n", s.Name, s.Detail)
		case s.Detail != "":
			c.PrintTextf("%s was not compared: %s.\n", s.Name, s.Detail)
		}
	}
	if compared > 0 {
		c.Printf("Compared %d of %d servers at index %d, at %s.\n", compared, len(report.Servers), report.Index, report.Time.Format(time.RFC3339))
	}
}
