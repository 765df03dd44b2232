//go:build guides && linux

package guides

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

// stepTimeout limits one command, and the wait for one condition.
const stepTimeout = 45 * time.Second

// prelude prepares the shell. The ERR trap records the failure of any command in a block, without ending the shell.
const prelude = `
ip link set lo up || exit
echo no-progress-meter >"$HOME/.curlrc" # as on a terminal
make() { command make --old-file=build "$@"; }
printed() { grep -qF -- "$*" "$terminal_output"; }
ready() {
  curl -fsS "localhost:${1:-8500}/v1/agent/ready" || return
  # With ACLs, the catalog looks empty without a token.
  curl -sS "localhost:${1:-8500}/v1/catalog/service/consul" "localhost:${1:-8500}/v1/agent/self" | grep -qE '"ServiceID": ?"consul"|Permission denied'
}
trap 'step_failed=1' ERR
`

// A shell is a bash in its own network and process namespaces. It is process 1 there, so all its descendants end with it.
type shell struct {
	t       *testing.T
	dir     string // the working directory
	scratch string // holds the scripts and their output
	scripts int
	stdin   io.Writer
	stdout  *os.File
	results *bufio.Reader // reads stdout
}

func startShell(t *testing.T, repo string) *shell {
	s := &shell{t: t, dir: t.TempDir(), scratch: t.TempDir()}
	s.check(os.Mkdir(filepath.Join(s.dir, "bin"), 0o755))
	// The Makefile reads the version from cmd.
	for _, name := range []string{"bin/lictor", "Makefile", "cmd", "dist", "docs"} {
		s.check(os.Symlink(filepath.Join(repo, name), filepath.Join(s.dir, name)))
	}
	cmd := exec.Command("bash")
	cmd.Dir = s.dir
	cmd.Env = []string{"PATH=" + s.dir + "/bin:" + os.Getenv("PATH") + ":/usr/sbin:/sbin", "HOME=" + s.scratch, "TMPDIR=" + s.scratch, "TZ=UTC"}
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags:  syscall.CLONE_NEWUSER | syscall.CLONE_NEWNET | syscall.CLONE_NEWPID,
		UidMappings: []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}},
		Pdeathsig:   syscall.SIGKILL,
	}
	stdout, writer, err := os.Pipe()
	s.check(err)
	defer writer.Close()
	cmd.Stdout, cmd.Stderr = writer, t.Output()
	s.stdout, s.results = stdout, bufio.NewReader(stdout)
	s.stdin, err = cmd.StdinPipe()
	s.check(err)
	s.check(cmd.Start())
	t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
		stdout.Close()
	})
	_, err = io.WriteString(s.stdin, prelude)
	s.check(err)
	return s
}

func (s *shell) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// save writes a new script, and returns its path and a path for its output.
func (s *shell) save(text string) (script, output string) {
	s.scripts++
	script = filepath.Join(s.scratch, fmt.Sprint("step", s.scripts))
	s.check(os.WriteFile(script, []byte(text+"\n"), 0o600))
	s.check(os.WriteFile(script+".out", nil, 0o600))
	return script, script + ".out"
}

func (s *shell) read(path string) string {
	text, err := os.ReadFile(path)
	s.check(err)
	return string(text)
}

// run executes text in the shell. It returns the output, and reports whether every command succeeded.
func (s *shell) run(text string) (string, bool) {
	script, output := s.save(text)
	_, err := fmt.Fprintf(s.stdin, "step_failed=0; . %q </dev/null >>%q 2>&1; echo $step_failed\n", script, output)
	s.check(err)
	s.check(s.stdout.SetReadDeadline(time.Now().Add(stepTimeout)))
	result, err := s.results.ReadString('\n')
	if err != nil {
		s.t.Fatalf("the command did not return: %v\n%s\nIt printed:\n%s", err, text, s.read(output))
	}
	return s.read(output), result == "0\n"
}

// background starts text in a subshell that the page's own wait command ignores. It returns the path of the output.
func (s *shell) background(text string) string {
	script, output := s.save(text)
	s.run(fmt.Sprintf("terminal_output=%q; (. %q >>%[1]q 2>&1 &)", output, script))
	return output
}
