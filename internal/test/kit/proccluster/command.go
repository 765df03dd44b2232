package proccluster

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// A Command describes how to run a program.
type Command struct {
	// Path is a name in PATH, or a path. A relative path starts at the caller's working directory, not at Dir.
	Path string
	Args []string
	// Wrapper precedes Path on the command line, as in "ip netns exec NAME". Signals reach the program only if the wrapper
	// replaces itself with it, or if Process.Group is set.
	Wrapper []string
	// Env is the complete environment. Nil means Environ().
	Env []string
	Dir string
}

// Environ returns this process's environment plus extra, without the variables that could direct a program to another server.
func Environ(extra ...string) []string {
	env := slices.DeleteFunc(os.Environ(), func(entry string) bool {
		name, _, _ := strings.Cut(strings.ToUpper(entry), "=")
		product, _, _ := strings.Cut(name, "_")
		return slices.Contains([]string{"CONSUL", "LICTOR", "NOMAD", "VAULT"}, product) || strings.HasSuffix(name, "_PROXY")
	})
	return append(env, extra...)
}

// Cmd returns the command, not yet started. It is killed when ctx ends and, on Linux, when the thread that started it exits.
func (c Command) Cmd(ctx context.Context) *exec.Cmd {
	argv := slices.Concat(c.Wrapper, []string{absolute(c.Path)}, c.Args)
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Dir, cmd.Env, cmd.SysProcAttr = c.Dir, c.Env, dieWithParent()
	cmd.WaitDelay = 10 * time.Second // a daemon that the program started may keep its output open
	if c.Env == nil {
		cmd.Env = Environ()
	}
	return cmd
}

// Run runs the command for at most Timeout and returns its standard output and error. An error wraps *exec.ExitError, if the
// program ran, and includes the output.
func (c Command) Run() (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), Timeout)
	defer cancel()
	cmd := c.Cmd(ctx)
	defer pinThread()()
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s: %w: %s", cmd, err, out)
	}
	return string(out), err
}

// Run runs a program that must succeed, and returns its trimmed output.
func Run(t TB, program string, args ...string) string {
	t.Helper()
	out, err := Command{Path: program, Args: args}.Run()
	Must(t, err)
	return strings.TrimSpace(out)
}

// absolute makes a path absolute. It leaves a bare program name unchanged.
func absolute(path string) string {
	if abs, err := filepath.Abs(path); err == nil && filepath.Base(path) != path {
		return abs
	}
	return path
}
