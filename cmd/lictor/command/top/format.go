package top

import (
	"cmp"
	"fmt"
	"strings"
	"text/tabwriter"
	"time"

	"lictor/cmd/lictor/cli"
	"lictor/internal/top"
)

// rowFormat puts the name last, so that a narrow terminal cuts nothing else.
const rowFormat = "%10s %9s %9s %9s  %s"

const tokenTitle = "TOKEN"

type table struct {
	title string
	rows  []top.Row
}

// tablesOf returns the tables that have rows.
func tablesOf(r *top.Report) (tables []table) {
	for _, t := range []table{{tokenTitle, r.Tokens}, {"SOURCE", r.Sources}, {"AGENT", r.Agents}, {"OPERATION", r.Operations},
		{"KEY PREFIX", r.KeyPrefixes}, {"SERVICE", r.Services}} {
		if len(t.rows) > 0 {
			tables = append(tables, t)
		}
	}
	return tables
}

// heading returns the column names, with an asterisk before the sort column.
func (t table) heading(sort string) string {
	var cells []any
	for _, column := range sortOrders {
		if column == sort {
			column = "*" + column
		}
		cells = append(cells, strings.ToUpper(column))
	}
	return fmt.Sprintf(rowFormat, append(cells, t.title)...)
}

func formatRow(r top.Row) string {
	name := r.Name
	if r.Description != "" {
		name += "  " + r.Description
	}
	return fmt.Sprintf(rowFormat, count(r.Requests), count(r.Writes), cli.Bytes(int64(r.Bytes)), count(r.Blocking), cli.Printable(name))
}

func count(n uint64) string { return cli.Items(int64(n)) }

func summary(r *top.Report) string {
	return fmt.Sprintf("Last %d s, %d of %d servers: %s requests, %s writes, %s; %s blocking", r.WindowSeconds, len(r.Servers)-len(missingServers(r)), len(r.Servers),
		count(r.Total.Requests), count(r.Total.Writes), cli.Bytes(int64(r.Total.Bytes)), count(r.Total.Blocking))
}

// missingServers returns a warning for each server that did not report.
func missingServers(r *top.Report) (warnings []string) {
	for _, s := range r.Servers {
		if s.Error != "" {
			warnings = append(warnings, cli.Printable(fmt.Sprintf("Warning: server %s is not counted: %s", s.Name, s.Error)))
		}
	}
	return warnings
}

// queueTable returns a heading and a line for each backlog, or nil if no work waits.
func queueTable(backlogs []top.Backlog) []string {
	if len(backlogs) == 0 {
		return nil
	}
	var text strings.Builder
	w := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	const format = "%10s %9s\t%s\t%s\t%s\t%s\n"
	fmt.Fprintf(w, format, "QUEUED", "LONGEST", "KIND", "SERVER", "SOURCE", tokenTitle)
	for _, b := range backlogs {
		fmt.Fprintf(w, format, cli.Items(int64(b.Requests)), time.Duration(b.LongestWaitMs)*time.Millisecond, cli.Printable(b.Kind),
			cli.Printable(b.Server), cli.Printable(cmp.Or(b.Source, "-")), cli.Printable(strings.TrimSpace(b.Token+"  "+b.Description)))
	}
	_ = w.Flush() // a strings.Builder cannot fail
	return strings.Split(strings.TrimSuffix(text.String(), "\n"), "\n")
}
