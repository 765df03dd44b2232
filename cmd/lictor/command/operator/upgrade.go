package operator

import (
	"cmp"
	"context"
	"flag"
	"net/http"
	"strconv"
	"strings"

	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
	"lictor/raftstore"
)

// NewUpgradeStatus implements "lictor operator upgrade status".
func NewUpgradeStatus(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	r := c.ReportFlags(fs)
	return func(ctx context.Context, args []string) error {
		cl, err := r.Open(args)
		if err != nil {
			return err
		}
		var status raftstore.UpgradeStatus
		if err := cl.Get(ctx, "/v1/operator/upgrade", nil, &status); err != nil {
			return cli.Failf("Error querying the upgrade status: %w", err)
		}
		return r.Print(status, func() { printUpgrade(c, &status) })
	}
}

// NewUpgradeFinalize implements "lictor operator upgrade finalize".
func NewUpgradeFinalize(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	r := c.ReportFlags(fs)
	return func(ctx context.Context, args []string) error {
		cl, err := r.Open(args)
		if err != nil {
			return err
		}
		var status raftstore.UpgradeStatus
		if err := cl.Call(ctx, apiclient.Request{Method: http.MethodPost, Path: "/v1/operator/upgrade/finalize"}, &status); err != nil {
			return cli.Failf("Error finalizing the upgrade: %w", err)
		}
		return r.Print(status, func() {
			c.Printf("The upgrade to %s is finalized. Releases before %s can no longer run as servers of this datacenter.\n", status.Release, status.OldestRelease)
		})
	}
}

func printUpgrade(c *cli.Console, status *raftstore.UpgradeStatus) {
	servers := [][]string{{"Node", "Address", "Status", "Leader", "Release"}}
	for _, s := range status.Servers {
		if !s.Peer {
			s.Status += ", not a Raft peer"
		}
		servers = append(servers, []string{cmp.Or(s.Name, s.ID), s.Address, s.Status, strconv.FormatBool(s.Leader), s.Release})
	}
	c.Columns(servers)
	title := func(feature string) string { return cmp.Or(status.Titles[feature], feature) }
	var used, pending []string
	for _, f := range status.Features {
		used = append(used, title(f.Name)+" (needs "+f.Release+")")
	}
	for _, name := range status.Pending {
		pending = append(pending, title(name))
	}
	c.Printf("\nFinalized for %s: %t\n", status.Release, status.Finalized)
	c.Printf("Features in use: %s\n", cmp.Or(strings.Join(used, ", "), "none"))
	c.Printf("Waiting for finalization: %s\n", cmp.Or(strings.Join(pending, ", "), "none"))
	c.Printf("Oldest release for a rollback: %s\n", status.OldestRelease)
}
