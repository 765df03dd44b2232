package main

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
	"lictor/cmd/lictor/client"
	"lictor/httpapi"
)

const autopilotPath = "/v1/operator/autopilot/configuration"

// An autopilotConfig is /v1/operator/autopilot/configuration.
type autopilotConfig struct {
	CleanupDeadServers      bool
	LastContactThreshold    catalog.Duration
	MaxTrailingLogs         uint64
	MinQuorum               uint64
	ServerStabilizationTime catalog.Duration
	RedundancyZoneTag       string
	DisableUpgradeMigration bool
	UpgradeVersionTag       string
	CreateIndex             uint64
	ModifyIndex             uint64
}

func newAutopilotGetConfig(fs *flag.FlagSet, c *console) runFunc {
	cn := c.clientFlags(fs)
	return func(ctx context.Context, _ []string) error {
		cl, err := cn.client()
		if err != nil {
			return err
		}
		var a autopilotConfig
		if err := cl.Get(ctx, autopilotPath, nil, &a); err != nil {
			return failf("Error querying Autopilot configuration: %w", err)
		}
		c.printf("CleanupDeadServers = %t\n", a.CleanupDeadServers)
		c.printf("LastContactThreshold = %s\n", a.LastContactThreshold)
		c.printf("MaxTrailingLogs = %d\n", a.MaxTrailingLogs)
		c.printf("MinQuorum = %d\n", a.MinQuorum)
		c.printf("ServerStabilizationTime = %s\n", a.ServerStabilizationTime)
		c.printf("RedundancyZoneTag = %q\n", a.RedundancyZoneTag)
		c.printf("DisableUpgradeMigration = %t\n", a.DisableUpgradeMigration)
		c.printf("UpgradeVersionTag = %q\n", a.UpgradeVersionTag)
		return nil
	}
}

// autopilotChange holds the settings given on the command line.
type autopilotChange struct {
	cleanup, noMigration   optional[bool]
	contact, stabilization optional[time.Duration]
	trailing, quorum       optional[uint64]
	zone, version          optional[string]
}

func newAutopilotSetConfig(fs *flag.FlagSet, c *console) runFunc {
	cn := c.clientFlags(fs)
	var change autopilotChange
	fs.Var(choice(&change.cleanup), "cleanup-dead-servers", "Remove failed servers automatically after a replacement joins.")
	fs.Var(choice(&change.noMigration), "disable-upgrade-migration", "Disable the automatic replacement of older servers by servers of a newer version.")
	fs.Var(span(&change.contact), "last-contact-threshold", "Maximum `duration` without leader contact before a server is unhealthy.")
	fs.Var(count(&change.trailing), "max-trailing-logs", "Maximum `number` of log entries by which a healthy server may trail the leader.")
	fs.Var(count(&change.quorum), "min-quorum", "Minimum `number` of servers to keep when removing failed servers.")
	fs.Var(text(&change.zone), "redundancy-zone-tag", "The node metadata `key` that names a server's redundancy zone.")
	fs.Var(span(&change.stabilization), "server-stabilization-time", "Minimum `duration` a server must be healthy before it becomes a voter.")
	fs.Var(text(&change.version), "upgrade-version-tag", "The node metadata `key` that holds a server's version for upgrades.")
	return func(ctx context.Context, args []string) error {
		c.ignoreArguments(args)
		cl, err := cn.client()
		if err != nil {
			return err
		}
		var a autopilotConfig
		if err := cl.Get(ctx, autopilotPath, nil, &a); err != nil {
			return failf("Error querying Autopilot configuration: %w", err)
		}
		change.apply(&a)
		done, err := swapAutopilot(ctx, cl, a)
		switch {
		case err != nil:
			return failf("Error setting Autopilot configuration: %w", err)
		case !done:
			return failf("Configuration could not be atomically updated, please try again")
		}
		c.printf("Configuration updated!\n")
		return nil
	}
}

func (ch *autopilotChange) apply(a *autopilotConfig) {
	a.CleanupDeadServers = ch.cleanup.or(a.CleanupDeadServers)
	a.DisableUpgradeMigration = ch.noMigration.or(a.DisableUpgradeMigration)
	a.LastContactThreshold = catalog.Duration(ch.contact.or(time.Duration(a.LastContactThreshold)))
	a.ServerStabilizationTime = catalog.Duration(ch.stabilization.or(time.Duration(a.ServerStabilizationTime)))
	a.MaxTrailingLogs = ch.trailing.or(a.MaxTrailingLogs)
	a.MinQuorum = ch.quorum.or(a.MinQuorum)
	a.RedundancyZoneTag = ch.zone.or(a.RedundancyZoneTag)
	a.UpgradeVersionTag = ch.version.or(a.UpgradeVersionTag)
}

// swapAutopilot writes the configuration with check-and-set and reports whether it succeeded.
func swapAutopilot(ctx context.Context, cl *client.Client, a autopilotConfig) (done bool, err error) {
	body, err := json.Marshal(a)
	if err != nil {
		return false, err
	}
	r := client.Request{Method: http.MethodPut, Path: autopilotPath, Body: strings.NewReader(string(body)),
		Query: url.Values{"cas": {strconv.FormatUint(a.ModifyIndex, 10)}}}
	err = cl.Call(ctx, r, &done)
	return done, err
}

// These types add text output to the response of /v1/operator/autopilot/state.
type (
	autopilotState  httpapi.AutopilotState
	autopilotServer httpapi.AutopilotServer
)

func newAutopilotState(fs *flag.FlagSet, c *console) runFunc {
	r := c.reportFlags(fs)
	return func(ctx context.Context, _ []string) error {
		cl, err := r.open(nil)
		if err != nil {
			return err
		}
		var s autopilotState
		if err := cl.Get(ctx, "/v1/operator/autopilot/state", nil, &s); err != nil {
			return failf("Error querying Autopilot state: %w", err)
		}
		return r.print(s, func() { s.print(c) })
	}
}

func (s autopilotState) print(c *console) {
	c.columns([][]string{
		{"Healthy:", strconv.FormatBool(s.Healthy)},
		{"Failure Tolerance:", strconv.Itoa(s.FailureTolerance)},
		{"Optimistic Failure Tolerance:", strconv.Itoa(s.OptimisticFailureTolerance)},
		{"Leader:", s.Leader},
	})
	c.printIDs("Voters", s.Voters)
	c.printIDs("Read Replicas", s.ReadReplicas)
	s.printZones(c)
	s.printUpgrade(c)
	c.printf("Servers:\n")
	for _, id := range slices.Sorted(maps.Keys(s.Servers)) {
		autopilotServer(s.Servers[id]).print(c)
	}
}

func (s autopilotState) printZones(c *console) {
	if len(s.RedundancyZones) == 0 {
		return
	}
	c.printf("Redundancy Zones:\n")
	for _, name := range slices.Sorted(maps.Keys(s.RedundancyZones)) {
		z := s.RedundancyZones[name]
		c.printf("   %s\n", name)
		writeColumns(c.out, [][]string{{"Servers:", strings.Join(z.Servers, ", ")}, {"Voters:", strings.Join(z.Voters, ", ")},
			{"Failure Tolerance:", strconv.Itoa(z.FailureTolerance)}}, "      ")
	}
}

func (s autopilotState) printUpgrade(c *console) {
	if s.Upgrade == nil {
		return
	}
	c.printf("Upgrade:\n")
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
	writeColumns(c.out, rows, "   ")
}

func (c *console) printIDs(title string, ids []string) {
	if len(ids) > 0 {
		c.printf("%s:\n   %s\n", title, strings.Join(ids, "\n   "))
	}
}

func (s autopilotServer) print(c *console) {
	c.printf("   %s\n", s.ID)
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
	writeColumns(c.out, rows, "      ")
	if len(s.Meta) > 0 {
		c.printf("      Meta\n")
		for _, k := range slices.Sorted(maps.Keys(s.Meta)) {
			c.printf("         %q: %q\n", k, s.Meta[k])
		}
	}
}
