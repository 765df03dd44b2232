package operator

import (
	"context"
	"flag"
	"maps"
	"net/url"
	"slices"
	"strconv"

	"lictor/cmd/lictor/cli"
)

// usage holds a datacenter's counts, from /v1/operator/usage.
type usage struct {
	Nodes                    int
	Services                 int
	ServiceInstances         int
	ConnectServiceInstances  map[string]int
	BillableServiceInstances int
}

type usageOptions struct{ billable, connect, all bool }

// NewUsageInstances implements "lictor operator usage instances".
func NewUsageInstances(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	report := c.ReportFlags(fs)
	var o usageOptions
	fs.BoolVar(&o.billable, "billable", false, "Print only billable service and node counts.")
	fs.BoolVar(&o.connect, "connect", false, "Print only service mesh instance counts.")
	fs.BoolVar(&o.all, "all-datacenters", false, "Include all datacenters.")
	return func(ctx context.Context, args []string) error {
		if err := cli.NoArguments(args); err != nil {
			return err
		}
		cl, err := report.Open(nil)
		if err != nil {
			return err
		}
		q := url.Values{}
		if o.all {
			q.Set("global", "")
		}
		var response struct {
			Usage             map[string]usage
			FailedDatacenters map[string]string `json:",omitempty"`
		}
		if err := cl.Get(ctx, "/v1/operator/usage", q, &response); err != nil {
			return cli.Failf("Error fetching usage information: %w", err)
		}
		err = report.Print(response, func() { o.print(c, response.Usage) })
		for _, name := range slices.Sorted(maps.Keys(response.FailedDatacenters)) {
			c.Warnf("Warning: the totals exclude datacenter %q: %s\n", name, response.FailedDatacenters[name])
		}
		return err
	}
}

func (o usageOptions) print(c *cli.Console, by map[string]usage) {
	showAll := o.billable == o.connect
	names := slices.Sorted(maps.Keys(by))
	if showAll || o.billable {
		o.printBillable(c, names, by)
		printNodes(c, names, by)
	}
	if showAll || o.connect {
		o.printConnect(c, names, by)
	}
}

func (o usageOptions) printBillable(c *cli.Console, names []string, by map[string]usage) {
	services, instances := 0, 0
	table := o.head("Services", "Service instances")
	for _, name := range names {
		u := by[name]
		services, instances = services+u.Services, instances+u.BillableServiceInstances
		table = append(table, o.row(name, strconv.Itoa(u.Services), strconv.Itoa(u.BillableServiceInstances)))
	}
	c.Printf("Billable Service Instances Total: %d\n", instances)
	for _, name := range names {
		c.Printf("%s Billable Service Instances: %d\n", name, by[name].BillableServiceInstances)
	}
	c.Printf("\nBillable Services\n")
	if o.all {
		table = append(table, nil, o.row("Total", strconv.Itoa(services), strconv.Itoa(instances)))
	}
	c.Columns(table)
	c.Printf("\n\n")
}

func printNodes(c *cli.Console, names []string, by map[string]usage) {
	total := 0
	table := [][]string{{"Datacenter", "Count"}}
	for _, name := range names {
		total += by[name].Nodes
		table = append(table, []string{name, strconv.Itoa(by[name].Nodes)})
	}
	c.Printf("Nodes\n")
	c.Columns(append(table, nil, []string{"Total", strconv.Itoa(total)}))
	c.Printf("\n\n")
}

func (o usageOptions) printConnect(c *cli.Console, names []string, by map[string]usage) {
	total := 0
	table := o.head("Type", "Service instances")
	for _, name := range names {
		for _, kind := range slices.Sorted(maps.Keys(by[name].ConnectServiceInstances)) {
			n := by[name].ConnectServiceInstances[kind]
			total += n
			table = append(table, o.row(name, kind, strconv.Itoa(n)))
		}
	}
	if o.all {
		table = append(table, nil, o.row("Total", "", strconv.Itoa(total)))
	}
	c.Printf("Connect Services\n")
	c.Columns(table)
}

// head and row build table rows, with a leading datacenter column for -all-datacenters.
func (o usageOptions) head(cells ...string) [][]string {
	return [][]string{o.row("Datacenter", cells...)}
}

func (o usageOptions) row(datacenter string, cells ...string) []string {
	if o.all {
		return append([]string{datacenter}, cells...)
	}
	return cells
}
