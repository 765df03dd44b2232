// Package reexec replaces a running agent with the installed binary, under the same process ID and with the same arguments.
// That binary may be any release, so validation uses only commands that all releases have.
package reexec

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"time"

	"lictor/agent"
	"lictor/agent/config"
	"lictor/internal/foundation/sys/subprocess"
)

const (
	// handoffVariable names the descriptor of a pipe with an agent.Handoff. The environment itself is no place for tokens.
	handoffVariable = "LICTOR_RESTART_FD"
	// maxHandoff is what every pipe holds without a reader.
	maxHandoff = 4096

	checkTimeout = 30 * time.Second
	maxOutput    = 32 << 10
)

var errUnsupported = errors.New("a process cannot replace itself on Windows: set leave_on_terminate = false and restart the service")

// A Binary is the file at the path from which this process was started. Its methods must not be called concurrently.
type Binary struct {
	path string
}

// Installed must be called at startup, before an upgrade replaces the file. It does not resolve symbolic links, because an
// upgrade may switch them.
func Installed() *Binary {
	self, _ := os.Executable() // On error, Check fails.
	path, _ := exec.LookPath(os.Args[0])
	running, errRunning := os.Stat(self)
	named, errNamed := os.Stat(path)
	path, err := filepath.Abs(path)
	if errors.Join(errRunning, errNamed, err) != nil || !os.SameFile(running, named) {
		path = self // the parent process can pass any name
	}
	return &Binary{path: path}
}

// Check fails unless the binary accepts the agent's flags, the current content of its configuration sources, and the handoff.
func (b *Binary) Check(ctx context.Context, flags []config.FlagValue, loaded *config.Loaded, h *agent.Handoff) error {
	if runtime.GOOS == "windows" {
		return errUnsupported
	}
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	help, err := b.run(ctx, "-help")
	if err != nil {
		return fmt.Errorf("cannot run %s: %w", b.path, err)
	}
	if !hasEntry(help, "restart") {
		return fmt.Errorf("%s is not a Lictor binary that can restart in place", b.path)
	}
	if text, _ := json.Marshal(h); len(h.Tokens) > 0 && len(text) > maxHandoff {
		return fmt.Errorf("the tokens that were set through the API cannot be passed to %s: put them in acl.tokens and run lictor reload", b.path)
	}
	if err := b.checkFlags(ctx, flags); err != nil {
		return err
	}
	return b.checkConfig(ctx, loaded, filepath.Join(h.DataDir, "restart-flags"))
}

// hasEntry reports whether a help text has an entry for a command or flag.
func hasEntry(help, name string) bool {
	return regexp.MustCompile(`(?m)^\s+` + regexp.QuoteMeta(name) + `([\s=]|$)`).MatchString(help)
}

func (b *Binary) checkFlags(ctx context.Context, flags []config.FlagValue) error {
	help, err := b.run(ctx, "agent", "-help")
	if err != nil {
		return fmt.Errorf("cannot run %s: %w", b.path, err)
	}
	for _, f := range flags {
		if !hasEntry(help, "-"+f.Name) {
			return fmt.Errorf("%s does not know the agent's flag -%s", b.path, f.Name)
		}
	}
	return nil
}

func (b *Binary) checkConfig(ctx context.Context, loaded *config.Loaded, scratchDir string) error {
	defer os.RemoveAll(scratchDir)
	sources, err := loaded.Export(scratchDir)
	if err != nil {
		return fmt.Errorf("write the agent's flags for validation: %w", err)
	}
	if _, err := b.run(ctx, append([]string{"validate", "-quiet", "-config-format=" + sources.Format, "--"}, sources.Paths...)...); err != nil {
		return fmt.Errorf("%s rejects the configuration: %w", b.path, err)
	}
	return nil
}

// run returns the output of a command that succeeds.
func (b *Binary) run(ctx context.Context, args ...string) (string, error) {
	output := subprocess.NewTail(maxOutput)
	code, err := subprocess.Run(ctx, subprocess.Command{Args: append([]string{b.path}, args...), Output: output})
	switch {
	case ctx.Err() != nil:
		return "", ctx.Err()
	case err == nil && code < 0:
		return "", errors.New("a signal ended it; the file may be truncated, or the host out of memory")
	case err == nil && code != 0:
		return "", fmt.Errorf("exit code %d: %s", code, strings.TrimSpace(output.Text()))
	}
	return output.Text(), err
}

// Exec replaces the process after a successful Check. It returns only if that fails.
func (b *Binary) Exec(h *agent.Handoff) error {
	handoff, _ := json.Marshal(h) // strings and booleans cannot fail
	return fmt.Errorf("failed to execute %s: %w", b.path, replaceProcess(b.path, handoff))
}

// Inherited returns the handoff from Exec, or the zero value after an ordinary start. Call it before starting any child process.
func Inherited() (h agent.Handoff, err error) {
	text := os.Getenv(handoffVariable)
	if text == "" {
		return h, nil
	}
	os.Unsetenv(handoffVariable)
	fd, err := strconv.ParseUint(text, 10, 31)
	if err != nil {
		return h, fmt.Errorf("%s: %w", handoffVariable, err)
	}
	pipe := os.NewFile(uintptr(fd), handoffVariable)
	defer pipe.Close()
	err = json.NewDecoder(pipe).Decode(&h)
	return h, err
}
