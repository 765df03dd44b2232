package catalog

import (
	"context"
	"flag"
	"net/url"
	"slices"
	"strings"

	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
	"lictor/internal/mesh/configentry"
)

// exportsPath is the API path of the exported-services config entry.
const exportsPath = "/v1/config/" + configentry.ExportedServices + "/default"

// NewServicesExport implements "lictor services export".
func NewServicesExport(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	cn := c.ClientFlags(fs)
	name := fs.String("name", "", "The `name` of the service.")
	peers := fs.String("consumer-peers", "", "Comma-separated `peers` to export the service to.")
	partitions := fs.String("consumer-partitions", "", "Not supported: admin `partitions` are a Consul Enterprise feature.")
	return func(ctx context.Context, args []string) error {
		if err := c.IgnoreNonFlags(args); err != nil {
			return err
		}
		consumers := strings.FieldsFunc(*peers, func(r rune) bool { return r == ',' || r == ' ' })
		switch {
		case *partitions != "":
			return cli.Failf("Partitions are a Consul Enterprise feature: use -consumer-peers")
		case *name == "":
			return cli.Failf("Missing the required -name flag")
		case len(consumers) == 0:
			return cli.Failf("Missing the required -consumer-peers flag")
		}
		cl, err := cn.Client()
		if err != nil {
			return err
		}
		if err := exportService(ctx, cl, *name, consumers); err != nil {
			return cli.Failf("Error exporting service %q: %w", *name, err)
		}
		c.Printf("Successfully exported service %q to cluster peers %q\n", *name, strings.Join(consumers, ","))
		return nil
	}
}

// exportService adds any missing peers to the consumers of a service.
func exportService(ctx context.Context, cl *apiclient.Client, service string, peers []string) error {
	var entry struct {
		Kind, Name string
		configentry.Exports
		ModifyIndex uint64
	}
	if err := cl.Get(ctx, exportsPath, nil, &entry); err != nil && !apiclient.NotFound(err) {
		return err
	}
	if !addConsumers(&entry.Exports, service, peers) {
		return nil
	}
	entry.Kind, entry.Name = configentry.ExportedServices, "default"
	return cl.ReplaceConfigEntry(ctx, entry.Kind, entry.Name, entry.ModifyIndex, entry)
}

// addConsumers reports whether it changed x.
func addConsumers(x *configentry.Exports, service string, peers []string) (changed bool) {
	at := slices.IndexFunc(x.Services, func(s configentry.ExportedService) bool { return s.Name == service })
	if at < 0 {
		at = len(x.Services)
		x.Services = append(x.Services, configentry.ExportedService{Name: service})
	}
	s := &x.Services[at]
	for _, peer := range peers {
		if !slices.ContainsFunc(s.Consumers, func(c configentry.Consumer) bool { return c.Peer == peer }) {
			s.Consumers, changed = append(s.Consumers, configentry.Consumer{Peer: peer}), true
		}
	}
	return changed
}

// NewServicesExported implements "lictor services exported-services".
func NewServicesExported(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	r := c.ReportFlags(fs)
	filter := fs.String("filter", "", "Filter `expression` over Service and Consumers.Peers.")
	return func(ctx context.Context, args []string) error {
		cl, err := r.Open(args)
		if err != nil {
			return err
		}
		q := url.Values{}
		if *filter != "" {
			q.Set("filter", *filter)
		}
		var exported []configentry.Export
		if err := cl.Get(ctx, "/v1/exported-services", q, &exported); err != nil {
			return cli.Failf("Error reading exported services: %w", err)
		}
		return r.Print(exported, func() {
			table := [][]string{{"Service", "Consumer Peers"}}
			for _, e := range exported {
				table = append(table, []string{e.Service, strings.Join(e.Consumers.Peers, ", ")})
			}
			c.Columns(table)
		})
	}
}
