//go:build unix

package subprocess

import (
	"os"
	"slices"
	"syscall"
)

// Strays are the IDs of the process groups that a command's descendants have formed within its session, as timeout does. A daemon has a
// session of its own, and is no stray. They are found only on Linux.
type Strays []int

// Strays returns those of the known strays that still run, and the new ones. Call it before a signal that ends their parents. It returns
// nil unless the group is guarded.
func (g *Group) Strays(known Strays) Strays {
	if !g.Guarded || g.Foreground {
		return nil
	}
	group := g.Cmd.Process.Pid
	found := descendantGroups(append([]int{group}, known...))
	return slices.DeleteFunc(found, func(id int) bool { return id == group })
}

// Remaining is Group.Strays for a group that has ended, whose ID may have been reused.
func (s Strays) Remaining() Strays {
	if len(s) == 0 {
		return nil
	}
	return descendantGroups(s)
}

// Signal sends a signal to each group.
func (s Strays) Signal(signal os.Signal) {
	n, ok := signal.(syscall.Signal)
	if !ok {
		return
	}
	for _, group := range s {
		_ = syscall.Kill(-group, n) // fails if the group has just ended
	}
}

// descendantGroups returns the groups that have a running process and are among roots, or descend from them. It never returns this
// process's group.
func descendantGroups(roots []int) (found []int) {
	all := sessionProcesses()
	own := all[os.Getpid()].group
	belongs := func(group int) bool { return slices.Contains(roots, group) || slices.Contains(found, group) }
	for grown := true; grown; {
		grown = false
		for _, p := range all {
			if p.zombie || p.group <= 1 || p.group == own || slices.Contains(found, p.group) { // kill(-1) would signal every process
				continue
			}
			if belongs(p.group) || belongs(all[p.parent].group) {
				found, grown = append(found, p.group), true
			}
		}
	}
	return found
}

// kill kills the group, and its strays if it is guarded.
func (g *Group) kill() error {
	if g.Guarded {
		_ = g.Signal(syscall.SIGSTOP) // so that it starts nothing more; the kill below reports any error
		g.Strays(nil).Signal(os.Kill)
	}
	return g.Signal(os.Kill)
}
