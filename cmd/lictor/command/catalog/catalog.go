// Package catalog implements the catalog, health, services and maint commands.
package catalog

import (
	"context"
	"flag"
	"maps"
	"net/url"
	"slices"
	"strings"

	"lictor/catalog"
	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
)

// NewDatacenters implements "lictor catalog datacenters".
func NewDatacenters(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	report := c.ReportFlags(fs)
	return func(ctx context.Context, args []string) error {
		if err := cli.NoArguments(args); err != nil {
			return err
		}
		cl, err := report.Open(nil)
		if err != nil {
			return err
		}
		names, err := cl.Datacenters(ctx)
		if err != nil {
			return cli.Failf("Error listing datacenters: %w", err)
		}
		return report.Print(cli.NonNil(names), func() { c.Printf("%s\n", strings.Join(names, "\n")) })
	}
}

type nodeQuery struct {
	near, service, filter string
	meta                  cli.Pairs
}

// NewNodes implements "lictor catalog nodes".
func NewNodes(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	report := c.ReportFlags(fs)
	q := nodeQuery{meta: cli.Pairs{}}
	detailed := fs.Bool("detailed", false, "Include full IDs, tagged addresses and metadata.")
	fs.StringVar(&q.filter, "filter", "", "Filter `expression`, such as 'Meta.rack == a'.")
	fs.StringVar(&q.near, "near", "", "Sort by round-trip time from this `node`. Use _agent for the local agent.")
	fs.Var(q.meta, "node-meta", "List only nodes with this metadata, `key=value`. May be repeated.")
	fs.StringVar(&q.service, "service", "", "List only nodes that have this `service`.")
	return func(ctx context.Context, args []string) error {
		if err := cli.NoArguments(args); err != nil {
			return err
		}
		cl, err := report.Open(nil)
		if err != nil {
			return err
		}
		nodes, err := q.read(ctx, cl)
		if err != nil {
			return cli.Failf("Error listing nodes: %w", err)
		}
		defer c.ExplainList(cl, len(nodes) == 0)
		if len(nodes) == 0 && !report.IsJSON() {
			c.Warnf("No nodes match the given query - try expanding your search.\n")
			return nil
		}
		return report.Print(cli.NonNil(nodes), func() { c.Columns(nodeTable(nodes, *detailed)) })
	}
}

func (q nodeQuery) read(ctx context.Context, cl *apiclient.Client) ([]catalog.Node, error) {
	params := url.Values{}
	if q.filter != "" {
		params.Set("filter", q.filter)
	}
	if q.near != "" {
		params.Set("near", q.near)
	}
	for k, v := range q.meta {
		params.Add("node-meta", k+":"+v)
	}
	if q.service == "" {
		var nodes []catalog.Node
		err := cl.Get(ctx, "/v1/catalog/nodes", params, &nodes)
		return nodes, err
	}
	return nodesOf(ctx, cl, q.service, params)
}

// nodesOf returns the distinct nodes that run a service.
func nodesOf(ctx context.Context, cl *apiclient.Client, service string, params url.Values) ([]catalog.Node, error) {
	var instances []struct {
		ID, Node, Address, Datacenter string
		TaggedAddresses, NodeMeta     map[string]string
	}
	if err := cl.Get(ctx, "/v1/catalog/service/"+service, params, &instances); err != nil {
		return nil, err
	}
	var nodes []catalog.Node
	seen := map[string]bool{}
	for _, i := range instances {
		if !seen[i.Node] {
			seen[i.Node] = true
			nodes = append(nodes, catalog.Node{ID: i.ID, Node: i.Node, Address: i.Address, Datacenter: i.Datacenter,
				TaggedAddresses: i.TaggedAddresses, Meta: i.NodeMeta})
		}
	}
	return nodes, nil
}

func nodeTable(nodes []catalog.Node, detailed bool) [][]string {
	head := []string{"Node", "ID", "Address", "DC"}
	if detailed {
		head = append(head, "TaggedAddresses", "Meta")
	}
	table := [][]string{head}
	for _, n := range nodes {
		row := []string{n.Node, n.ID, n.Address, n.Datacenter}
		if detailed {
			row = append(row, cli.JoinPairs(n.TaggedAddresses), cli.JoinPairs(n.Meta))
		} else {
			row[1] = n.ID[:min(8, len(n.ID))]
		}
		table = append(table, row)
	}
	return table
}

// NewServices implements "lictor catalog services".
func NewServices(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	report := c.ReportFlags(fs)
	meta := cli.Pairs{}
	node := fs.String("node", "", "List only services on the node with this `name` or ID.")
	fs.Var(meta, "node-meta", "List only services on nodes with this metadata, `key=value`. May be repeated.")
	tags := fs.Bool("tags", false, "Include each service's tags.")
	return func(ctx context.Context, args []string) error {
		if err := cli.NoArguments(args); err != nil {
			return err
		}
		cl, err := report.Open(nil)
		if err != nil {
			return err
		}
		services, err := readServices(ctx, cl, *node, meta)
		if err != nil {
			return cli.Failf("Error listing services: %w", err)
		}
		defer c.ExplainList(cl, len(services) == 0)
		if len(services) == 0 && !report.IsJSON() {
			c.Warnf("No services match the given query - try expanding your search.\n")
			return nil
		}
		var table [][]string
		for _, name := range slices.Sorted(maps.Keys(services)) {
			slices.Sort(services[name])
			services[name] = cli.NonNil(slices.Compact(services[name]))
			row := []string{name}
			if *tags {
				row = append(row, strings.Join(services[name], ","))
			}
			table = append(table, row)
		}
		return report.Print(services, func() { c.Columns(table) })
	}
}

// readServices maps names of services to their tags.
func readServices(ctx context.Context, cl *apiclient.Client, node string, meta cli.Pairs) (map[string][]string, error) {
	params := url.Values{}
	for k, v := range meta {
		params.Add("node-meta", k+":"+v)
	}
	services := map[string][]string{}
	if node == "" {
		err := cl.Get(ctx, "/v1/catalog/services", params, &services)
		return services, err
	}
	var on *struct{ Services map[string]catalog.Instance }
	if err := cl.Get(ctx, "/v1/catalog/node/"+node, params, &on); err != nil || on == nil {
		if apiclient.NotFound(err) {
			err = nil
		}
		return services, err
	}
	for _, i := range on.Services {
		services[i.Service] = append(services[i.Service], i.Tags...)
	}
	return services, nil
}
