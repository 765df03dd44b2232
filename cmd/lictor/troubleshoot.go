package main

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

	"lictor/cmd/lictor/client"
)

// diagnosis is one troubleshooting run. It queries the agent and prints findings as it goes.
type diagnosis struct {
	console    *console
	client     *client.Client
	datacenter string // "" for the local datacenter
	found      int
}

// fine prints a successful step.
func (d *diagnosis) fine(format string, args ...any) {
	d.console.printf("ok     "+format+"\n", args...)
}

// finding is a problem and its suggested fix.
type finding struct{ what, do string }

func (d *diagnosis) find(f finding) {
	d.found++
	d.console.printf("FOUND  %s\n", f.what)
	if f.do != "" {
		d.console.printf("       %s\n", strings.ReplaceAll(f.do, "\n", "\n       "))
	}
}

// result returns a silent error if there were findings.
func (d *diagnosis) result() error {
	if d.found > 0 {
		return &failure{code: exitError}
	}
	return nil
}

// described holds the fields of /v1/agent/self that a diagnosis uses.
type described struct {
	Config      struct{ NodeName, Datacenter string }
	DebugConfig struct {
		ServerMode      bool
		BootstrapExpect int
		DNSAddrs        []string
		DNSDomain       string
		DNSOnlyPassing  bool
	}
	Stats struct {
		Consul struct {
			NoLeader string `json:"no_leader"`
			Server   string
		}
	}
}

func (d *diagnosis) self(ctx context.Context) (described, error) {
	var self described
	err := d.client.Get(ctx, "/v1/agent/self", nil, &self)
	var status *client.Status
	switch {
	case errors.As(err, &status) && status.Code == http.StatusInternalServerError:
		return self, failf("Error querying agent: %w\nThe agent is running but cannot resolve the ACL token. "+
			"Pass its recovery token (acl.tokens.agent_recovery) with -token: that token works without servers.", err)
	case err != nil:
		return self, failf("Error querying agent: %w", err)
	}
	if d.datacenter == self.Config.Datacenter {
		d.datacenter = ""
	}
	return self, nil
}

// checks returns the agent's checks by ID, which are more current than the catalog's. It is empty for a remote datacenter.
func (d *diagnosis) checks(ctx context.Context) (map[string]seenCheck, error) {
	own := map[string]seenCheck{}
	if d.datacenter != "" {
		return own, nil
	}
	if err := d.client.Get(ctx, "/v1/agent/checks", nil, &own); err != nil {
		return nil, failf("Error querying the agent's checks: %w", err)
	}
	return own, nil
}

// silent reports a failed catalog query.
func (d *diagnosis) silent(err error) {
	look := "lictor troubleshoot leader"
	if d.datacenter != "" {
		look += " -datacenter=" + d.datacenter
	}
	d.find(finding{fmt.Sprintf("the catalog query failed: %s", err), "Check for a leader: " + look})
}

// diagnose builds a troubleshoot command. The name describes its single argument, or is empty if it takes none.
func diagnose(name string, look func(d *diagnosis, ctx context.Context, subject string) error) func(*flag.FlagSet, *console) runFunc {
	return func(fs *flag.FlagSet, c *console) runFunc {
		cn := c.clientFlags(fs)
		return func(ctx context.Context, args []string) error {
			subject := ""
			switch {
			case name == "" && len(args) > 0:
				return noArguments(args)
			case name != "" && (len(args) != 1 || args[0] == ""):
				return failf("Expected exactly one argument: the %s", name)
			case name != "":
				subject = args[0]
			}
			cl, err := cn.client()
			if err != nil {
				return err
			}
			d := &diagnosis{console: c, client: cl, datacenter: cn.datacenter}
			if err := look(d, ctx, subject); err != nil {
				return err
			}
			return d.result()
		}
	}
}

// standardPorts lists the agent's default ports.
const standardPorts = "8600,8500,8501,8502,8503,8300,8301,8302"

// knockTime is the connect timeout of a port probe.
const knockTime = 5 * time.Second

func newTroubleshootPorts(fs *flag.FlagSet, c *console) runFunc {
	host := fs.String("host", "", "The `host` to probe. Default: the host in CONSUL_HTTP_ADDR, or localhost.")
	ports := fs.String("ports", standardPorts, "Comma-separated TCP `ports` to probe.")
	return func(ctx context.Context, args []string) error {
		c.ignoreArguments(args)
		var wanted []string
		for port := range strings.SplitSeq(*ports, ",") {
			port = strings.TrimSpace(port)
			if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
				return failf("Invalid -ports value %q: expected a number from 1 to 65535", port)
			}
			wanted = append(wanted, port)
		}
		return c.knock(ctx, cmp.Or(*host, hostOf(c.getenv("CONSUL_HTTP_ADDR")), "localhost"), wanted)
	}
}

// hostOf returns the host of an API address, or "" if it has none.
func hostOf(address string) string {
	if _, rest, ok := strings.Cut(address, "://"); ok {
		address = rest
	}
	address, _, _ = strings.Cut(address, "/")
	if host, _, err := net.SplitHostPort(address); err == nil {
		return host
	}
	return address
}

// maxKnocks limits concurrent port probes.
const maxKnocks = 16

// knock probes TCP ports and prints the results in order. It fails if none is open.
func (c *console) knock(ctx context.Context, host string, ports []string) error {
	open := make([]bool, len(ports))
	slots := make(chan struct{}, maxKnocks)
	var all sync.WaitGroup
	for i, port := range ports {
		slots <- struct{}{}
		all.Go(func() {
			defer func() { <-slots }()
			conn, err := (&net.Dialer{Timeout: knockTime}).DialContext(ctx, "tcp", net.JoinHostPort(host, port))
			if open[i] = err == nil; err == nil {
				conn.Close()
			}
		})
	}
	all.Wait()
	for i, port := range ports {
		if open[i] {
			c.printf("TCP: Port %s on %s is open\n", port, host)
		} else {
			c.printf("TCP: Port %s on %s is closed, unreachable, or the connection timed out.\n", port, host)
		}
	}
	if !slices.Contains(open, true) {
		return failf("No probed port on %s is open: check that an agent is running and listening on that address (client_addr, bind_addr)", host)
	}
	return nil
}

// firstLine returns the first non-blank line of a check's output, truncated and quoted.
func firstLine(output string) string {
	for line := range strings.SplitSeq(output, "\n") {
		if line = strings.TrimSpace(line); line != "" {
			if len(line) > 200 {
				line = strings.ToValidUTF8(line[:200], "") + "..."
			}
			return fmt.Sprintf("%q", line)
		}
	}
	return "no output"
}
