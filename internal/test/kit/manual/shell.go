package manual

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
)

// stepTimeout limits one command, which may restart a whole cluster.
const stepTimeout = 2 * proccluster.Timeout

// prelude prepares the shell. It keeps curl as quiet as on a terminal. The ERR trap records the failure of any command in a block, without ending the shell.
const prelude = `
echo no-progress-meter >"$HOME/.curlrc"
printed() { grep -qF -- "$*" "$terminal_output"; }
trap 'step_failed=1' ERR
`

// A Shell is the reader's shell. It keeps its variables and working directory between commands, and runs one command at a time.
type Shell struct {
	// Hosts starts a shell on each host that a name in a directive stands for. The Dir of its command must be the directory
	// in which it starts on the host. Hosts is nil if the reader has only one machine.
	Hosts func(t testing.TB, name string) []*Shell

	dir     string // the initial working directory
	scratch string // holds the scripts and their output
	scripts int
	typed   bool // commands go to standard input, because a sourced file has the syntax of a script
	stdin   io.Writer
	stdout  *os.File
	results *bufio.Reader // reads stdout
}

// StartShell starts cmd, which must run bash or "zsh -i" with a HOME of its own, and gives it the commands in setup.
// The shell is killed when the test ends.
func StartShell(t testing.TB, cmd *exec.Cmd, setup string) *Shell {
	s := &Shell{dir: cmd.Dir, scratch: t.TempDir(), typed: slices.Contains(cmd.Args, "-i")}
	stdout, writer, err := os.Pipe()
	proccluster.Must(t, err)
	defer writer.Close()
	cmd.Stdout, cmd.Stderr = writer, t.Output()
	s.stdout, s.results = stdout, bufio.NewReader(stdout)
	s.stdin, err = cmd.StdinPipe()
	proccluster.Must(t, err)
	proccluster.Must(t, cmd.Start())
	t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
		stdout.Close()
	})
	_, err = io.WriteString(s.stdin, setup+prelude)
	proccluster.Must(t, err)
	return s
}

// Run executes text in the shell. It returns the output, and reports whether every command succeeded.
func (s *Shell) Run(t testing.TB, text string) (string, bool) {
	t.Helper()
	command, output := s.prepare(t, text)
	// An error of expansion, such as a pattern without a match in zsh, abandons its line without running the trap.
	const format = "step_failed=0 step_status=1\n%s </dev/null >>%q 2>&1; step_status=$?\necho $((step_failed + step_status))\n"
	_, err := fmt.Fprintf(s.stdin, format, command, output)
	proccluster.Must(t, err)
	proccluster.Must(t, s.stdout.SetReadDeadline(time.Now().Add(stepTimeout)))
	result, err := s.results.ReadString('\n')
	if err != nil {
		t.Fatalf("the command did not return: %v\n%s\nIt printed:\n%s", err, text, read(t, output))
	}
	return read(t, output), result == "0\n"
}

// background starts text in a subshell that the page's own wait command ignores. It returns the path of the output.
func (s *Shell) background(t testing.TB, text string) string {
	command, output := s.prepare(t, text)
	s.Run(t, fmt.Sprintf("terminal_output=%q; (%s >>%[1]q 2>&1 &)", output, command))
	return output
}

// prepare returns one command that runs text, and a path for its output.
func (s *Shell) prepare(t testing.TB, text string) (command, output string) {
	s.scripts++
	script := filepath.Join(s.scratch, fmt.Sprint("step", s.scripts))
	proccluster.Must(t, os.WriteFile(script+".out", nil, 0o600))
	if s.typed {
		return "{\n" + text + "\n}", script + ".out"
	}
	proccluster.Must(t, os.WriteFile(script, []byte(text+"\n"), 0o600))
	return fmt.Sprintf(". %q", script), script + ".out"
}

func read(t testing.TB, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	proccluster.Must(t, err)
	return string(text)
}
