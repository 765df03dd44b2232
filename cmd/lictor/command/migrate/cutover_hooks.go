package migrate

import (
	"context"
	"errors"
	"fmt"
	"os/exec"

	"lictor/cmd/lictor/cli"
)

// checkHooks finds a mistyped program name before the outage.
func checkHooks(_ context.Context, c *cutover) error {
	for _, program := range []string{c.stopCommand, c.startCommand} {
		if _, err := exec.LookPath(program); program != "" && err != nil {
			return fmt.Errorf("-stop-command and -start-command take an executable without arguments: %w", err)
		}
	}
	return nil
}

// runHook runs the operator's program for a server, without a shell. If there is none, it prompts the operator.
func runHook(ctx context.Context, c *cutover, program, prompt string, s *oldServer) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if program == "" {
		return promptOperator(ctx, c, prompt)
	}
	child, err := c.console.Start(cli.ChildCommand{Args: []string{program, s.Name, s.IP, s.ID}, Foreground: true})
	if err == nil {
		err = child.Wait(ctx.Done(), nil)
	}
	if err != nil {
		return fmt.Errorf("%s failed for %s: %w", program, s.Name, err)
	}
	return nil
}

func promptOperator(ctx context.Context, c *cutover, prompt string) error {
	c.console.Printf("%s, then press Enter.\n", prompt)
	done := make(chan error, 1)
	go func() { // after an interrupt, it ends with the process
		_, err := c.input.ReadString('\n')
		done <- err
	}()
	select {
	case err := <-done:
		if err != nil {
			return fmt.Errorf("no answer on standard input; for unattended runs, set -stop-command and -start-command: %w", err)
		}
		return nil
	case <-ctx.Done():
		return errors.New("interrupted")
	}
}

// stopOldServer stops a Consul server and waits until its HTTP port is closed.
func stopOldServer(ctx context.Context, c *cutover, s *oldServer) error {
	s.StopRequested = true
	if err := c.journal.save(); err != nil {
		return err
	}
	c.progress("Stopping Consul server %s", s.Name)
	prompt := fmt.Sprintf("Stop Consul on %s (%s) without a graceful leave", s.Name, s.IP)
	if err := runHook(ctx, c, c.stopCommand, prompt, s); err != nil {
		return err
	}
	return c.wait(ctx, s.Name+" to stop", func() error {
		status, err := probeOldServer(ctx, c, s)
		if status != nil {
			return errors.New("it still answers")
		}
		return err
	})
}

// startTargets starts Lictor on each former Consul server where it is not running yet.
func startTargets(ctx context.Context, c *cutover) error {
	c.journal.StartRequested = true
	if err := c.journal.save(); err != nil {
		return err
	}
	for i, s := range c.journal.Servers {
		if _, err := c.to[i].status(ctx); !isDown(err) {
			continue
		}
		c.progress("Starting Lictor server %s", s.Name)
		prompt := fmt.Sprintf("Start Lictor on %s (%s) with -await-restore, on Consul's data directory or on an empty one with -node-id=%s", s.Name, s.IP, s.ID)
		if err := runHook(ctx, c, c.startCommand, prompt, s); err != nil {
			return err
		}
	}
	return nil
}
