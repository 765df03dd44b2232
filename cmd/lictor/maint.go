package main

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
	"lictor/cmd/lictor/client"
)

// IDs of the checks that represent maintenance mode.
const (
	nodeMaintenance    = "_node_maintenance"
	serviceMaintenance = "_service_maintenance:"
)

func newMaint(fs *flag.FlagSet, c *console) runFunc {
	cn := c.clientFlags(fs)
	enable := fs.Bool("enable", false, "Enable maintenance mode.")
	disable := fs.Bool("disable", false, "Disable maintenance mode.")
	reason := fs.String("reason", "", "With -enable: `text` that explains the maintenance.")
	service := fs.String("service", "", "The `ID` of a service on this agent. Default: the whole node.")
	return func(ctx context.Context, args []string) error {
		if *enable || *disable {
			c.ignoreArguments(args)
		}
		switch {
		case *enable && *disable:
			return failf("Only one of -enable or -disable may be provided")
		case !*enable && *reason != "":
			return failf("Reason may only be provided with -enable")
		case !*enable && !*disable && *service != "":
			return failf("Service requires either -enable or -disable")
		}
		cl, err := cn.client()
		if err != nil {
			return err
		}
		if !*enable && !*disable {
			return showMaintenance(ctx, c, cl)
		}
		return setMaintenance(ctx, cl, maintenance{console: c, service: *service, enable: *enable, reason: *reason})
	}
}

func showMaintenance(ctx context.Context, c *console, cl *client.Client) error {
	// Without this permission check, ACL filtering would silently hide the checks.
	if err := cl.Get(ctx, "/v1/agent/self", nil, nil); err != nil {
		return failf("Error querying Consul agent: %w", err)
	}
	var checks map[string]catalog.Check
	if err := cl.Get(ctx, "/v1/agent/checks", nil, &checks); err != nil {
		return failf("Error getting checks: %w", err)
	}
	for _, id := range slices.Sorted(maps.Keys(checks)) {
		check := checks[id]
		switch {
		case id == nodeMaintenance:
			c.printf("Node:\n  Name:   %s\n  Reason: %s\n\n", check.Node, check.Notes)
		case strings.HasPrefix(id, serviceMaintenance):
			c.printf("Service:\n  ID:     %s\n  Reason: %s\n\n", check.ServiceID, check.Notes)
		}
	}
	return nil
}

type maintenance struct {
	console *console
	service string
	enable  bool
	reason  string
}

func setMaintenance(ctx context.Context, cl *client.Client, m maintenance) error {
	q := url.Values{"enable": {strconv.FormatBool(m.enable)}}
	if m.enable {
		q.Set("reason", m.reason)
	}
	path, subject, whose := "/v1/agent/maintenance", "Node", ""
	if m.service != "" {
		path, subject, whose = "/v1/agent/service/maintenance/"+m.service, "Service", fmt.Sprintf(" for %q", m.service)
	}
	now, doing := "disabled", "disabling"
	if m.enable {
		now, doing = "enabled", "enabling"
	}
	if err := cl.Put(ctx, path, q, nil); err != nil {
		return failf("Error %s %s maintenance: %w", doing, strings.ToLower(subject), err)
	}
	m.console.printf("%s maintenance is now %s%s\n", subject, now, whose)
	return nil
}
