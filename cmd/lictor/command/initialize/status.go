package initialize

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"lictor/cmd/lictor/certfile"
	"lictor/cmd/lictor/cli"
	"lictor/httpapi"
	"lictor/internal/apiclient"
)

// NewStatus implements "lictor init status".
func NewStatus(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	output := c.FormatFlag(fs)
	var d dirFlags
	d.declareWithPrimary(fs)
	wait := fs.Duration("wait", 30*time.Second, "The `duration` to wait for agents to load their certificates and tokens.")
	return func(ctx context.Context, args []string) error {
		if err := output.CheckFormat(); err != nil {
			return err
		}
		cl, err := d.load(args)
		if err != nil {
			return err
		}
		rows, err := cl.awaitCertificates(ctx, *wait)
		if rows != nil {
			err = errors.Join(err, printCertificates(output, rows))
		}
		cl.warnExpiring(c)
		if rows == nil {
			return err
		}
		report := &driftReport{console: c, wait: *wait}
		if outdated := report.run(ctx, cl); outdated != nil { // replaces the advice to copy the files
			return cli.Failf("Error: %w. Use the current copy", outdated)
		}
		if len(report.faults) > 0 {
			slices.Sort(report.faults)
			return cli.Failf("%w", errors.Join(err, errors.New(strings.Join(report.faults, "\n"))))
		}
		return err
	}
}

// printCertificates prints the table of awaitCertificates. In JSON, its headings are the field names.
func printCertificates(output *cli.Report, rows [][]string) error {
	agents := make([]map[string]string, len(rows)-1)
	for i, row := range rows[1:] {
		agents[i] = map[string]string{}
		for column, heading := range rows[0] {
			agents[i][heading] = row[column]
		}
	}
	return output.Print(agents, func() { output.Console.Columns(rows) })
}

// warnExpiring warns when the agents report certificate_expiring. It skips unreadable files, which awaitCertificates reports.
func (cl *cluster) warnExpiring(c *cli.Console) {
	files := []string{cl.path("cli", "cli.pem")}
	for _, a := range cl.agents {
		files = append(files, cl.path(a.dir, "cert.pem"))
	}
	for _, file := range files {
		if cert, err := readCertificate(file); err == nil && time.Until(cert.NotAfter) < cert.NotAfter.Sub(cert.NotBefore)/5 {
			c.Warnf("Warning: %s is valid only until %s. Run lictor init renew, and copy the files to the hosts\n", file, cert.NotAfter.Format(time.DateOnly))
			break // that renews all of them
		}
	}
	if ca, err := readCertificate(cl.path("cli", "ca.pem")); err == nil && time.Until(ca.NotAfter) < 30*certfile.Day { // the first is the current CA
		c.Warnf("Warning: the CA is valid only until %s. Replace it with lictor init rotate-ca\n", ca.NotAfter.Format(time.DateOnly))
	}
}

// A driftReport compares a directory with its running cluster. A difference that breaks the cluster is a fault. One that may
// be deliberate, or already repaired in a host's files, is a warning.
type driftReport struct {
	*liveCluster
	console *cli.Console
	wait    time.Duration

	mu     sync.Mutex // guards faults and the console
	faults []string
}

func (r *driftReport) fault(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.faults = append(r.faults, cli.Printable(fmt.Sprintf(format, args...)))
}

func (r *driftReport) warn(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.console.Warnf("Warning: %s\n", cli.Printable(fmt.Sprintf(format, args...)))
}

// run returns an error only for an outdated directory.
func (r *driftReport) run(ctx context.Context, cl *cluster) (err error) {
	for _, a := range cl.agents {
		cl.warnOverridden(r.console, a)
	}
	if r.liveCluster, err = cl.inspect(ctx, r.console); err == nil {
		r.compareTokens()
		r.compareMembers(ctx)
		var checks sync.WaitGroup
		for _, a := range cl.agents {
			checks.Go(func() { r.compareAgent(ctx, a) })
		}
		checks.Wait()
		err = r.checkGossipKey(ctx)
	}
	if err != nil && !errors.Is(err, errOutdated) {
		r.warn("the comparison with the running cluster is incomplete: %s", err)
		return nil
	}
	return err
}

func (r *driftReport) compareTokens() {
	for _, name := range slices.Sorted(maps.Keys(r.records)) {
		record := r.records[name]
		switch listed := record.listedIn(r.tokens); {
		case record.Removed && listed:
			r.warn("the removed token %s still exists. Run lictor init tokens", name)
		case !record.Removed && !listed:
			r.fault("The token %s does not exist in the cluster. Run lictor init tokens", name)
		}
	}
}

func (r *driftReport) compareMembers(ctx context.Context) {
	var all []apiclient.Member
	server, err := r.firstResponding(ctx, r.console)
	if err == nil {
		err = r.get(ctx, r.endpoint(server), apiclient.MembersPath, &all)
	}
	if err != nil {
		r.warn("failed to list the members: %s", err)
		return
	}
	for _, m := range all {
		if _, err := r.find(m.Name); err != nil && m.State() == "alive" {
			r.warn("the member %s has no directory in %s", m.Name, r.dir)
		}
	}
	for _, a := range r.agents {
		if !slices.ContainsFunc(all, func(m apiclient.Member) bool { return m.Name == a.Name && m.State() == "alive" }) {
			r.warn("%s is not a live member of the cluster", a.Name)
		}
	}
}

func (r *driftReport) compareAgent(ctx context.Context, a agent) {
	var self apiclient.Self
	if err := r.get(ctx, r.endpoint(a), apiclient.SelfPath, &self); err != nil {
		r.warn("failed to read the settings of %s: %s", a.Name, err)
		return
	}
	removed := slices.DeleteFunc(self.DebugConfig.RetryJoinLAN, func(address string) bool {
		_, notIP := netip.ParseAddr(address)
		_, unknown := r.find(address)
		return notIP != nil || unknown == nil
	})
	if len(removed) > 0 {
		r.warn("%s started with %s in retry_join, which the directory lacks. Its host needs the current files before the next restart",
			a.Name, strings.Join(removed, ", "))
	}
	if failure := self.Stats.Agent.SyncError; failure != "" {
		r.warn("%s cannot sync to the catalog: %s", a.Name, failure)
	}
	if err := poll(ctx, r.wait, func() error { return r.checkDNSToken(ctx, a) }); err != nil {
		r.fault("On %s, %s. Copy its files and reload it", a.Name, err)
	}
}

func (r *driftReport) checkDNSToken(ctx context.Context, a agent) error {
	var findings []httpapi.SecurityFinding
	if err := r.get(ctx, r.endpoint(a), "/v1/agent/security?warnings", &findings); err != nil {
		r.warn("failed to check the DNS token of %s: %s", a.Name, err)
	}
	for _, f := range findings {
		if f.Key == "acl.tokens.dns" {
			return errors.New(f.Text)
		}
	}
	return nil
}
