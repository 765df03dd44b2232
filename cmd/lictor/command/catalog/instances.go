package catalog

import (
	"cmp"
	"context"
	"flag"
	"net"
	"net/url"
	"strconv"
	"strings"

	"lictor/catalog"
	"lictor/cmd/lictor/cli"
)

// NewInstances implements "lictor catalog instances".
func NewInstances(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	report := c.ReportFlags(fs)
	filter := fs.String("filter", "", "Filter `expression`, such as 'v2 in Service.Tags'.")
	return func(ctx context.Context, args []string) error {
		if len(args) != 1 || args[0] == "" {
			return cli.Usagef("Expected one service name")
		}
		cl, err := report.Open(nil)
		if err != nil {
			return err
		}
		params := url.Values{}
		if *filter != "" {
			params.Set("filter", *filter)
		}
		var response cli.Verbatim[[]catalog.Entry]
		if err := cl.Get(ctx, "/v1/health/service/"+args[0], params, &response); err != nil {
			return cli.Failf("Error listing instances: %w", err)
		}
		entries := response.Value
		defer c.ExplainList(cl, len(entries) == 0)
		if len(entries) == 0 && !report.IsJSON() {
			c.Warnf("No instances match the given query - try expanding your search.\n")
			return nil
		}
		table := [][]string{{"Node", "ID", "Address", "Status", "Weight", "Region", "Zone"}}
		for _, e := range entries {
			table = append(table, instanceRow(e))
		}
		return report.Print(response, func() { c.Columns(table) })
	}
}

// instanceRow shows the weight and the locality that DNS uses for an instance.
func instanceRow(e catalog.Entry) []string {
	status, weights, weight := instanceStatus(e.Checks), cmp.Or(e.Service.Weights, &catalog.Weights{Passing: 1, Warning: 1}), 0
	switch status {
	case catalog.Passing:
		weight = weights.Passing
	case catalog.Warning:
		weight = weights.Warning
	}
	none := &catalog.Locality{}
	locality := cmp.Or(*cmp.Or(e.Service.Locality, none), *cmp.Or(e.Node.Locality, none))
	address := net.JoinHostPort(cmp.Or(e.Service.Address, e.Node.Address), strconv.Itoa(e.Service.Port))
	return []string{e.Node.Node, e.Service.ID, cmp.Or(e.Service.SocketPath, address), status, strconv.Itoa(weight), cmp.Or(locality.Region, "-"), cmp.Or(locality.Zone, "-")}
}

// instanceStatus returns the worst status of the checks, or maintenance.
func instanceStatus(checks []*catalog.Check) string {
	status := catalog.Passing
	for _, check := range checks {
		switch {
		case check.CheckID == catalog.NodeMaintenanceID || strings.HasPrefix(check.CheckID, catalog.ServiceMaintenancePrefix):
			return catalog.Maintenance
		case check.Status == catalog.Passing:
		case check.Status == catalog.Warning && status != catalog.Critical:
			status = catalog.Warning
		default:
			status = catalog.Critical
		}
	}
	return status
}
