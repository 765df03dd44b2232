package operator

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"lictor/catalog"
	"lictor/cmd/lictor/cli"
	"lictor/httpapi"
	"lictor/internal/apiclient"
	"lictor/raftstore/autopilot"
)

const autopilotPath = "/v1/operator/autopilot/configuration"

// NewAutopilotGetConfig implements "lictor operator autopilot get-config".
func NewAutopilotGetConfig(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	report := c.ReportFlags(fs)
	return func(ctx context.Context, _ []string) error {
		cl, err := report.Open(nil)
		if err != nil {
			return err
		}
		var a autopilot.Config
		if err := cl.Get(ctx, autopilotPath, nil, &a); err != nil {
			return cli.Failf("Error querying Autopilot configuration: %w", err)
		}
		return report.Print(a, func() {
			c.Printf("CleanupDeadServers = %t\n", a.CleanupDeadServers)
			c.Printf("LastContactThreshold = %s\n", a.LastContactThreshold)
			c.Printf("MaxTrailingLogs = %d\n", a.MaxTrailingLogs)
			c.Printf("MinQuorum = %d\n", a.MinQuorum)
			c.Printf("ServerStabilizationTime = %s\n", a.ServerStabilizationTime)
			c.Printf("RedundancyZoneTag = %q\n", a.RedundancyZoneTag)
			c.Printf("DisableUpgradeMigration = %t\n", a.DisableUpgradeMigration)
			c.Printf("UpgradeVersionTag = %q\n", a.UpgradeVersionTag)
		})
	}
}

// autopilotChange holds the settings given on the command line.
type autopilotChange struct {
	cleanup, noMigration   cli.Optional[bool]
	contact, stabilization cli.Optional[time.Duration]
	trailing, quorum       cli.Optional[uint64]
	zone, version          cli.Optional[string]
}

// NewAutopilotSetConfig implements "lictor operator autopilot set-config".
func NewAutopilotSetConfig(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	cn := c.ClientFlags(fs)
	var change autopilotChange
	fs.Var(cli.BoolValue(&change.cleanup), "cleanup-dead-servers", "Remove failed servers automatically after a replacement joins.")
	fs.Var(cli.BoolValue(&change.noMigration), "disable-upgrade-migration", "Disable the automatic replacement of older servers by servers of a newer version.")
	fs.Var(cli.DurationValue(&change.contact), "last-contact-threshold", "Maximum `duration` without leader contact before a server is unhealthy.")
	fs.Var(cli.Uint64Value(&change.trailing), "max-trailing-logs", "Maximum `number` of log entries by which a healthy server may trail the leader.")
	fs.Var(cli.Uint64Value(&change.quorum), "min-quorum", "Minimum `number` of servers to keep when removing failed servers.")
	fs.Var(cli.StringValue(&change.zone), "redundancy-zone-tag", "The node metadata `key` that names a server's redundancy zone.")
	fs.Var(cli.DurationValue(&change.stabilization), "server-stabilization-time", "Minimum `duration` a server must be healthy before it becomes a voter.")
	fs.Var(cli.StringValue(&change.version), "upgrade-version-tag", "The node metadata `key` that holds a server's version for upgrades.")
	return func(ctx context.Context, args []string) error {
		if err := c.IgnoreNonFlags(args); err != nil {
			return err
		}
		cl, err := cn.Client()
		if err != nil {
			return err
		}
		var a autopilot.Config
		if err := cl.Get(ctx, autopilotPath, nil, &a); err != nil {
			return cli.Failf("Error querying Autopilot configuration: %w", err)
		}
		change.apply(&a)
		done, err := casAutopilot(ctx, cl, a)
		switch {
		case err != nil:
			return cli.Failf("Error setting Autopilot configuration: %w", err)
		case !done:
			return cli.Failf("Configuration could not be atomically updated, please try again")
		}
		c.Printf("Configuration updated!\n")
		return nil
	}
}

func (ch *autopilotChange) apply(a *autopilot.Config) {
	a.CleanupDeadServers = ch.cleanup.Or(a.CleanupDeadServers)
	a.DisableUpgradeMigration = ch.noMigration.Or(a.DisableUpgradeMigration)
	a.LastContactThreshold = catalog.Duration(ch.contact.Or(time.Duration(a.LastContactThreshold)))
	a.ServerStabilizationTime = catalog.Duration(ch.stabilization.Or(time.Duration(a.ServerStabilizationTime)))
	a.MaxTrailingLogs = ch.trailing.Or(a.MaxTrailingLogs)
	a.MinQuorum = uint(ch.quorum.Or(uint64(a.MinQuorum)))
	a.RedundancyZoneTag = ch.zone.Or(a.RedundancyZoneTag)
	a.UpgradeVersionTag = ch.version.Or(a.UpgradeVersionTag)
}

// casAutopilot writes the configuration with check-and-set and reports whether it succeeded.
func casAutopilot(ctx context.Context, cl *apiclient.Client, a autopilot.Config) (done bool, err error) {
	body, err := json.Marshal(a)
	if err != nil {
		return false, err
	}
	r := apiclient.Request{Method: http.MethodPut, Path: autopilotPath, Body: strings.NewReader(string(body)),
		Query: url.Values{"cas": {strconv.FormatUint(a.ModifyIndex, 10)}}}
	err = cl.Call(ctx, r, &done)
	return done, err
}

// These types add text output to the response of /v1/operator/autopilot/state.
type (
	autopilotState  httpapi.AutopilotState
	autopilotServer httpapi.AutopilotServer
)

// NewAutopilotState implements "lictor operator autopilot state".
func NewAutopilotState(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	r := c.ReportFlags(fs)
	return func(ctx context.Context, _ []string) error {
		cl, err := r.Open(nil)
		if err != nil {
			return err
		}
		var s autopilotState
		if err := cl.Get(ctx, "/v1/operator/autopilot/state", nil, &s); err != nil {
			return cli.Failf("Error querying Autopilot state: %w", err)
		}
		return r.Print(s, func() { s.print(c) })
	}
}

func (s autopilotState) print(c *cli.Console) {
	c.Columns([][]string{
		{"Healthy:", strconv.FormatBool(s.Healthy)},
		{"Failure Tolerance:", strconv.Itoa(s.FailureTolerance)},
		{"Optimistic Failure Tolerance:", strconv.Itoa(s.OptimisticFailureTolerance)},
		{"Leader:", s.Leader},
	})
	printIDs(c, "Voters", s.Voters)
	printIDs(c, "Read Replicas", s.ReadReplicas)
	s.printZones(c)
	s.printUpgrade(c)
	s.printSettings(c)
	c.Printf("Servers:\n")
	for _, id := range slices.Sorted(maps.Keys(s.Servers)) {
		autopilotServer(s.Servers[id]).print(c)
	}
}

func (s autopilotState) printZones(c *cli.Console) {
	if len(s.RedundancyZones) == 0 {
		return
	}
	c.Printf("Redundancy Zones:\n")
	for _, name := range slices.Sorted(maps.Keys(s.RedundancyZones)) {
		z := s.RedundancyZones[name]
		c.PrintTextf("   %s\n", name)
		cli.WriteColumns(c, [][]string{{"Servers:", strings.Join(z.Servers, ", ")}, {"Voters:", strings.Join(z.Voters, ", ")},
			{"Failure Tolerance:", strconv.Itoa(z.FailureTolerance)}}, "      ")
	}
}

func (s autopilotState) printUpgrade(c *cli.Console) {
	if s.Upgrade == nil {
		return
	}
	c.Printf("Upgrade:\n")
	rows := [][]string{{"Status:", s.Upgrade.Status}}
	for _, row := range []struct{ title, value string }{
		{"Target Version:", s.Upgrade.TargetVersion},
		{"Target Version Voters:", strings.Join(s.Upgrade.TargetVersionVoters, ", ")},
		{"Target Version Non-Voters:", strings.Join(s.Upgrade.TargetVersionNonVoters, ", ")},
		{"Target Version Read Replicas:", strings.Join(s.Upgrade.TargetVersionReadReplicas, ", ")},
		{"Other Version Voters:", strings.Join(s.Upgrade.OtherVersionVoters, ", ")},
		{"Other Version Non-Voters:", strings.Join(s.Upgrade.OtherVersionNonVoters, ", ")},
		{"Other Version Read Replicas:", strings.Join(s.Upgrade.OtherVersionReadReplicas, ", ")},
	} {
		if row.value != "" {
			rows = append(rows, []string{row.title, row.value})
		}
	}
	cli.WriteColumns(c, rows, "   ")
}

func (s autopilotState) printSettings(c *cli.Console) {
	var lines []string
	for _, d := range s.DifferingSettings {
		lines = append(lines, d.Setting+": "+d.String())
	}
	printIDs(c, "Settings That Must Agree But Differ", lines)
	printIDs(c, "Settings Unknown (unreachable)", s.SettingsUnknown)
}

func printIDs(c *cli.Console, title string, ids []string) {
	if len(ids) > 0 {
		c.Printf("%s:\n", title)
	}
	for _, id := range ids {
		c.PrintTextf("   %s\n", id)
	}
}

func (s autopilotServer) print(c *cli.Console) {
	c.PrintTextf("   %s\n", s.ID)
	rows := [][]string{
		{"Name:", s.Name}, {"Address:", s.Address}, {"Version:", s.Version}, {"Status:", s.Status}, {"Node Type:", s.NodeType},
		{"Node Status:", s.NodeStatus}, {"Healthy:", strconv.FormatBool(s.Healthy)}, {"Last Contact:", s.LastContact.String()},
		{"Last Term:", fmt.Sprint(s.LastTerm)}, {"Last Index:", fmt.Sprint(s.LastIndex)},
	}
	if s.RedundancyZone != "" {
		rows = append(rows, []string{"Redundancy Zone:", s.RedundancyZone})
	}
	if s.UpgradeVersion != "" {
		rows = append(rows, []string{"Upgrade Version:", s.UpgradeVersion})
	}
	cli.WriteColumns(c, rows, "      ")
	if len(s.Meta) > 0 {
		c.Printf("      Meta\n")
		for _, k := range slices.Sorted(maps.Keys(s.Meta)) {
			c.Printf("         %q: %q\n", k, s.Meta[k])
		}
	}
}
