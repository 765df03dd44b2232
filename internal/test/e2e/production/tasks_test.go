//go:build e2e && linux

package production

import (
	"slices"
	"testing"

	"lictor/internal/test/kit/manual"
)

// A task is a section of a page, with what the test does around it.
type task struct {
	name          string // such as "servers.md/Add a server"
	section       *manual.Page
	inPlace       bool // it restarts agents in place
	before, after func(*testing.T)
}

type tasks []task

// setUp is the heading of the section in which a page prepares its shell.
const setUp = "Before you start"

// readTasks returns every section of a page that has commands. It takes pairs of old and new text.
func readTasks(t *testing.T, page string, pairs ...string) tasks {
	var all tasks
	for _, section := range readPage(t, page, pairs...).Sections() {
		if len(section.Commands()) > 0 {
			all = append(all, task{name: page + "/" + section.Heading, section: section, inPlace: page == upgradePage})
		}
	}
	return all
}

func (all tasks) index(t *testing.T, heading string) int {
	i := slices.IndexFunc(all, func(task task) bool { return task.section.Heading == heading })
	if i < 0 {
		t.Fatalf("the page has no section %q with commands", heading)
	}
	return i
}

func (all tasks) find(t *testing.T, heading string) *task { return &all[all.index(t, heading)] }

// only returns copies of the tasks with these headings, in the given order.
func (all tasks) only(t *testing.T, headings ...string) tasks {
	var selected tasks
	for _, heading := range headings {
		selected = append(selected, *all.find(t, heading))
	}
	return selected
}

// follow runs the section with this heading.
func (all tasks) follow(t *testing.T, s *site, heading string) {
	s.shell.RunPage(t, all.find(t, heading).section)
}

// without returns copies of the tasks with other headings.
func (all tasks) without(headings ...string) tasks {
	return slices.DeleteFunc(slices.Clone(all), func(task task) bool { return slices.Contains(headings, task.section.Heading) })
}

// run runs each task as a subtest, which also fails if one of the load's lookups does.
func (all tasks) run(t *testing.T, s *site, l *load) {
	for _, task := range all {
		aborted := false
		t.Run(task.name, func(t *testing.T) {
			aborted = true
			defer l.report(t)
			for _, h := range s.hosts {
				h.systemd.inPlace.Store(task.inPlace)
			}
			if task.before != nil {
				task.before(t)
			}
			if task.section.Heading == setUp {
				s.shell = s.newShell()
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
	l.stop()
	l.report(t)
	t.Logf("%d DNS lookups, of which %d went to a second agent while the client agent restarted", l.lookups, l.fallbacks)
}
