//go:build e2e && linux

package guides

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"lictor/internal/test/kit/manual"
	"lictor/internal/test/kit/proccluster"
)

var (
	nextLine      = regexp.MustCompile(`(?m)^Next: .*$`)
	guideLink     = regexp.MustCompile(`\]\((?:guides/)?([\w-]+\.md)[#)]`)
	terminalBlock = regexp.MustCompile("(?m)(^<!-- test: terminal .*\n```\\w+\n(?:\\$ )?)(.*)$")
)

// newTerminals takes the binary out of PATH, and defines how the reader opens and interrupts other terminals.
// Each has its own process group and the environment of a login, without the variables that the pages have exported.
const newTerminals = `
PATH=${PATH#*:}
login=("PATH=$PATH" "HOME=$HOME" "TMPDIR=$TMPDIR")
: >"$HOME/terminals"
in_terminal() {
  env -i --default-signal=INT "${login[@]}" setsid -w bash -c 'echo $$ >>"$HOME/terminals"; ` + makeFunction + `; '"$1"
}
ctrl_c() {
  for group in $(cat "$HOME/terminals"); do
    kill -INT -- "-$group"
    while kill -0 -- "-$group" 2>/dev/null; do sleep 0.1; done
  done
  : >"$HOME/terminals"
}
`

// TestPagesInOrder follows all guides in one zsh and one directory. After each page, the reader presses Ctrl-C in its other terminals.
func TestPagesInOrder(t *testing.T) {
	t.Parallel()
	t.Run("in-order", func(t *testing.T) {
		repo, err := filepath.Abs("../../../..")
		proccluster.Must(t, err)
		docs := os.DirFS(filepath.Join(repo, "docs"))
		s := startZsh(t, repo)
		run := func(command string) string {
			printed, ok := s.Run(t, command)
			if !ok {
				t.Fatalf("failed to run %s\n%s", command, printed)
			}
			return printed
		}
		run(newTerminals)
		for _, name := range guidesInOrder(t, docs) {
			t.Log(name)
			page, err := manual.Parse("docs/"+name, withNewTerminals(readPage(t, docs, name)))
			proccluster.Must(t, err)
			s.RunPage(t, page)
			run("ctrl_c")
			// The reader may go on to any other page.
			if left := run("jobs; ss -Hltun; env | sed -n /^CONSUL_/p"); left != "" {
				t.Errorf("after docs/%s, these jobs, listeners or variables are left:\n%s", name, left)
			}
		}
	})
}

// guidesInOrder returns getting started, the guides that it names next, and then the others in the order of the manual's index.
func guidesInOrder(t *testing.T, docs fs.FS) []string {
	all, err := fs.Glob(docs, "guides/*.md")
	proccluster.Must(t, err)
	order := []string{"guides/getting-started.md"}
	next := nextLine.FindString(readPage(t, docs, order[0]))
	if next == "" {
		t.Fatalf(`docs/%s has no line that starts with "Next:"`, order[0])
	}
	for _, link := range guideLink.FindAllStringSubmatch(next+readPage(t, docs, "README.md"), -1) {
		if name := "guides/" + link[1]; slices.Contains(all, name) && !slices.Contains(order, name) {
			order = append(order, name)
		}
	}
	if len(order) != len(all) {
		t.Fatalf("the links lead to %v, but the guides are %v", order, all)
	}
	return order
}

// withNewTerminals passes the command of each terminal block to in_terminal. The command must be on one line.
func withNewTerminals(text string) string {
	return terminalBlock.ReplaceAllStringFunc(text, func(block string) string {
		m := terminalBlock.FindStringSubmatch(block)
		return m[1] + "in_terminal '" + strings.ReplaceAll(m[2], "'", `'\''`) + "'"
	})
}

func readPage(t *testing.T, docs fs.FS, name string) string {
	t.Helper()
	text, err := fs.ReadFile(docs, name)
	proccluster.Must(t, err)
	return string(text)
}
