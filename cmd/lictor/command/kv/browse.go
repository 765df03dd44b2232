package kv

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
	"lictor/kv"
)

// searchPage is the number of matches that one request asks for at most.
const searchPage = 1000

// browseError wraps the error of a request to which only a Consul agent responds 404.
func browseError(action string, err error) error {
	if apiclient.NotFound(err) {
		return cli.Failf("Error! The agent does not support this command: use -http-addr to reach a Lictor agent")
	}
	return cli.Failf("Error %s: %w", action, err)
}

// NewSearch implements "lictor kv search".
func NewSearch(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	report := c.ReportFlags(fs)
	limit := fs.Int("limit", kv.DefaultSearchLimit, "Stop after this `number` of keys.")
	timeout := fs.Duration("timeout", 30*time.Second, "Stop searching after this `duration`.")
	after := fs.String("after", "", "Continue an earlier search after this `key`.")
	return func(ctx context.Context, args []string) error {
		if len(args) < 1 || len(args) > 2 {
			return cli.Failf("Error! Expected TEXT and an optional PREFIX, got %d arguments", len(args))
		}
		if len(args) == 2 && strings.HasPrefix(args[1], "-") {
			return cli.Failf("Error! Flags must come before TEXT; for a prefix that starts with a dash, write /%s", args[1])
		}
		if *limit < 1 {
			return cli.Failf("Error! -limit must be at least 1")
		}
		cl, err := report.Open(nil)
		if err != nil {
			return err
		}
		q := kv.Search{Text: args[0], Prefix: strings.TrimPrefix(strings.Join(args[1:], ""), "/"), After: *after, Limit: *limit}
		result, err := search(ctx, cl, q, time.Now().Add(*timeout))
		if err != nil {
			return browseError("searching keys", err)
		}
		defer c.ExplainList(cl, len(result.Matches) == 0)
		if err := report.Print(result, func() { printMatches(c, result.Matches) }); err != nil {
			return err
		}
		if result.Next != "" {
			c.Warnf("Warning: the search stopped at -limit or -timeout; continue with -after=%q\n", result.Next)
		} else if len(result.Matches) == 0 {
			return &cli.ExitError{Code: cli.ExitNoMatch, Err: errors.New("no key matches")}
		}
		return nil
	}
}

// search requests pages until it has q.Limit matches, the keys end or the deadline has passed.
func search(ctx context.Context, cl *apiclient.Client, q kv.Search, deadline time.Time) (kv.SearchResult, error) {
	all := kv.SearchResult{Matches: []kv.Match{}, Next: q.After}
	for {
		var page kv.SearchResult
		params := url.Values{"q": {q.Text}, "after": {all.Next}, "limit": {strconv.Itoa(min(q.Limit-len(all.Matches), searchPage))}}
		if err := cl.Get(ctx, prefixPath("/v1/kv-search", q.Prefix), params, &page); err != nil {
			return all, err
		}
		all.Matches, all.Next = append(all.Matches, page.Matches...), page.Next
		if all.Next == "" || len(all.Matches) >= q.Limit || time.Now().After(deadline) {
			return all, nil
		}
	}
}

func printMatches(c *cli.Console, matches []kv.Match) {
	for _, m := range matches {
		if m.Line == 0 {
			c.Printf("%s\n", cli.Printable(m.Key))
		} else {
			c.Printf("%s:%d: %s\n", cli.Printable(m.Key), m.Line, cli.Printable(m.Excerpt))
		}
	}
}

// detailOrder returns the comparison for a value of -sort, or nil.
func detailOrder(name string) func(a, b kv.Details) int {
	return map[string]func(a, b kv.Details) int{
		"key":  func(a, b kv.Details) int { return cmp.Compare(a.Key, b.Key) },
		"size": func(a, b kv.Details) int { return cmp.Compare(b.Size, a.Size) },
		"time": func(a, b kv.Details) int { return cmp.Compare(b.ModifyIndex, a.ModifyIndex) },
		"author": func(a, b kv.Details) int {
			return cmp.Compare(author(a.Author, a.AccessorID), author(b.Author, b.AccessorID))
		},
	}[name]
}

// NewList implements "lictor kv list".
func NewList(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	report := c.ReportFlags(fs)
	recurse := fs.Bool("recurse", false, "List all keys under the prefix instead of its folders.")
	sort := fs.String("sort", "key", "Sort by this `column`: key, size (largest first), time (last modified first) or author.")
	return func(ctx context.Context, args []string) error {
		if len(args) > 1 {
			return cli.Failf("Too many arguments (expected 1, got %d)", len(args))
		}
		order := detailOrder(*sort)
		if order == nil {
			return cli.Failf("Error! Unknown -sort %q: use key, size, time or author", *sort)
		}
		cl, err := report.Open(nil)
		if err != nil {
			return err
		}
		q := url.Values{}
		if !*recurse {
			q.Set("separator", "/")
		}
		var rows []kv.Details
		if err := cl.Get(ctx, prefixPath("/v1/kv-list", strings.Join(args, "")), q, &rows); err != nil {
			return browseError("listing keys", err)
		}
		defer c.ExplainList(cl, len(rows) == 0)
		slices.SortStableFunc(rows, order)
		return report.Print(rows, func() { printDetails(c, rows) })
	}
}

func printDetails(c *cli.Console, rows []kv.Details) {
	table := [][]string{{"Key", "Bytes", "Lock", "TTL", "Changed", "Author"}}
	for _, d := range rows {
		size := fmt.Sprint(d.Size)
		if d.Folder {
			size = "-"
		}
		table = append(table, []string{cli.Printable(d.Key), size, cmp.Or(d.Session, "-"), cmp.Or(d.TTL, "-"), shortTime(d.Time), author(d.Author, d.AccessorID)})
	}
	c.Columns(table)
}

// author names the writer of a revision for a table.
func author(description, accessor string) string {
	return cli.Printable(cmp.Or(description, accessor, "-"))
}

// shortTime formats an RFC 3339 time for a table.
func shortTime(text string) string {
	t, err := time.Parse(time.RFC3339, text)
	if err != nil {
		return "-"
	}
	return t.Format(time.RFC3339)
}
