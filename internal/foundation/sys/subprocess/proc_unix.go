//go:build unix

package subprocess

import (
	"bytes"
	"fmt"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// A procEntry is a process in Linux's /proc.
type procEntry struct {
	parent, group int
	zombie        bool
}

// sessionProcesses returns the processes of this process's session by ID. It is empty without Linux's /proc.
func sessionProcesses() map[int]procEntry {
	all := map[int]procEntry{}
	own, _ := unix.Getsid(0)          // cannot fail for this process
	entries, _ := os.ReadDir("/proc") // missing on other systems
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil {
			continue
		}
		if session, err := unix.Getsid(pid); err != nil || session != own {
			continue
		}
		if p, ok := readProcEntry(pid); ok {
			all[pid] = p
		}
	}
	return all
}

// readProcEntry reports false if the process has ended.
func readProcEntry(pid int) (p procEntry, ok bool) {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid)) // "PID (NAME) STATE PARENT GROUP ..."
	if err != nil {
		return p, false
	}
	var state string
	_, err = fmt.Sscan(string(stat[bytes.LastIndexByte(stat, ')')+1:]), &state, &p.parent, &p.group)
	p.zombie = state == "Z"
	return p, err == nil
}

// HasOnlyZombies reports whether a process group of this process's session has members, and all are zombies. It is false without
// Linux's /proc.
func HasOnlyZombies(group int) (found bool) {
	for _, p := range sessionProcesses() {
		if p.group == group && !p.zombie {
			return false
		}
		found = found || p.group == group
	}
	return found
}
