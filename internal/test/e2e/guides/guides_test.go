//go:build e2e && linux

package guides

import (
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"lictor/internal/test/kit/manual"
)

var uiAddress = regexp.MustCompile(`http://(127\.0\.0\.1|localhost):\d+/ui/`)

func TestPages(t *testing.T) {
	repo, err := filepath.Abs("../../../..")
	if err != nil {
		t.Fatal(err)
	}
	pages, err := fs.Glob(os.DirFS(repo), "docs/*/*.md")
	if err != nil || len(pages) == 0 {
		t.Fatalf("found no pages: %v", err)
	}
	for _, page := range append(pages, "README.md") {
		text, err := os.ReadFile(filepath.Join(repo, page))
		if err != nil {
			t.Fatal(err)
		}
		isTested := manual.HasDirective(string(text)) || page == "README.md" || path.Dir(page) == "docs/guides"
		if !isTested || slices.Contains(manual.ProductionPages(), page) {
			continue
		}
		// A slash in the name would start another level of the -run pattern.
		t.Run(strings.ReplaceAll(page, "/", "."), func(t *testing.T) {
			t.Parallel()
			parsed, err := manual.Parse(page, string(text))
			if err != nil {
				t.Fatal(err)
			}
			for _, address := range uiAddress.FindAllString(string(text), -1) {
				if !strings.Contains(string(text), " opens "+address) {
					t.Errorf("no condition opens %s", address)
				}
			}
			startShell(t, repo).RunPage(t, parsed)
			if page == "README.md" {
				t.Run("zsh", func(t *testing.T) { startZsh(t, repo).RunPage(t, parsed) })
			}
		})
	}
}

// makeFunction keeps make from rebuilding the binary.
const makeFunction = `make() { command make --old-file=build "$@"; }`

// With ACLs, the catalog looks empty without a token, so ready also accepts a denied request.
const prelude = `
ip link set lo up || exit
` + makeFunction + `
opens() { curl -fsS "$1" | grep -i '<!doctype html>'; }
ready() {
  curl -fsS "localhost:${1:-8500}/v1/agent/ready" || return
  curl -sS "localhost:${1:-8500}/v1/catalog/service/consul" "localhost:${1:-8500}/v1/agent/self" | grep -qE '"ServiceID": ?"consul"|Permission denied'
}
`

// startShell starts a bash.
func startShell(t *testing.T, repo string) *manual.Shell {
	return startIsolated(t, repo, exec.Command("bash"))
}

// startZsh starts an interactive zsh with the default syntax, as on macOS. It prints no prompts, and does not lower the priority of agents.
func startZsh(t *testing.T, repo string) *manual.Shell {
	cmd := exec.Command("zsh", "-i", "--no-rcs", "--no-zle", "--no-monitor", "--no-prompt-cr", "--no-prompt-sp", "--no-bg-nice")
	cmd.Env = []string{"PS1=", "PS2="}
	return startIsolated(t, repo, cmd)
}

// startIsolated starts a shell in its own network and process namespaces. It is process 1 there, so all its descendants end with it.
func startIsolated(t *testing.T, repo string, cmd *exec.Cmd) *manual.Shell {
	dir, home := t.TempDir(), t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "bin"), 0o755); err != nil {
		t.Fatal(err)
	}
	// The Makefile reads the version from cmd, and the suites from internal.
	for _, name := range []string{"bin/lictor", "Makefile", "cmd", "dist", "docs", "internal"} {
		if err := os.Symlink(filepath.Join(repo, name), filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	cmd.Dir = dir
	cmd.Env = append(cmd.Env, "PATH="+dir+"/bin:"+os.Getenv("PATH")+":/usr/sbin:/sbin", "HOME="+home, "TMPDIR="+home, "TZ=UTC")
	cmd.Env = append(cmd.Env, "LICTOR_PUBLIC_DIR="+home) // hides an enrolled agent of this host
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags:  syscall.CLONE_NEWUSER | syscall.CLONE_NEWNET | syscall.CLONE_NEWPID,
		UidMappings: []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}},
		Setsid:      true, // keeps an interactive shell away from the terminal of the test
		Pdeathsig:   syscall.SIGKILL,
	}
	return manual.StartShell(t, cmd, prelude)
}

func TestShellKeepsStateAndReportsAnyFailure(t *testing.T) {
	s := startShell(t, t.TempDir())
	_, ok := s.Run(t, "A=1\nfalse\ntrue")
	if ok {
		t.Error("a block with a failed command succeeded")
	}
	printed, ok := s.Run(t, "false || echo $A; echo 2 >&2")
	if !ok || printed != "1\n2\n" {
		t.Errorf("got %q, %v", printed, ok)
	}
}

func TestShellOfMacOSRefusesCommentsAndUnmatchedPatterns(t *testing.T) {
	s := startZsh(t, t.TempDir())
	for _, text := range []string{"false\ntrue", "false && true", "test a = a # a comment", "echo localhost/v1/kv/a?raw\ntrue"} {
		if printed, ok := s.Run(t, text); ok {
			t.Errorf("%q succeeded, and printed %q", text, printed)
		}
	}
	if printed, ok := s.Run(t, "false || echo 1"); !ok || printed != "1\n" {
		t.Errorf("got %q, %v", printed, ok)
	}
}
