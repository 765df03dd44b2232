package cluster

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"lictor/cmd/lictor/cli"
	"lictor/httpapi"
	"lictor/internal/apiclient"
	"lictor/internal/enrollment"
)

const (
	minVoters      = 3
	caExpiryNotice = 365 * 24 * time.Hour
)

type statusReport struct {
	enrollment.Status
	Warnings []string
}

// NewStatus implements "lictor cluster status".
func NewStatus(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	report := c.ReportFlags(fs)
	return func(ctx context.Context, args []string) error {
		api, err := report.Open(args)
		if err != nil {
			return err
		}
		status, err := readStatus(ctx, api)
		if err != nil {
			return err
		}
		r := statusReport{status, statusWarnings(status, time.Now())}
		r.Warnings = append(append(r.Warnings, federationWarnings(status)...), settingWarnings(ctx, api)...)
		return report.Print(r, func() { r.print(c) })
	}
}

// readStatus returns the status with the servers first.
func readStatus(ctx context.Context, api *apiclient.Client) (status enrollment.Status, err error) {
	if err := api.Get(ctx, clusterPath, nil, &status); err != nil {
		return status, cli.Failf("Error reading the cluster's status: %w", err)
	}
	slices.SortFunc(status.Hosts, func(a, b enrollment.HostStatus) int {
		return cmp.Or(cmp.Compare(b.Role, a.Role), cmp.Compare(a.Node, b.Node))
	})
	return status, nil
}

func (r statusReport) print(c *cli.Console) {
	rows := [][]string{{"Node", "Address", "Role", "Status", "Certificate expires"}}
	for _, h := range r.Hosts {
		rows = append(rows, []string{h.Node, cmp.Or(h.Address, "-"), h.Role, h.Status, formatTime(h.NotAfter, "-")})
	}
	c.Columns(rows)
	if len(r.Datacenters) > 0 {
		rows = [][]string{{"Datacenter", "Role", "Live servers"}}
		for _, d := range r.Datacenters {
			rows = append(rows, []string{d.Name, d.Role, strconv.Itoa(d.LiveServers)})
		}
		c.Printf("\n")
		c.Columns(rows)
	}
	if len(r.Blocked) > 0 {
		c.Printf("Blocked names: %s\n", cli.QuoteNames(r.Blocked))
	}
	for _, warning := range r.Warnings {
		c.Printf("Warning: %s\n", cli.Printable(warning))
	}
}

func statusWarnings(s enrollment.Status, now time.Time) []string {
	var overdue, behind, unverified []string
	lifetime, _ := time.ParseDuration(s.CertificateLifetime)
	for _, h := range s.Hosts {
		if h.Status != "alive" || h.NotAfter == 0 {
			continue
		}
		if h.NotAfter.Time().Sub(now) < lifetime/3 { // agents renew with at least half left
			overdue = append(overdue, h.Node)
		}
		if h.UnverifiedAddress != "" {
			unverified = append(unverified, h.Node)
		}
		if !h.Current && s.Rotation != "" {
			behind = append(behind, h.Node)
		}
	}
	warnings := []string{}
	warn := func(applies bool, format string, arg any) {
		if applies {
			warnings = append(warnings, fmt.Sprintf(format, arg))
		}
	}
	next := map[string]string{enrollment.StepTrust: enrollment.StepSwitch, enrollment.StepSwitch: enrollment.StepFinish}[s.Rotation]
	warn(s.Voters < minVoters, "the cluster needs three voters to survive the loss of a server, and has %d", s.Voters)
	warn(len(overdue) > 0, "certificate renewal is overdue on %s: check their logs", cli.QuoteNames(overdue))
	warn(len(s.Unenrolled) > 0, "the members %s are not enrolled: run lictor cluster join -adopt on their hosts", cli.QuoteNames(s.Unenrolled))
	warn(len(s.IncompleteRemovals) > 0, "the removed hosts %s are still members: repeat lictor cluster remove for each, without -free, or join it again",
		cli.QuoteNames(s.IncompleteRemovals))
	warn(len(unverified) > 0, "the certificates of %s lack their advertised address, so Prometheus cannot verify them: "+
		"run lictor cluster join there with a token from lictor cluster token create -ip-address", cli.QuoteNames(unverified))
	warn(next != "", "a CA rotation is in progress: the next step is lictor cluster rotate-ca %s", next)
	warn(len(behind) > 0, "the rotation's last step has not reached %s", cli.QuoteNames(behind))
	warn(s.CANotAfter.Time().Sub(now) < caExpiryNotice, "the CA expires at %s: replace it with lictor cluster rotate-ca", formatTime(s.CANotAfter, "-"))
	return warnings
}

func federationWarnings(s enrollment.Status) (warnings []string) {
	if s.NeedsRestart {
		warnings = append(warnings, fmt.Sprintf("the primary datacenter is now %s: %s", s.Primary, restartAdvice))
	}
	if s.SyncError != "" {
		warnings = append(warnings, "this datacenter fails to follow the primary: "+strings.ReplaceAll(s.SyncError, "\n", "; "))
	}
	for _, d := range s.Datacenters {
		if d.Lagging {
			warnings = append(warnings, fmt.Sprintf("datacenter %s is silent, lags behind a rotation or was also promoted: run lictor cluster status there", d.Name))
		}
	}
	return warnings
}

func settingWarnings(ctx context.Context, api *apiclient.Client) (warnings []string) {
	var state httpapi.AutopilotState
	if err := api.Get(ctx, "/v1/operator/autopilot/state", nil, &state); err != nil {
		return []string{fmt.Sprintf("failed to compare the servers' settings: %v", err)}
	}
	for _, d := range state.DifferingSettings {
		warnings = append(warnings, fmt.Sprintf("the servers differ in %s: %s", d.Setting, d.String()))
	}
	return warnings
}
