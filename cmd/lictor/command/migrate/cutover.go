// Package migrate implements the commands that move a running Consul cluster to Lictor.
package migrate

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"fmt"
	"strings"
	"time"

	"lictor/cmd/lictor/cli"
	"lictor/internal/foundation/retry"
)

// cutover holds the flags and the state of one run of "lictor migrate cutover".
type cutover struct {
	console *cli.Console
	input   *bufio.Reader
	started time.Time

	stopCommand, startCommand string
	inPlace, writesStopped    bool
	skipKeyringCheck          bool
	skipCACheck               bool
	skipBootstrapCheck        bool
	timeout                   time.Duration

	from, to []*serverAPI
	journal  journal
	// keepSnapshot is set once this run has saved the final snapshot or found it restored. -writes-stopped does not vouch for
	// the snapshot of an earlier run, because the operator may have allowed writes in between.
	keepSnapshot bool
}

// NewCutover implements "lictor migrate cutover".
func NewCutover(fs *flag.FlagSet, console *cli.Console) cli.RunFunc {
	c := &cutover{console: console}
	cn := console.ClientFlags(fs)
	var from, to cli.List
	fs.Var(&from, "from", "Comma-separated HTTP `addresses` of all Consul servers. Required.")
	fs.Var(&to, "to", "Comma-separated HTTP `addresses` of all Lictor servers, which run with await_restore. With -in-place, the default is -from.")
	fs.BoolVar(&c.inPlace, "in-place", false, "Start the Lictor servers on the same hosts after the Consul servers have stopped.")
	fs.StringVar(&c.stopCommand, "stop-command", "", "A `program` that stops one Consul server without a graceful leave. "+
		"Its arguments are the node name, IP address and node ID. Default: prompt.")
	fs.StringVar(&c.startCommand, "start-command", "", "For -in-place, a `program` that starts one Lictor server and returns at once. "+
		"It gets the same arguments as -stop-command. Default: prompt.")
	fs.StringVar(&c.journal.dir, "state-dir", "lictor-cutover", "The `directory` for snapshots and progress. Use the same one to resume.")
	fs.BoolVar(&c.writesStopped, "writes-stopped", false, "Confirm that you have blocked all writes. Required for a single Consul server, which cannot be fenced.")
	fs.BoolVar(&c.skipKeyringCheck, "skip-keyring-check", false, "Do not compare the Lictor servers' gossip keys with Consul's keyrings.")
	fs.BoolVar(&c.skipCACheck, "skip-ca-check", false, "Do not sign trial certificates with the mesh CA before stopping Consul.")
	fs.BoolVar(&c.skipBootstrapCheck, "skip-bootstrap-check", false, "For -in-place, confirm that at most one Lictor server gets bootstrap = true, "+
		"although several Consul servers have it.")
	fs.DurationVar(&c.timeout, "timeout", 2*time.Minute, "How long to wait for servers to stop, start or elect a leader.")
	return func(ctx context.Context, args []string) (err error) {
		if err := cli.NoArguments(args); err != nil {
			return err
		}
		if c.inPlace && len(to) == 0 {
			to = from
		}
		switch {
		case len(from) == 0 || len(to) == 0:
			return cli.Failf("Error: -from and either -to or -in-place are required")
		case c.startCommand != "" && !c.inPlace:
			return cli.Failf("Error: -start-command requires -in-place")
		case cn.Datacenter != "" || cn.Stale:
			return cli.Failf("Error: -datacenter and -stale do not apply to a cutover")
		}
		if c.from, err = connectServers(cn, from); err != nil {
			return err
		}
		if c.to, err = connectServers(cn, to); err != nil {
			return err
		}
		c.started, c.input = time.Now(), bufio.NewReader(console.In)
		if err := c.run(ctx); err != nil {
			return cli.Failf("Error: %w\n%s", err, c.journal.advice())
		}
		return nil
	}
}

// run performs the steps that are still missing.
func (c *cutover) run(ctx context.Context) error {
	if err := c.journal.load(c.from); err != nil {
		return err
	}
	if c.journal.Done {
		for _, api := range c.from {
			if status, err := api.status(ctx); err == nil && status.Config.Server && !status.IsLictor() {
				return fmt.Errorf("%s records a completed cutover, but a Consul server runs at %s", c.journal.dir, api.address)
			}
		}
		c.progress("The cutover recorded in %s is already complete", c.journal.dir)
		return nil
	}
	steps := []func(context.Context, *cutover) error{checkHooks, planCutover, warnOfSandbox, checkTargets, checkTargetCA, snapshotEachServer, fenceAndSave}
	if c.inPlace {
		steps = append(steps, stopLastServer, startTargets, restoreTargets)
	} else { // the last Consul server answers stale reads, such as DNS lookups, during the restore
		steps = append(steps, restoreTargets, stopLastServer)
	}
	for _, step := range append(steps, joinWAN, joinClients, retireOldServers, awaitGatewayFederation, retireFromWAN) {
		if err := step(ctx, c); err != nil {
			return err
		}
	}
	c.journal.Done = true
	if err := c.journal.save(); err != nil {
		return err
	}
	c.progress("Cutover complete. Keep the Consul servers stopped. The final snapshot is %s", c.journal.path(finalSnapshot))
	return nil
}

func (c *cutover) progress(format string, args ...any) {
	c.console.Printf("[%5.1fs] %s\n", time.Since(c.started).Seconds(), fmt.Sprintf(format, args...))
}

// permanentError ends cutover.wait at once.
type permanentError struct{ error }

// wait polls until try succeeds, fails permanently or -timeout has passed. Every five seconds it prints the last error.
func (c *cutover) wait(ctx context.Context, description string, try func() error) error {
	for start, printed := time.Now(), time.Now(); ; {
		err := try()
		if err == nil || errors.As(err, new(permanentError)) {
			return err
		}
		if time.Since(start) > c.timeout {
			return fmt.Errorf("timed out waiting for %s: %w", description, err)
		}
		if time.Since(printed) > 5*time.Second {
			printed = time.Now()
			c.progress("Waiting for %s: %v", description, err)
		}
		if retry.Sleep(ctx, 50*time.Millisecond) != nil {
			return fmt.Errorf("interrupted while waiting for %s", description)
		}
	}
}

func connectServers(cn *cli.Connection, addresses cli.List) ([]*serverAPI, error) {
	var servers []*serverAPI
	for address := range strings.SplitSeq(strings.Join(addresses, ","), ",") {
		if address = strings.TrimSpace(address); address == "" {
			return nil, cli.Failf("Error: -from or -to contains an empty address")
		}
		cl, err := cn.WithAddress(address).Client()
		if err != nil {
			return nil, err
		}
		servers = append(servers, &serverAPI{Client: cl, address: address})
	}
	return servers, nil
}
