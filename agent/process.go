package agent

import (
	"io"
	"os"
	"slices"
	"syscall"
)

// LeavesOn reports whether a signal causes a graceful leave: SIGINT unless skip_leave_on_interrupt, SIGTERM if
// leave_on_terminate.
func (a *Agent) LeavesOn(s os.Signal) bool {
	if s == syscall.SIGTERM {
		return a.Cfg.Join.LeaveOnTerminate
	}
	return !a.Cfg.Join.SkipLeaveOnInt
}

// ReloadNow is like Reload but only logs errors.
func (a *Agent) ReloadNow() { _ = a.Reload() }

// DumpMetrics writes the metrics of the last interval as text.
func (a *Agent) DumpMetrics(w io.Writer) error { return a.Metrics.Summary().Dump(w) }

// LogStartup prints the startup banner and logs the agent's listeners. Scripts take that as the sign that a -dev server serves
// requests, so one with join addresses does it in the background, once it has a cluster.
func (a *Agent) LogStartup() {
	if !a.Cfg.Server.JoinFirst {
		a.logStartup()
		return
	}
	a.tasks.Go(func() {
		a.pools.awaitClusterID()
		if a.pools.active() {
			a.logStartup()
		}
	})
}

func (a *Agent) logStartup() {
	a.printBanner()
	for _, l := range a.listeners {
		scheme := l.Addr().Network()
		switch {
		case slices.Contains(a.secure, l):
			scheme = "https"
		case scheme == "tcp":
			scheme = "http"
		}
		a.Log.Info("HTTP API", "address", scheme+"://"+l.Addr().String())
	}
	if path := uiPath(a.Cfg); path != "" {
		for _, l := range a.listeners {
			if l.Addr().Network() != "unix" {
				scheme := "http://"
				if slices.Contains(a.secure, l) {
					scheme = "https://"
				}
				a.Log.Info("web UI", "address", scheme+reachable(l.Addr().String())+path)
			}
		}
	}
	for _, l := range a.dns.Addrs() {
		a.Log.Info("DNS", "address", l.String())
	}
	// Container tooling waits for this line.
	a.Log.Info("Consul agent running!", "node", a.Cfg.Node.Name, "id", a.NodeID, "datacenter", a.Cfg.Node.Datacenter, "server", a.server != nil)
}
