//go:build e2e && linux

package outside

import (
	"io"
	"net"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
	"lictor/internal/test/kit/testport"
)

// metricsWait is longer than the interval at which the agent sends metrics.
const metricsWait = 12 * time.Second

// noise makes the agent emit metrics, audit records and debug lines, enough to fill a socket or pipe within a few calls.
func (h *host) noise() error {
	for range 15 {
		if err := h.agent.Call("GET", "/v1/kv/unrelated", nil, nil); err != nil {
			return err
		}
	}
	return nil
}

func statsite(h *host, f fault) work {
	var received counter
	addr := h.target(f, false, serveEach(func(c net.Conn) { _, _ = io.Copy(&received, c) }))
	h.agent.Set(object{"telemetry": object{"statsite_address": addr}})
	return advances(received.Load, metricsWait, h.noise)
}

func statsd(h *host, f fault) work {
	addr := testport.Addr(h.t)
	h.agent.Set(object{"telemetry": object{"statsd_address": addr}})
	return advances(h.datagrams(f, "udp", addr, nil).Load, metricsWait, h.noise)
}

// privateDevices hides the host's /dev and /run, and with them its syslog socket. The row can then create its sockets there.
func (h *host) privateDevices() {
	dev := h.t.TempDir()
	null := filepath.Join(dev, "null")
	h.must(syscall.Mount("none", dev, "tmpfs", 0, ""))
	h.t.Cleanup(func() { h.must(syscall.Unmount(dev, syscall.MNT_DETACH)) })
	h.must(os.WriteFile(null, nil, 0o600))
	h.must(syscall.Mount("/dev/null", null, "", syscall.MS_BIND, ""))
	h.must(syscall.Mount(dev, "/dev", "", syscall.MS_BIND|syscall.MS_REC, ""))
	h.must(syscall.Mount("none", "/run", "tmpfs", 0, ""))
}

// unixSocket receives datagrams at a path in /dev or /run.
func (h *host) unixSocket(f fault, path string) *counter {
	h.privateDevices()
	return h.datagrams(f, "unixgram", path, nil)
}

func dogStatsD(h *host, f fault) work {
	h.agent.Set(object{"telemetry": object{"dogstatsd_addr": "unix:///run/dogstatsd"}})
	return advances(h.unixSocket(f, "/run/dogstatsd").Load, metricsWait, h.noise)
}

func notifySocket(h *host, f fault) work {
	h.setenv("NOTIFY_SOCKET", "/run/notify")
	return advances(h.unixSocket(f, "/run/notify").Load, time.Second, h.reload)
}

func syslog(h *host, f fault) work {
	h.agent.Set(object{"enable_syslog": true, "log_level": "debug"})
	return advances(h.unixSocket(f, "/dev/log").Load, deliveryWait, h.noise)
}

// audit sends many requests while the sink is not read, because the agent notices that only when its queue of 4,096 records is full.
func (h *host) audit(f fault, sink object, received *counter) work {
	sink["format"], sink["delivery_guarantee"] = "json", "best-effort"
	h.agent.Set(object{"audit": object{"enabled": true, "sink": object{"sink": sink}}})
	var blocked atomic.Bool
	h.onFault(func() { blocked.Store(f != gone) }, func() { blocked.Store(false) })
	return advances(received.Load, deliveryWait, func() error {
		for i := 0; i < 70 && blocked.Load(); i++ {
			if err := h.noise(); err != nil {
				return err
			}
		}
		return h.noise()
	})
}

func auditSyslog(h *host, f fault) work {
	return h.audit(f, object{"type": "syslog"}, h.unixSocket(f, "/dev/log"))
}

func auditPipe(h *host, f fault) work {
	received := new(counter)
	return h.audit(f, object{"type": "file", "path": h.pipe(f, received)}, received)
}

func auditFile(h *host, f fault) work {
	dir, written := h.share()
	return h.besideScriptCheck(h.audit(f, object{"type": "file", "path": dir + "/audit.json", "rotate_duration": "24h"}, written))
}

// NFS buffers writes, but not requests for attributes. If the check for deletion sent one, it would hang before a write does.
func TestAuditRecordsRequestNoAttributes(t *testing.T) {
	needFUSE(t)
	if !proccluster.Isolate(t) {
		return
	}
	h := newHost(t)
	dir, written := h.share()
	w := h.audit(hungOpenFile, object{"type": "file", "path": dir + "/audit.json"}, written)
	h.must(h.agent.Start())
	h.must(h.agent.WaitReady())
	h.must(h.agent.Put("unrelated", "value"))
	before := h.shares[0].getattrs.Load()
	h.must(w.try())
	if n := h.shares[0].getattrs.Load() - before; n > 0 {
		t.Errorf("writing records caused %d requests for attributes", n)
	}
	if proccluster.Run(t, "stat", dir+"/audit.json"); h.shares[0].getattrs.Load() == before {
		t.Error("the mount does not count requests for attributes")
	}
}

// outputReader reads the agent's standard output and error from a pipe, and appends them to the agent's usual log.
func outputReader(h *host, f fault) work {
	log, err := os.OpenFile(h.agent.LogPath, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	h.must(err)
	var received counter
	h.agent.Set(object{"log_level": "debug"})
	h.agent.Wrapper = []string{"sh", "-c", `exec "$@" >"$0" 2>&1`, h.pipe(f, io.MultiWriter(log, &received))}
	return advances(received.Load, deliveryWait, h.noise)
}

// logFolder rotates the log every second, because a mount does not affect a file that is already open.
func logFolder(h *host, f fault) work {
	path, ownPath := h.folder(f, nil)
	h.agent.Set(object{"log_file": path + "/agent.log", "log_rotate_duration": "1s", "log_level": "debug"})
	var latest int64
	return advances(func() int64 {
		if info, err := os.Stat(ownPath + "/agent.log"); err == nil {
			latest = info.ModTime().UnixNano()
		}
		return latest
	}, deliveryWait, h.noise)
}

func logFile(h *host, _ fault) work {
	dir, written := h.share()
	h.agent.Set(object{"log_file": dir + "/agent.log", "log_level": "debug"})
	return h.besideScriptCheck(advances(written.Load, deliveryWait, h.noise))
}
