package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"lictor/agent"
	"lictor/agent/config"
	"lictor/cmd/lictor/cli"
	"lictor/cmd/lictor/container"
	"lictor/cmd/lictor/reexec"
	"lictor/internal/foundation/sys/gctune"
)

// newAgentCommand implements "lictor agent".
func newAgentCommand(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	pathSearch := config.NewPathSearch()
	run := agentCommand(fs, c, func(flags []config.FlagValue) (*config.Loaded, error) {
		options, err := config.FromFlags(flags)
		if err != nil {
			return nil, err
		}
		options.PathSearch = pathSearch
		return config.Load(options)
	})
	return func(ctx context.Context, args []string) error {
		err := run(ctx, args)
		if err != nil && fs.NFlag()+len(args) == 0 { // there is no default configuration
			return fmt.Errorf("%w\nPass a configuration with -config-dir, or try Lictor without one: lictor agent -dev", err)
		}
		return err
	}
}

// agentCommand declares the agent's flags. The agent calls loadFlags at startup and on each reload.
func agentCommand(fs *flag.FlagSet, c *cli.Console, loadFlags func([]config.FlagValue) (*config.Loaded, error)) cli.RunFunc {
	var given []config.FlagValue
	for _, f := range config.AgentFlags() {
		note := func(value string) error {
			given = append(given, config.FlagValue{Name: f.Name, Value: value})
			return nil
		}
		if f.Kind == config.BoolFlag {
			fs.BoolFunc(f.Name, f.Help, note)
		} else {
			fs.Func(f.Name, f.Help, note)
		}
	}
	return func(_ context.Context, args []string) error {
		if len(args) > 0 {
			return cli.Failf("Unexpected extra arguments: %v", args)
		}
		load := func() (*config.Loaded, error) { return loadFlags(given) }
		return runAgent(c, given, load)
	}
}

// runAgent runs an agent until it is signaled, leaves, restarts or fails.
func runAgent(c *cli.Console, flags []config.FlagValue, load func() (*config.Loaded, error)) error {
	c.SurviveBrokenOutput()
	revision, date := revision()
	container.LimitMemory(os.Getenv)
	binary := reexec.Installed()
	handoff, err := reexec.Inherited()
	if err != nil {
		c.Warnf("Warning: failed to read the state from before the restart: %v\n", err)
	}
	checkRestart := func(ctx context.Context, loaded *config.Loaded, h *agent.Handoff) error {
		return binary.Check(ctx, flags, loaded, h)
	}
	a, err := agent.New(agent.Config{Load: load, Output: c.Out, ResultCacheBytes: container.ResultCacheBytes(), CheckRestart: checkRestart, Handoff: handoff,
		Signals: c.Signals, SpareMemory: container.SpareMemory(),
		Build: agent.Build{Version: consulVersion, Revision: revision, Date: date, LictorVersion: lictorVersion}})
	if err != nil {
		return explainConfig(err)
	}
	if err := awaitAddress(c, a); err != nil {
		_ = a.Stop() // Only the log is open.
		return explainConfig(err)
	}
	switch endpoints := a.Cfg.Network.Endpoints; {
	case a.IsServer():
		gctune.Enable(gctune.Server)
	case len(endpoints.GRPC)+len(endpoints.GRPCTLS) > 0:
		gctune.Enable(gctune.MeshClient)
	default:
		gctune.Enable(gctune.Client)
	}
	if err := a.Start(); err != nil {
		return fmt.Errorf("failed to start the agent: %w", err)
	}
	a.LogStartup()
	return serve(c, a, binary)
}

// awaitAddress waits until the agent has an address to advertise, or a signal stops it.
func awaitAddress(c *cli.Console, a *agent.Agent) error {
	if !a.NeedsAddress() {
		return nil // serve handles any pending signal
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	done := make(chan error, 1)
	go func() { done <- a.AwaitAddress(ctx) }()
	for {
		select {
		case err := <-done:
			return err
		case s := <-c.Signals:
			if s == syscall.SIGHUP {
				continue // The wait rereads the configuration anyway.
			}
			cancel()
			<-done
			if a.LeavesOn(s) {
				return &cli.ExitError{Code: 0}
			}
			return &cli.ExitError{Code: cli.ExitFailure}
		}
	}
}

// explainConfig adds source positions to a configuration error.
func explainConfig(err error) error {
	var problems config.Problems
	if errors.As(err, &problems) {
		return errors.New(strings.TrimRight(problems.Explain(), "\n"))
	}
	return err
}

// serve handles signals until the agent has to stop, then stops it.
func serve(c *cli.Console, a *agent.Agent, binary *reexec.Binary) error {
	dumps := make(chan os.Signal, 1)
	cli.NotifyMetricsDump(dumps)
	defer signal.Stop(dumps)
	reloads, stopReloads := startReloader(a)
	for {
		select {
		case <-dumps:
			_ = a.DumpMetrics(c.Err) // Writes to c.Err do not fail.
		case s := <-c.Signals:
			if s != syscall.SIGHUP {
				stopReloads()
				return end(c, a, a.LeavesOn(s))
			}
			select {
			case reloads <- struct{}{}:
			default: // The queued reload has yet to read the files.
			}
		case <-a.Restarting():
			stopReloads()
			return restart(c, a, binary)
		case <-a.Left():
			stopReloads()
			return a.Stop()
		case err := <-a.Failed():
			stopReloads()
			return errors.Join(err, a.Stop())
		}
	}
}

// startReloader reloads the agent for each request, so that a hung file delays no signal. stop cancels a reload that is still
// reading files, and waits for one that is being applied.
func startReloader(a *agent.Agent) (requests chan<- struct{}, stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	queued, done := make(chan struct{}, 1), make(chan struct{})
	go func() {
		defer close(done)
		for {
			select {
			case <-queued:
				_ = a.ReloadContext(ctx) // The agent logs the error.
			case <-ctx.Done():
				return
			}
		}
	}()
	return queued, func() {
		cancel()
		<-done
	}
}

// restart replaces the process, unless a signal asks it to exit while the agent stops.
func restart(c *cli.Console, a *agent.Agent, binary *reexec.Binary) error {
	handoff, err := a.StopForRestart()
	if err != nil {
		c.Warnf("Warning: restarting after an incomplete shutdown: %v\n", err)
	}
	signal.Reset(os.Interrupt, syscall.SIGTERM) // a signal that is only queued would be lost
	for len(c.Signals) > 0 {
		if <-c.Signals != syscall.SIGHUP {
			return &cli.ExitError{Code: cli.ExitFailure}
		}
	}
	return c.Exec(func() error { return binary.Exec(handoff) })
}

// gracePeriod is the timeout for a graceful leave.
const gracePeriod = 15 * time.Second

// end stops the agent after a signal, leaving the cluster first if leave is set. A second signal exits immediately. As in
// Consul, the exit code is 1 if the agent did not leave.
func end(c *cli.Console, a *agent.Agent, leave bool) error {
	stopped := make(chan error, 1)
	go func() {
		var err error
		if leave {
			ctx, cancel := context.WithTimeout(context.Background(), gracePeriod)
			defer cancel()
			err = a.Leave(ctx)
		}
		stopped <- errors.Join(err, a.Stop())
	}()
	select {
	case err := <-stopped:
		if err != nil || leave {
			return err
		}
	case <-c.Signals:
	}
	return &cli.ExitError{Code: cli.ExitFailure}
}
