package agent

import (
	"log/slog"
	"net"
	"net/http"
	"strings"

	"lictor/agent/config"
	"lictor/httpapi/servicemetrics"
	"lictor/httpapi/ui"
)

// uiHandler returns the web UI's handler and path, or nil and "" if the UI is disabled.
func uiHandler(cfg *config.Config, log *slog.Logger) (http.Handler, string) {
	base := uiPath(cfg)
	if base == "" {
		return nil, ""
	}
	return ui.Handler(ui.Config{Path: base, Dir: cfg.UI.Dir, Log: log, Settings: ui.Settings{
		Datacenter:            cfg.Node.Datacenter,
		PrimaryDatacenter:     cfg.Federate.Primary,
		Node:                  cfg.Node.Name,
		Domain:                strings.TrimSuffix(cfg.DNS.Domain, "."),
		ACLs:                  cfg.ACL.Enabled,
		BackupService:         cfg.Backup.Snapshot.Service,
		DashboardURLTemplates: cfg.UI.DashboardURLs,
		ServiceMetrics:        cfg.UI.ServiceMetrics,
	}}), base
}

// newServiceMetrics returns the source of the topology's traffic, or nil without ui_config.service_metrics.
func (a *Agent) newServiceMetrics() *servicemetrics.Reader {
	c := &a.Cfg.UI
	if !c.ServiceMetrics {
		return nil
	}
	header := http.Header{}
	for _, h := range c.Proxy.Headers {
		header.Add(h.Name, h.Value)
	}
	return servicemetrics.New(a.ctx, servicemetrics.Config{
		BaseURL: c.Proxy.BaseURL, Header: header, Datacenter: a.Cfg.Node.Datacenter, Log: a.Log.With("module", "agent.http"),
	})
}

// uiPath returns the web UI's path, or "" if the UI is disabled.
func uiPath(cfg *config.Config) string {
	c := &cfg.UI
	if !c.Enabled && c.Dir == "" {
		return ""
	}
	return ui.Base(c.ContentPath)
}

// reachable replaces a wildcard address with localhost, so that a browser can open it.
func reachable(address string) string {
	host, port, err := net.SplitHostPort(address)
	if ip := net.ParseIP(host); err == nil && ip != nil && ip.IsUnspecified() {
		return net.JoinHostPort("localhost", port)
	}
	return address
}
