// Package troubleshoot implements the troubleshoot commands and check-security.
package troubleshoot

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/shorten"
)

// diagnosis is one troubleshooting run. It queries the agent and prints findings as it goes. All other steps follow at the end, so that
// the first line names a cause.
type diagnosis struct {
	console    *cli.Console
	client     *apiclient.Client
	datacenter string // "" for the local datacenter
	found      int
	asJSON     bool
	steps      []step   // those that flush prints
	hints      []string // for a person at a terminal, printed last

	problems        []problem.Problem // of the agent; nil until they were read
	cited           []problem.Problem // those that a finding includes
	explained       []problem.Code    // kinds that findings explain, and that get no note
	findings        []string
	addressReported bool
	agent           apiclient.Self // zero until it was read
	onlyUpstream    peerTarget     // the upstream that troubleshoot service follows, or zero for all
}

// A step is one result of a diagnosis, as in the JSON output.
type step struct {
	Status string // ok, note, found or log
	Text   string
	Fix    string `json:",omitempty"`
}

func (d *diagnosis) add(s step) {
	if s.Status == "found" && !d.asJSON {
		d.print(s)
		return
	}
	d.steps = append(d.steps, s)
}

func (d *diagnosis) print(s step) {
	label := s.Status
	if label == "found" {
		label = "FOUND"
	}
	d.console.PrintTextf("%-7s%s\n", label, strings.ReplaceAll(s.Text, "\n", " ")) // errors can have several lines
	for line := range strings.Lines(s.Fix) {
		d.console.PrintTextf("       %s\n", strings.TrimSuffix(line, "\n"))
	}
}

// flush ends the output, also after an error.
func (d *diagnosis) flush() error {
	order := []string{"found", "note", "ok", "log"}
	steps, hints := d.steps, d.hints
	d.steps, d.hints = nil, nil
	slices.SortStableFunc(steps, func(a, b step) int { return slices.Index(order, a.Status) - slices.Index(order, b.Status) })
	var err error
	if d.asJSON {
		err = d.console.JSON(cli.NonNil(steps))
	} else {
		for _, s := range steps {
			d.print(s)
		}
	}
	for _, hint := range hints {
		d.console.Hint(hint)
	}
	return err
}

// ok prints a successful step.
func (d *diagnosis) ok(format string, args ...any) {
	d.add(step{Status: "ok", Text: fmt.Sprintf(format, args...)})
}

// note prints something that may be a problem. It does not change the exit code.
func (d *diagnosis) note(format string, args ...any) {
	d.add(step{Status: "note", Text: fmt.Sprintf(format, args...)})
}

// finding is a problem and its suggested fix.
type finding struct{ problem, fix string }

// advise prints a note with a suggested fix.
func (d *diagnosis) advise(f finding) { d.add(step{Status: "note", Text: f.problem, Fix: f.fix}) }

func (d *diagnosis) report(f finding) {
	d.found++
	d.findings = append(d.findings, f.problem)
	d.add(step{Status: "found", Text: f.problem, Fix: f.fix})
}

// result returns a silent error if there were findings.
func (d *diagnosis) result() error {
	if d.found > 0 {
		return &cli.ExitError{Code: cli.ExitFailure}
	}
	return nil
}

// logAdvice is for an agent that accepts no token, because it has not joined.
const logAdvice = "Without a recovery token, read the agent's log, for example with journalctl -u lictor: the cause is in or below a line with problem=."

func (d *diagnosis) self(ctx context.Context) (apiclient.Self, error) {
	self, err := d.client.Self(ctx)
	var status *apiclient.Status
	switch {
	case errors.As(err, &status) && status.Code == http.StatusInternalServerError:
		return self, cli.Failf("Error querying agent: %w\nThe agent is running but cannot resolve the ACL token. "+
			"Pass its recovery token with -token: that token works without servers.\n"+
			"On an enrolled host, sudo lictor cluster recovery-token prints it. Elsewhere, it is acl.tokens.agent_recovery.\n"+logAdvice, err)
	case status != nil && status.Code == http.StatusForbidden:
		return self, &cli.ExitError{Code: cli.ExitFailure, Err: cli.Failf("Error querying agent: %w", err),
			Hint: `After "ACL not found", pass another token. After "Permission denied", the token needs agent:read.` +
				"\nAn agent that reaches no server may accept only its recovery token.\n" + logAdvice}
	case err != nil:
		return self, cli.Failf("Error querying agent: %w", err)
	}
	d.agent = self
	if d.datacenter == self.Config.Datacenter {
		d.datacenter = ""
	}
	d.readProblems(ctx)
	if text := self.Stats.Agent.AddressError; text != "" && !d.addressReported {
		d.addressReported = true
		d.report(finding{text, "Other agents cannot reach this agent. If bind_addr or advertise_addr is set to that address, change it before the restart."})
	}
	return self, nil
}

// missingGRPC explains that no Envoy can connect to the queried agent, if that is on this node of the local datacenter. Otherwise it returns "".
func (d *diagnosis) missingGRPC(node string) string {
	if c := d.agent.DebugConfig; d.datacenter != "" || node != d.agent.Config.NodeName || c.GRPCPort >= 0 || c.GRPCTLSPort > 0 {
		return ""
	}
	return "The agent on node " + node + " has no gRPC port, so Envoy gets no configuration: set ports.grpc or ports.grpc_tls, and restart the agent and Envoy"
}

// checks returns the agent's checks by ID, which are more current than the catalog's. It is empty for a remote datacenter.
func (d *diagnosis) checks(ctx context.Context) (map[string]apiclient.Check, error) {
	if d.datacenter != "" {
		return nil, nil
	}
	agentChecks, err := d.client.AgentChecks(ctx)
	if err != nil {
		return nil, cli.Failf("Error querying the agent's checks: %w", err)
	}
	return agentChecks, nil
}

// catalogFailed reports a failed catalog query.
func (d *diagnosis) catalogFailed(ctx context.Context, err error) {
	d.readProblems(ctx)
	command := "lictor troubleshoot leader"
	if d.datacenter != "" {
		command += " -datacenter=" + cli.ShellWord(d.datacenter)
	}
	f := finding{fmt.Sprintf("the catalog query failed: %s", err), "Check for a leader: " + command}
	if p, ok := d.problem(problem.JoinFailed, problem.RPCFailed); ok && d.datacenter == "" && failedToReachServers(err) {
		f = d.causedBy("the catalog query failed", p)
	}
	d.report(f)
}

// diagnose builds a troubleshoot command. The name describes its single argument, or is empty if it takes none.
func diagnose(name string, run func(d *diagnosis, ctx context.Context, subject string) error) func(*flag.FlagSet, *cli.Console) cli.RunFunc {
	return func(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
		report := c.ReportFlags(fs)
		cn := report.Connection()
		cn.Diagnosis = true
		return func(ctx context.Context, args []string) error {
			subject := ""
			switch {
			case name == "" && len(args) > 0:
				return cli.NoArguments(args)
			case name != "" && (len(args) != 1 || args[0] == ""):
				return cli.Failf("Expected exactly one argument: the %s", name)
			case name != "":
				subject = args[0]
			}
			cl, err := report.Open(nil)
			if err != nil {
				return err
			}
			d := &diagnosis{console: c, client: cl, datacenter: cn.Datacenter, asJSON: report.IsJSON()}
			return d.finish(ctx, run(d, ctx, subject))
		}
	}
}

// finish adds the agent's problems and log lines, prints the remaining steps, and returns the command's result. err is that of the run.
func (d *diagnosis) finish(ctx context.Context, err error) error {
	if d.problems != nil && err == nil {
		d.readProblems(ctx) // the command's own requests may have revealed more
		d.printLog(ctx)
	}
	d.noteProblems()
	return cmp.Or(d.flush(), err, d.result())
}

// firstLine returns the first non-blank line of a check's output, truncated and quoted.
func firstLine(output string) string {
	for line := range strings.SplitSeq(output, "\n") {
		if line = strings.TrimSpace(line); line != "" {
			return fmt.Sprintf("%q", shorten.WithEllipsis(line, 200))
		}
	}
	return "no output"
}
