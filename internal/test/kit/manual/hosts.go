package manual

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

// shellsOn starts a shell on each of the named hosts.
func (s *Shell) shellsOn(t testing.TB, names ...string) []*Shell {
	t.Helper()
	if s.Hosts == nil {
		t.Fatalf("the page needs the hosts %q, but this suite has none", names)
	}
	var shells []*Shell
	for _, name := range names {
		found := s.Hosts(t, name)
		if len(found) == 0 {
			t.Fatalf("%q names no host", name)
		}
		shells = append(shells, found...)
	}
	return shells
}

// runOnHosts runs a block on one host after the other. The output names the host, so it is compared only on the first.
// On the others, each command must succeed.
func (s *Shell) runOnHosts(t testing.TB, pageName string, remote step) {
	t.Helper()
	steps := slices.Clone(remote.block)
	for _, shell := range s.shellsOn(t, remote.hosts...) {
		shell.RunPage(t, &Page{name: pageName, steps: steps})
		for i := range steps {
			if steps[i].kind == runCommand {
				steps[i].kind = runScript
			}
		}
	}
}

// copyToHosts copies one file to the initial directory of each host.
func (s *Shell) copyToHosts(t testing.TB, copied step) {
	t.Helper()
	source, pattern := s, copied.file
	if host, rest, isRemote := strings.Cut(copied.file, ":"); isRemote {
		source, pattern = s.shellsOn(t, host)[0], rest
	}
	files, err := filepath.Glob(filepath.Join(source.dir, pattern))
	if err != nil || len(files) != 1 {
		t.Fatalf("line %d: %s should match one file, but matches %q: %v", copied.line, copied.file, files, err)
	}
	content, err := os.ReadFile(files[0])
	proccluster.Must(t, err)
	for _, shell := range s.shellsOn(t, copied.hosts...) {
		proccluster.Must(t, os.WriteFile(filepath.Join(shell.dir, filepath.Base(files[0])), content, 0o600))
	}
}
