package catalog

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"lictor/catalog"
	"lictor/cmd/lictor/cli"
	"lictor/cmd/lictor/client"
)

// IDs of the checks that represent maintenance mode.
const (
	nodeMaintenance    = "_node_maintenance"
	serviceMaintenance = "_service_maintenance:"
)

// NewMaint implements "lictor maint".
func NewMaint(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	cn := c.ClientFlags(fs)
	enable := fs.Bool("enable", false, "Enable maintenance mode.")
	disable := fs.Bool("disable", false, "Disable maintenance mode.")
	reason := fs.String("reason", "", "With -enable: `text` that explains the maintenance.")
	service := fs.String("service", "", "The `ID` of a service on this agent. Default: the whole node.")
	return func(ctx context.Context, args []string) error {
		if *enable || *disable {
			if err := c.IgnoreNonFlags(args); err != nil {
				return err
			}
		}
		switch {
		case *enable && *disable:
			return cli.Failf("Only one of -enable or -disable may be provided")
		case !*enable && *reason != "":
			return cli.Failf("Reason may only be provided with -enable")
		case !*enable && !*disable && *service != "":
			return cli.Failf("Service requires either -enable or -disable")
		}
		cl, err := cn.Client()
		if err != nil {
			return err
		}
		if !*enable && !*disable {
			return showMaintenance(ctx, c, cl)
		}
		return setMaintenance(ctx, cl, maintenance{console: c, service: *service, enable: *enable, reason: *reason})
	}
}

func showMaintenance(ctx context.Context, c *cli.Console, cl *client.Client) error {
	// Without this permission check, ACL filtering would silently hide the checks.
	if err := cl.Get(ctx, "/v1/agent/self", nil, nil); err != nil {
		return cli.Failf("Error querying Consul agent: %w", err)
	}
	var checks map[string]catalog.Check
	if err := cl.Get(ctx, "/v1/agent/checks", nil, &checks); err != nil {
		return cli.Failf("Error getting checks: %w", err)
	}
	for _, id := range slices.Sorted(maps.Keys(checks)) {
		check := checks[id]
		switch {
		case id == nodeMaintenance:
			c.Printf("Node:\n  Name:   %s\n  Reason: %s\n\n", check.Node, check.Notes)
		case strings.HasPrefix(id, serviceMaintenance):
			c.Printf("Service:\n  ID:     %s\n  Reason: %s\n\n", check.ServiceID, check.Notes)
		}
	}
	return nil
}

type maintenance struct {
	console *cli.Console
	service string
	enable  bool
	reason  string
}

func setMaintenance(ctx context.Context, cl *client.Client, m maintenance) error {
	q := url.Values{"enable": {strconv.FormatBool(m.enable)}}
	if m.enable {
		q.Set("reason", m.reason)
	}
	path, subject, suffix := "/v1/agent/maintenance", "Node", ""
	if m.service != "" {
		path, subject, suffix = "/v1/agent/service/maintenance/"+m.service, "Service", fmt.Sprintf(" for %q", m.service)
	}
	state, verb := "disabled", "disabling"
	if m.enable {
		state, verb = "enabled", "enabling"
	}
	if err := cl.Put(ctx, path, q, nil); err != nil {
		return cli.Failf("Error %s %s maintenance: %w", verb, strings.ToLower(subject), err)
	}
	m.console.Printf("%s maintenance is now %s%s\n", subject, state, suffix)
	return nil
}
