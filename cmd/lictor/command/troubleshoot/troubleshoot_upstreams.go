package troubleshoot

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"strings"

	"lictor/cmd/lictor/cli"
)

// maxListedUpstreams limits each table of "troubleshoot upstreams".
const maxListedUpstreams = 1000

// NewUpstreams implements "lictor troubleshoot upstreams".
func NewUpstreams(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	report := c.ReportFlags(fs) // the client flags are accepted as in Consul, and unused
	admin := envoyAdminFlag(fs)
	return func(ctx context.Context, args []string) error {
		c.IgnoreArguments(args)
		if err := report.CheckFormat(); err != nil {
			return err
		}
		config, err := admin.config(ctx)
		if err != nil {
			return err
		}
		explicit, transparent := config.upstreams()
		result := struct{ Explicit, Transparent []upstreamJSON }{upstreamsJSON(explicit), upstreamsJSON(transparent)}
		return report.Print(result, func() {
			c.Printf("Explicit upstreams: %d\n", len(explicit))
			listEnvoyUpstreams(c, explicit, "Envoy ID", "Address", "Clusters")
			c.Printf("\nTransparent proxy upstreams: %d\n", len(transparent))
			listEnvoyUpstreams(c, transparent, "IP addresses", "Clusters")
			c.Printf("\nCheck an upstream with lictor troubleshoot proxy and -upstream-envoy-id or -upstream-ip. It also explains a missing one.\n")
		})
	}
}

// upstreamJSON is an upstream in the JSON output.
type upstreamJSON struct {
	EnvoyID             string `json:",omitempty"`
	Addresses, Clusters []string
}

func upstreamsJSON(upstreams []envoyUpstream) []upstreamJSON {
	all := make([]upstreamJSON, len(upstreams))
	for i, u := range upstreams {
		all[i] = upstreamJSON{u.id, cli.NonNil(u.addresses), cli.NonNil(u.clusters)}
	}
	return all
}

func listEnvoyUpstreams(c *cli.Console, upstreams []envoyUpstream, header ...string) {
	if len(upstreams) == 0 {
		return
	}
	rows := [][]string{header}
	for _, u := range upstreams[:min(len(upstreams), maxListedUpstreams)] {
		row := []string{envoyText(u.id), envoyList(u.addresses), cmp.Or(envoyList(u.clusters), "none")}
		rows = append(rows, row[len(row)-len(header):])
	}
	cli.WriteColumns(c, rows, "  ")
	if more := len(upstreams) - maxListedUpstreams; more > 0 {
		c.Printf("  and %d more\n", more)
	}
}

// envoyList joins the first few names, and counts the rest.
func envoyList(names []string) string {
	const shown = 4
	text := envoyText(strings.Join(names[:min(len(names), shown)], ", "))
	if len(names) > shown {
		text += fmt.Sprintf(" and %d more", len(names)-shown)
	}
	return text
}
