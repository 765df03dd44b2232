//go:build e2e && linux

package outside

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"lictor/internal/test/kit/proccluster"
)

// folder creates a folder with executable files, for the faults hungMount and removed. Under other faults it stays healthy.
// It returns the path for the agent, and one for the test that never hangs.
func (h *host) folder(f fault, files map[string]string) (path, ownPath string) {
	mountPoint := filepath.Join(h.dir, h.name())
	path = filepath.Join(mountPoint, "folder")
	create := func() {
		h.must(os.MkdirAll(path, 0o700))
		for name, content := range files {
			h.must(os.WriteFile(filepath.Join(path, name), []byte(content), 0o700))
		}
	}
	create()
	switch f {
	case removed:
		h.onFault(func() {
			h.must(proccluster.Poll(promptLimit, func() error { return os.RemoveAll(path) })) // the agent may be adding a file
		}, create)
	case hungMount:
		beneath, err := os.Open(path)
		h.must(err)
		h.t.Cleanup(func() { beneath.Close() })
		h.hangMount(mountPoint)
		return path, fmt.Sprintf("/proc/self/fd/%d", beneath.Fd())
	}
	return path, path
}

// hangMount covers a directory with a FUSE mount that has no daemon. Every access below it waits, as with a dead NFS server.
// Closing the device fails those accesses, so they also end if this process is killed.
func (h *host) hangMount(dir string) {
	var device int
	h.onFault(func() {
		var err error
		device, err = syscall.Open("/dev/fuse", syscall.O_RDWR|syscall.O_CLOEXEC, 0)
		h.must(err)
		h.must(syscall.Mount("hung", dir, "fuse", 0, fmt.Sprintf("fd=%d,rootmode=40000,user_id=0,group_id=0", device)))
	}, func() {
		h.must(syscall.Close(device))
		h.must(syscall.Unmount(dir, syscall.MNT_DETACH))
	})
}

// misbehaviors has the shell commands of a broken program. Descriptor 9 is a file that the test locks until the repair.
var misbehaviors = map[fault]string{
	hangs:          "sleep 600",
	stalls:         "flock -s 9",
	unkillable:     "exec setpriv --reuid 65534 flock -s 9",
	ignoresSignals: "trap '' TERM INT HUP; sleep 600",
	stopsItself:    "kill -STOP $$",
	readsInput:     "cat",
	printsForEver:  "while head -c 20000 /dev/zero; do sleep 0.2; done",
	leavesJob:      "sleep 2 &",
}

// program creates a shell script, and returns its path and a count of the runs that reached its end.
func (h *host) program(f fault, name string) (path string, runs func() int64) {
	flag, record := filepath.Join(h.dir, h.name()), h.write(h.name(), "")
	script := "#!/bin/sh\n"
	if commands, ok := misbehaviors[f]; ok {
		script += fmt.Sprintf("if [ -e '%s' ]; then\nexec 9<'%[1]s'\n%s\nfi\n", flag, commands)
		var lock *os.File
		h.onFault(func() {
			var err error
			lock, err = os.Create(flag + ".new")
			h.must(err)
			h.must(syscall.Flock(int(lock.Fd()), syscall.LOCK_EX))
			h.must(os.Rename(lock.Name(), flag))
		}, func() {
			h.must(os.Remove(flag))
			h.must(lock.Close())
		})
	}
	if f == unkillable {
		// Without CAP_KILL, the agent cannot signal another user's process, as an unprivileged agent cannot signal what sudo starts.
		h.agent.Wrapper = []string{"setpriv", "--bounding-set", "-kill"}
	}
	runs = func() int64 {
		info, err := os.Stat(record)
		if err != nil {
			return 0
		}
		return info.Size()
	}
	if f == hungMount {
		// The agent cannot guard against a mount that hangs between its read of a program and execve. So the mount hangs just
		// after a run, or after a while without one.
		h.onFault(func() {
			before := runs()
			_ = proccluster.Poll(deliveryWait, proccluster.True(func() bool { return runs() != before }))
		}, func() {})
	}
	dir, _ := h.folder(f, map[string]string{name: script + fmt.Sprintf("echo >>'%s'\n", record)})
	return filepath.Join(dir, name), runs
}

// programInPath is program for one that the agent looks up in PATH.
func (h *host) programInPath(f fault, name string) (runs func() int64) {
	path, runs := h.program(f, name)
	h.setenv("PATH", filepath.Dir(path)+":"+os.Getenv("PATH"))
	return runs
}

// emptyDataFolders removes the empty folders of data_dir, as a cleaner of temporary files does. Raft's are not an outside party.
func emptyDataFolders(h *host, _ fault) work {
	h.onFault(func() {
		for _, name := range []string{"services", "checks/state", "checks"} {
			h.must(proccluster.Poll(promptLimit, func() error { return os.Remove(filepath.Join(h.agent.WorkDir, "data", name)) }))
		}
	}, func() {})
	return work{try: func() error {
		if err := h.agent.Call("PUT", "/v1/agent/service/register", object{"Name": "app", "Check": object{"TTL": "1m"}}, nil); err != nil {
			return err
		}
		return h.agent.Call("PUT", "/v1/agent/service/deregister/app", nil, nil)
	}}
}

func (h *host) reload() error { return h.agent.Call("PUT", "/v1/agent/reload", nil, nil) }

func configFile(h *host, f fault) work {
	dir, _ := h.folder(f, map[string]string{"extra.json": `{"node_meta": {"rack": "1"}}`})
	h.agent.Flags = []string{"-config-file=" + filepath.Join(dir, "extra.json")}
	return work{try: h.reload}
}

func certificateFiles(h *host, f fault) work {
	dir, _ := h.folder(f, map[string]string{"cert.pem": h.certPEM, "key.pem": h.keyPEM})
	h.must(h.agent.ReservePorts("https"))
	h.agent.Set(object{"tls": object{"https": object{"cert_file": dir + "/cert.pem", "key_file": dir + "/key.pem"}}})
	return work{try: h.reload}
}

func uiFolder(h *host, f fault) work {
	dir, _ := h.folder(f, map[string]string{"index.html": "<p>custom</p>"})
	h.agent.Set(object{"ui_config": object{"dir": dir}})
	return work{try: func() error { return h.agent.Call("GET", "/ui/", nil, nil) }}
}
