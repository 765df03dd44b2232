package catalog

import (
	"cmp"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"lictor/catalog/timeline"
	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
)

// NewHealthHistory implements "lictor health history".
func NewHealthHistory(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	report := c.ReportFlags(fs)
	parameters := map[string]*string{
		"service": fs.String("service", "", "List only the events of this `service`, and of the node checks of its nodes."),
		"node":    fs.String("node", "", "List only the events on this `node`."),
		"check":   fs.String("check", "", "List only the events of the check with this `ID`."),
		"type":    fs.String("type", "", "List only events of this `type`: transition, register or deregister."),
		"since":   fs.String("since", "", "List only events since this `time`: a duration such as 12h, or RFC 3339."),
	}
	latest := fs.Bool("latest", false, "List only the event that gave each existing check its status.")
	limit := fs.Int("limit", 0, "List at most this `number` of events. 0 means all.")
	return func(ctx context.Context, args []string) error {
		cl, err := report.Open(args)
		if err != nil {
			return err
		}
		if *limit < 0 {
			return cli.Failf("Invalid -limit %d: use a positive number, or 0 for all events", *limit)
		}
		q := url.Values{}
		for name, value := range parameters {
			if *value != "" {
				q.Set(name, *value)
			}
		}
		if *latest {
			q.Set("latest", "")
		}
		events, err := readEvents(ctx, cl, q, *limit)
		if apiclient.NotFound(err) {
			return cli.Failf("Error! The agent does not support health history: use -http-addr to reach a Lictor agent")
		} else if err != nil {
			return cli.Failf("Error reading health history: %w", err)
		}
		defer c.ExplainList(cl, len(events) == 0)
		return report.Print(events, func() { printEvents(c, events) })
	}
}

// readEvents follows the pages until it has limit events. 0 means no limit.
func readEvents(ctx context.Context, cl *apiclient.Client, q url.Values, limit int) ([]timeline.Event, error) {
	events := []timeline.Event{}
	for limit == 0 || len(events) < limit {
		size := timeline.MaxLimit
		if limit > 0 {
			size = min(size, limit-len(events))
		}
		q.Set("limit", strconv.Itoa(size))
		res, err := cl.Do(ctx, apiclient.Request{Method: http.MethodGet, Path: "/v1/health/history", Query: q})
		if err != nil {
			return nil, err
		}
		var page []timeline.Event
		err = json.NewDecoder(res.Body).Decode(&page)
		res.Body.Close()
		if err != nil {
			return nil, fmt.Errorf("decode the response: %w", err)
		}
		events = append(events, page...)
		cursor := res.Header.Get("X-Lictor-Next-Cursor")
		if cursor == "" {
			break
		}
		q.Set("cursor", cursor)
	}
	return events, nil
}

func printEvents(c *cli.Console, events []timeline.Event) {
	if len(events) == 0 {
		c.Printf("No events found\n")
		return
	}
	rows := [][]string{{"Time", "Event", "Node", "Service ID", "Check ID", "From", "To", "Output"}}
	for _, e := range events {
		if t, err := time.Parse(time.RFC3339, e.Time); err == nil {
			e.Time = t.Format(time.RFC3339)
		}
		row := []string{e.Time, e.Type, e.Node, e.ServiceID, e.CheckID, e.From, e.To, e.Output}
		for i := range row {
			row[i] = cmp.Or(cli.Printable(strings.Join(strings.Fields(row[i]), " ")), "-")
		}
		rows = append(rows, row)
	}
	c.Columns(rows)
}
