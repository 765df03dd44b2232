package main

import (
	"context"
	"flag"
	"os"
	"os/exec"
	"slices"
	"sync"
	"syscall"

	"lictor/agent/config"
	"lictor/cmd/lictor/cli"
	"lictor/cmd/lictor/container"
)

// The container image links these names to the binary. Derived images call the entry point by the name it has in Consul's image.
const (
	entrypointName  = "docker-entrypoint.sh"
	healthcheckName = "lictor-healthcheck"
)

// imageRoot is replaced in tests.
var imageRoot = "/"

// runEntrypoint runs a container's command: a Lictor command, optionally after "consul" or "lictor", or any other program.
func runEntrypoint(ctx context.Context, c *cli.Console, args []string) int {
	table := commands()
	index := func(name string) int {
		return slices.IndexFunc(table, func(cmd cli.Command) bool { return cmd.Name == name })
	}
	c.Name = "lictor"
	if len(args) > 0 && index(args[0]) < 0 {
		if path, err := exec.LookPath(args[0]); args[0] == "consul" || args[0] == "lictor" || isThisBinary(path) {
			args = args[1:]
		} else if err == nil {
			c.Warnf("Failed to run %s: %v\n", path, c.Exec(func() error { return syscall.Exec(path, args, os.Environ()) }))
			return cli.ExitFailure
		}
	}
	table[index("agent")].New = newContainerAgentCommand
	return cli.Run(ctx, c, table, func() error { return writeVersion(c, "pretty") }, args)
}

// isThisBinary recognizes paths such as /bin/consul, which must not bypass CONSUL_LOCAL_CONFIG.
func isThisBinary(path string) bool {
	self, _ := os.Executable() // On error, Stat fails.
	a, errA := os.Stat(self)
	b, errB := os.Stat(path)
	return errA == nil && errB == nil && os.SameFile(a, b)
}

// newContainerAgentCommand implements "agent" with the image's variables and paths.
func newContainerAgentCommand(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	image := container.Image{Root: imageRoot, Getenv: c.Getenv, PathSearch: config.NewPathSearch()}
	var once sync.Once // A reload does not move the listeners.
	var dataDir string
	run := agentCommand(fs, c, func(flags []config.FlagValue) (*config.Loaded, error) {
		loaded, err := image.Load(flags)
		if err != nil {
			return nil, err
		}
		once.Do(func() {
			dataDir = loaded.Config.Node.DataDir
			if err := image.RecordListener(&loaded.Config.Network.Endpoints); err != nil {
				c.Warnf("Warning: the health check falls back to CONSUL_HTTP_ADDR: %v\n", err)
			}
		})
		return loaded, nil
	})
	return func(ctx context.Context, args []string) error {
		err := run(ctx, args)
		return container.ExplainDataDir(err, dataDir)
	}
}

// runHealthcheck implements the image's HEALTHCHECK.
func runHealthcheck(ctx context.Context, c *cli.Console) int {
	if err := (container.Image{Root: imageRoot, Getenv: c.Getenv}).CheckHealth(ctx); err != nil {
		c.Warnf("Agent is unhealthy: %v\n", err)
		return cli.ExitFailure
	}
	return 0
}
