// Package diagnose implements the troubleshoot, debug, monitor and check-security commands.
package diagnose

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
	"lictor/internal/foundation/shorten"
	"lictor/internal/foundation/sys/socket"
)

// diagnosis is one troubleshooting run. It queries the agent and prints findings as it goes.
type diagnosis struct {
	console    *cli.Console
	client     *apiclient.Client
	datacenter string // "" for the local datacenter
	found      int

	addressReported bool
	onlyUpstream    peerTarget // the upstream that troubleshoot service follows, or zero for all
}

// ok prints a successful step.
func (d *diagnosis) ok(format string, args ...any) {
	d.console.Printf("ok     "+format+"\n", args...)
}

// note prints something that may be a problem. It does not change the exit code.
func (d *diagnosis) note(format string, args ...any) {
	d.console.Printf("note   "+format+"\n", args...)
}

// finding is a problem and its suggested fix.
type finding struct{ problem, fix string }

func (d *diagnosis) report(f finding) {
	d.found++
	d.console.Printf("FOUND  %s\n", f.problem)
	if f.fix != "" {
		d.console.Printf("       %s\n", strings.ReplaceAll(f.fix, "\n", "\n       "))
	}
}

// result returns a silent error if there were findings.
func (d *diagnosis) result() error {
	if d.found > 0 {
		return &cli.ExitError{Code: cli.ExitFailure}
	}
	return nil
}

// agentSelf holds the fields of /v1/agent/self that a diagnosis uses.
type agentSelf struct {
	Config      struct{ NodeName, Datacenter string }
	DebugConfig struct {
		ServerMode      bool
		ACLsEnabled     bool
		BootstrapExpect int
		DNSAddrs        []string
		DNSDomain       string
		DNSOnlyPassing  bool
	}
	Stats struct {
		Agent struct {
			SyncFailures string `json:"sync_failures"`
			SyncError    string `json:"sync_error"`
			AddressError string `json:"address_error"`
		}
		Consul struct {
			NoLeader string `json:"no_leader"`
			Server   string
			Stalled  string
		}
	}
}

func (d *diagnosis) self(ctx context.Context) (agentSelf, error) {
	var self agentSelf
	err := d.client.Get(ctx, "/v1/agent/self", nil, &self)
	var status *apiclient.Status
	switch {
	case errors.As(err, &status) && status.Code == http.StatusInternalServerError:
		return self, cli.Failf("Error querying agent: %w\nThe agent is running but cannot resolve the ACL token. "+
			"Pass its recovery token with -token: that token works without servers.\n"+
			"On an enrolled host, sudo lictor cluster recovery-token prints it. Elsewhere, it is acl.tokens.agent_recovery.", err)
	case err != nil:
		return self, cli.Failf("Error querying agent: %w", err)
	}
	if d.datacenter == self.Config.Datacenter {
		d.datacenter = ""
	}
	if problem := self.Stats.Agent.AddressError; problem != "" && !d.addressReported {
		d.addressReported = true
		d.report(finding{problem, "Other agents cannot reach this agent. If bind_addr or advertise_addr is set to that address, change it before the restart."})
	}
	return self, nil
}

// checks returns the agent's checks by ID, which are more current than the catalog's. It is empty for a remote datacenter.
func (d *diagnosis) checks(ctx context.Context) (map[string]healthCheck, error) {
	agentChecks := map[string]healthCheck{}
	if d.datacenter != "" {
		return agentChecks, nil
	}
	if err := d.client.Get(ctx, "/v1/agent/checks", nil, &agentChecks); err != nil {
		return nil, cli.Failf("Error querying the agent's checks: %w", err)
	}
	return agentChecks, nil
}

// catalogFailed reports a failed catalog query.
func (d *diagnosis) catalogFailed(err error) {
	command := "lictor troubleshoot leader"
	if d.datacenter != "" {
		command += " -datacenter=" + d.datacenter
	}
	d.report(finding{fmt.Sprintf("the catalog query failed: %s", err), "Check for a leader: " + command})
}

// diagnose builds a troubleshoot command. The name describes its single argument, or is empty if it takes none.
func diagnose(name string, run func(d *diagnosis, ctx context.Context, subject string) error) func(*flag.FlagSet, *cli.Console) cli.RunFunc {
	return func(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
		cn := c.ClientFlags(fs)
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
			cl, err := cn.Client()
			if err != nil {
				return err
			}
			d := &diagnosis{console: c, client: cl, datacenter: cn.Datacenter}
			if err := run(d, ctx, subject); err != nil {
				return err
			}
			return d.result()
		}
	}
}

// standardPorts lists the agent's default ports.
const standardPorts = "8600,8500,8501,8502,8503,8300,8301,8302"

// probeTimeout is the connect timeout of a port probe.
const probeTimeout = 5 * time.Second

// NewTroubleshootPorts implements "lictor troubleshoot ports".
func NewTroubleshootPorts(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	host := fs.String("host", "", "The `host` to probe. Default: the host in CONSUL_HTTP_ADDR, or localhost.")
	ports := fs.String("ports", standardPorts, "Comma-separated TCP `ports` to probe.")
	return func(ctx context.Context, args []string) error {
		c.IgnoreArguments(args)
		var wanted []string
		for port := range strings.SplitSeq(*ports, ",") {
			port = strings.TrimSpace(port)
			if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
				return cli.Failf("Invalid -ports value %q: expected a number from 1 to 65535", port)
			}
			wanted = append(wanted, port)
		}
		return probePorts(ctx, c, cmp.Or(*host, hostOf(c.Getenv("CONSUL_HTTP_ADDR")), "localhost"), wanted)
	}
}

// hostOf returns the host of an API address, or "" if it has none.
func hostOf(address string) string {
	if _, rest, ok := strings.Cut(address, "://"); ok {
		address = rest
	}
	address, _, _ = strings.Cut(address, "/")
	if host, _, err := net.SplitHostPort(apiclient.BracketIPv6(address)); err == nil {
		return host
	}
	return address
}

// maxProbes limits concurrent port probes.
const maxProbes = 16

// probePorts probes TCP ports and prints the results in order. It fails if none is open.
func probePorts(ctx context.Context, c *cli.Console, host string, ports []string) error {
	open := make([]bool, len(ports))
	slots := make(chan struct{}, maxProbes)
	var all sync.WaitGroup
	var dialer socket.Dialer
	for i, port := range ports {
		slots <- struct{}{}
		all.Go(func() {
			defer func() { <-slots }()
			address := net.JoinHostPort(host, port)
			if dialer.Resolve(ctx, "tcp", address) != nil {
				return
			}
			ctx, cancel := context.WithTimeout(ctx, probeTimeout)
			defer cancel()
			conn, err := dialer.DialContext(ctx, "tcp", address)
			if open[i] = err == nil; err == nil {
				conn.Close()
			}
		})
	}
	all.Wait()
	for i, port := range ports {
		if open[i] {
			c.Printf("TCP: Port %s on %s is open\n", port, host)
		} else {
			c.Printf("TCP: Port %s on %s is closed, unreachable, or the connection timed out.\n", port, host)
		}
	}
	if !slices.Contains(open, true) {
		return cli.Failf("No probed port on %s is open: check that an agent is running and listening on that address (client_addr, bind_addr)", host)
	}
	return nil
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
