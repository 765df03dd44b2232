// Package top implements "lictor top".
package top

import (
	"context"
	"flag"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
	"lictor/internal/top"
)

// sortOrders holds the values of -sort, in the order of the columns.
var sortOrders = []string{"requests", "writes", "bytes", "blocking"}

const minInterval = 500 * time.Millisecond

// A fetchFunc reads a report in a sort order.
type fetchFunc func(ctx context.Context, sort string) (*top.Report, error)

// New implements "lictor top".
func New(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	r := c.ReportFlags(fs)
	once := fs.Bool("once", false, "Print one report and exit. Implied by -format=json, and if the input or output is not a terminal.")
	sort := fs.String("sort", "requests", "Sort by this `column`: requests, writes, bytes or blocking.")
	limit := fs.Int("limit", top.DefaultLimit, "Show at most this `number` of rows in each table, up to 100.")
	interval := fs.Duration("interval", 2*time.Second, "The `time` between refreshes of the live view.")
	return func(ctx context.Context, args []string) error {
		switch {
		case !slices.Contains(sortOrders, *sort):
			return cli.Failf("Invalid -sort %q: must be requests, writes, bytes or blocking", *sort)
		case *limit < 1 || *limit > top.MaxLimit:
			return cli.Failf("Invalid -limit %d: must be between 1 and %d", *limit, top.MaxLimit)
		case *interval < minInterval:
			return cli.Failf("Invalid -interval %s: must be at least %s", *interval, minInterval)
		}
		cl, err := r.Open(args)
		if err != nil {
			return err
		}
		t := terminalOf(c)
		live := t != nil && !*once && !r.IsJSON()
		fetch := func(ctx context.Context, sort string) (*top.Report, error) {
			report := new(top.Report)
			query := url.Values{"sort": {sort}, "limit": {strconv.Itoa(*limit)}}
			// The live view shows a 429 itself, and tries again at its next refresh.
			return report, cl.Call(ctx, apiclient.Request{Method: http.MethodGet, Path: "/v1/operator/top", Query: query, NoRetry: live}, report)
		}
		report, err := fetch(ctx, *sort)
		if err != nil {
			return cli.Failf("Error reading the heaviest callers: %w", err)
		}
		if live {
			return t.show(ctx, &liveView{fetch: fetch, interval: *interval, sort: *sort, report: report})
		}
		c.WarnAll(missingServers(report))
		return r.Print(report, func() { printReport(c, report, *sort) })
	}
}

func printReport(c *cli.Console, report *top.Report, sort string) {
	c.Printf("%s\n", summary(report))
	for _, t := range tablesOf(report) {
		c.Printf("\n%s\n", t.heading(sort))
		for _, row := range t.rows {
			c.Printf("%s\n", formatRow(row))
		}
	}
	if lines := queueTable(report.Queued); lines != nil {
		c.Printf("\n%s\n", strings.Join(lines, "\n"))
	}
}
