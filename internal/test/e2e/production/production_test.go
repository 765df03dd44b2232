//go:build e2e && linux

package production

import (
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"lictor/internal/test/kit/manual"
	"lictor/internal/test/kit/proccluster"
)

// A release is a version to which the upgrade page rolls back, and its file in bin.
type release struct{ version, binary string }

// The names of a release's tasks start with its version, so RUN='/^([^0]|0\.5\.0)' leaves out the other releases.
var releases = []release{{"0.5.0", "lictor-04431816"}, {"0.4.0", "lictor-86ab8eb5"}}

func TestWalkthroughHasAtMostTenCommands(t *testing.T) {
	sections := readPage(t, manual.ProductionPages()[0]).Sections()
	end := slices.IndexFunc(sections, func(p *manual.Page) bool { return p.Heading == "Check that it works" })
	var commands []string
	for _, section := range sections[:max(end, 0)] {
		commands = append(commands, section.Commands()...)
	}
	if len(commands) == 0 || len(commands) > 10 {
		t.Errorf("the walkthrough has %d commands before its checks", len(commands))
	}
	for _, command := range commands {
		// A loop over the hosts counts as one command.
		if lines := strings.Split(command, "\n"); len(lines) != 1 && (len(lines) != 3 || lines[2] != "done") {
			t.Errorf("a step has several commands:\n%s", command)
		}
	}
}

func TestManual(t *testing.T) {
	s := startSite(t)
	for _, addr := range []string{"10.0.0.4", "10.0.0.5", "10.0.0.12"} {
		s.addHost(t, addr)
	}
	desktop := s.addHost(t, "10.0.0.101")
	t.Run("Prometheus", func(t *testing.T) { s.checkPrometheus(t, "ok", "unknown") })
	t.Run("Browser", func(t *testing.T) { s.checkBrowser(t, desktop) })
	t.Run("ScheduledBackup", s.checkScheduledBackup)

	l := startLoad(t, s)
	for _, task := range tasks(t, s, l) {
		aborted := false
		t.Run(task.name, func(t *testing.T) {
			aborted = true
			defer l.report(t)
			for _, h := range s.hosts {
				h.systemd.inPlace.Store(strings.Contains(task.name, "upgrade.md/"))
			}
			if task.before != nil {
				task.before(t)
			}
			s.shell.RunPage(t, task.section)
			if task.after != nil {
				task.after(t)
			}
			aborted = false
		})
		if aborted {
			t.FailNow() // later tasks depend on this one
		}
	}
	t.Logf("%d DNS lookups, of which %d went to a second agent while the client agent restarted", l.lookups, l.fallbacks)
	t.Run("PrometheusAfterTasks", func(t *testing.T) { s.checkPrometheus(t, "ok") })
}

// A task is a section of a page, with what the test does around it.
type task struct {
	name          string // such as "servers.md/Add a server"
	section       *manual.Page
	before, after func(*testing.T)
}

// tasks returns every section that has commands, in the order of the pages.
func tasks(t *testing.T, s *site, l *load) []task {
	var all []task
	for _, page := range manual.ProductionPages()[1:] {
		for _, section := range readPage(t, page).Sections() {
			if len(section.Commands()) > 0 {
				all = append(all, task{name: path.Base(page) + "/" + section.Heading, section: section})
			}
		}
	}
	index := func(name string) int {
		i := slices.IndexFunc(all, func(task task) bool { return task.name == name })
		if i < 0 {
			t.Fatalf("the manual has no section %q with commands", name)
		}
		return i
	}

	// The server that dies, and the one that leaves, is the leader.
	all[index("servers.md/Replace a server")].before = func(t *testing.T) { s.makeLeader(t, "10.0.0.3").agent().Kill() }
	all[index("servers.md/Remove a server")].before = func(t *testing.T) { s.makeLeader(t, "10.0.0.2") }

	// The cluster starts with the current build, so the first upgrade changes no binary. The steps for older agents follow each rollback.
	older := index("upgrade.md/Older agents")
	upgrade := []task{all[index("upgrade.md/Check")], all[older], all[index("upgrade.md/Finalize")]}
	all = slices.Delete(all, older, older+1)
	rollback := index("upgrade.md/Roll back")
	var cycles []task
	for _, r := range releases {
		cycles = append(cycles, r.tasks(s, all[rollback], upgrade)...)
	}
	all = slices.Replace(all, rollback, rollback+1, cycles...)
	all[index("backup.md/Save a snapshot")].before = func(t *testing.T) {
		s.checkBinary(t, proccluster.Binary())
		l.checkWrites(t) // a restore discards writes
	}

	// A rebuild starts from the loss of all servers.
	all[index("backup.md/Rebuild from a snapshot")].before = func(*testing.T) { l.stop() }
	return all
}

// tasks returns the tasks that roll back to the release and upgrade from it.
func (r release) tasks(s *site, rollback task, upgrade []task) []task {
	rollback.before = func(t *testing.T) {
		s.checkBinary(t, proccluster.Binary())
		dir := filepath.Join(s.dir, "previous")
		proccluster.Must(t, os.RemoveAll(dir))
		buildPackage(t, proccluster.Bin(r.binary), dir)
	}
	rollback.after = func(t *testing.T) { s.checkBinary(t, proccluster.Bin(r.binary)) }
	all := append([]task{rollback}, upgrade...)
	for i := range all {
		all[i].name = r.version + "/" + all[i].name
	}
	return all
}
