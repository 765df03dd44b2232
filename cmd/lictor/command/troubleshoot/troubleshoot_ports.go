package troubleshoot

import (
	"cmp"
	"context"
	"flag"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
	"lictor/internal/foundation/sys/socket"
)

// standardPorts lists the agent's default ports.
const standardPorts = "8600,8500,8501,8502,8503,8300,8301,8302"

// probeTimeout is the connect timeout of a port probe.
const probeTimeout = 5 * time.Second

// NewPorts implements "lictor troubleshoot ports".
func NewPorts(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	report := c.FormatFlag(fs)
	host := fs.String("host", "", "The `host` to probe. Default: the host in CONSUL_HTTP_ADDR, or localhost.")
	ports := fs.String("ports", standardPorts, "Comma-separated TCP `ports` to probe.")
	return func(ctx context.Context, args []string) error {
		c.IgnoreArguments(args)
		if err := report.CheckFormat(); err != nil {
			return err
		}
		var wanted []string
		for port := range strings.SplitSeq(*ports, ",") {
			port = strings.TrimSpace(port)
			if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
				return cli.Failf("Invalid -ports value %q: expected a number from 1 to 65535", port)
			}
			wanted = append(wanted, port)
		}
		return probePorts(ctx, report, cmp.Or(*host, hostOf(c.Getenv("CONSUL_HTTP_ADDR")), "localhost"), wanted)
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
func probePorts(ctx context.Context, report *cli.Report, host string, ports []string) error {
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
	if err := printPorts(report, host, ports, open); err != nil {
		return err
	}
	if !isLoopback(host) && hidesAPI(ports, open) {
		report.Console.Hint("An agent seems to run there, but its HTTP API is not reachable. The API, the web UI and DNS listen only on loopback by default.\n" +
			"To serve other hosts, enable ACLs first, and then set client_addr. If that is set, check the firewall.")
	}
	if !slices.Contains(open, true) {
		return cli.Failf("No probed port on %s is open: check that an agent is running and listening on that address (client_addr, bind_addr)", host)
	}
	return nil
}

func printPorts(report *cli.Report, host string, ports []string, open []bool) error {
	type probe struct {
		Host string
		Port int
		Open bool
	}
	probes := make([]probe, len(ports))
	for i, port := range ports {
		number, _ := strconv.Atoi(port) // validated with the flag
		probes[i] = probe{host, number, open[i]}
	}
	return report.Print(probes, func() {
		for i, port := range ports {
			if open[i] {
				report.Console.Printf("TCP: Port %s on %s is open\n", port, host)
			} else {
				report.Console.Printf("TCP: Port %s on %s is closed, unreachable, or the connection timed out.\n", port, host)
			}
		}
	})
}

// hidesAPI reports whether the standard gossip port is open, but the standard ports of the HTTP API are not.
func hidesAPI(ports []string, open []bool) bool {
	isOpen := func(port string) bool {
		i := slices.Index(ports, port)
		return i >= 0 && open[i]
	}
	return isOpen("8301") && slices.Contains(ports, "8500") && !isOpen("8500") && !isOpen("8501")
}
