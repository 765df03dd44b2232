package proccluster

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Usage is a sample of the resources that a process uses. It is read from /proc, so it needs Linux.
type Usage struct {
	CPU                time.Duration // user and system time of all runs
	Memory, PeakMemory float64       // resident, in MiB
	AnonymousMemory    float64       // the part of Memory that no file backs
	Files              int           // open file descriptors
	Uptime             time.Duration
}

// Usage samples the program. All fields but CPU describe the current run, and are zero if there is none.
func (p *Process) Usage() (u Usage) {
	p.mu.Lock()
	runs := slices.Clone(p.runs)
	p.mu.Unlock()
	for _, r := range runs {
		if r.done() {
			u.CPU += r.state.UserTime() + r.state.SystemTime()
			continue
		}
		dir := fmt.Sprintf("/proc/%d/", r.process.Pid)
		stat, _ := os.ReadFile(dir + "stat")
		status, _ := os.ReadFile(dir + "status")
		files, _ := os.ReadDir(dir + "fd")
		u.CPU += cpuTime(string(stat))
		u.Memory, u.PeakMemory = mebibytes(string(status), "VmRSS:"), mebibytes(string(status), "VmHWM:")
		u.AnonymousMemory = mebibytes(string(status), "RssAnon:")
		u.Files, u.Uptime = len(files), time.Since(r.started)
	}
	return u
}

func cpuTime(stat string) time.Duration {
	fields := strings.Fields(stat[strings.LastIndexByte(stat, ')')+1:])
	if len(fields) < 13 {
		return 0
	}
	user, _ := strconv.Atoi(fields[11])
	system, _ := strconv.Atoi(fields[12])
	return time.Duration(user+system) * 10 * time.Millisecond
}

func mebibytes(status, field string) float64 {
	_, rest, _ := strings.Cut(status, field)
	var kib float64
	_, _ = fmt.Sscan(rest, &kib)
	return kib / 1024
}
