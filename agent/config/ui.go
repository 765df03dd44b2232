package config

import (
	"encoding/json"
	"net/url"
	"path"
	"regexp"
	"strings"
)

// UI configures the web UI.
type UI struct {
	Enabled       bool              `config:"enabled" debug:"Enabled"`                                          // serve the web UI
	Dir           string            `config:"dir" debug:"Dir"`                                                  // directory containing a custom web UI
	ContentPath   string            `config:"content_path" debug:"ContentPath"`                                 // URL path of the web UI
	Provider      string            `config:"metrics_provider" debug:"MetricsProvider"`                         // metrics provider, such as prometheus
	ProviderFiles []string          `config:"metrics_provider_files" debug:"MetricsProviderFiles"`              // scripts that implement a custom metrics provider
	ProviderJSON  string            `config:"metrics_provider_options_json" debug:"MetricsProviderOptionsJSON"` // options of the provider, a JSON object
	Proxy         MetricsProxy      `config:"metrics_proxy" debug:"MetricsProxy"`
	DashboardURLs map[string]string `config:"dashboard_url_templates" debug:"DashboardURLTemplates"` // dashboard URL templates, by dashboard type

	ServiceMetrics bool `config:"service_metrics" debug:"ServiceMetrics"` // show mesh traffic from the Prometheus at metrics_proxy.base_url
}

// A MetricsProxy says how the agent reaches Prometheus.
type MetricsProxy struct {
	BaseURL   string        `config:"base_url" debug:"BaseURL"`             // URL of Prometheus, for service_metrics
	Headers   []ProxyHeader `config:"add_headers" debug:"AddHeaders"`       // headers for requests to Prometheus
	Allowlist []string      `config:"path_allowlist" debug:"PathAllowlist"` // allowed paths under base_url
}

// A ProxyHeader is a header that is added to requests.
type ProxyHeader struct {
	Name  string `config:"name" debug:"Name"`          // name of the header
	Value string `config:"value" debug:"Value,secret"` // header value
}

func (u *UI) check(r *report) {
	if !strings.HasPrefix(u.ContentPath, "/") {
		u.ContentPath = "/" + u.ContentPath
	}
	if !strings.HasSuffix(u.ContentPath, "/") {
		u.ContentPath += "/"
	}
	r.matches("ui_config.content_path", u.ContentPath, `^/[A-Za-z0-9/_-]*/?$`, "a path of letters, digits, dashes and underscores")
	if version, _ := regexp.MatchString(`^/v[0-9]+/$`, u.ContentPath); version {
		r.reject("ui_config.content_path", "is %q, which belongs to the API", u.ContentPath)
	}
	if u.Enabled && u.Dir != "" && r.isSet("ui_config.enabled") { // ui_config.dir overrides the default of -dev
		r.reject("ui_config.dir", "cannot be used together with ui_config.enabled")
	}
	if u.Provider != "" {
		r.matches("ui_config.metrics_provider", u.Provider, `^[a-z0-9_-]+$`, "lower-case letters, digits, dashes and underscores")
	}
	var options map[string]any
	if u.ProviderJSON != "" && json.Unmarshal([]byte(u.ProviderJSON), &options) != nil {
		r.reject("ui_config.metrics_provider_options_json", "must be a JSON object")
	}
	if u.Proxy.BaseURL != "" && !isHTTPURL(u.Proxy.BaseURL) {
		r.reject("ui_config.metrics_proxy.base_url", "is %q, but must be a URL with http or https", u.Proxy.BaseURL)
	}
	if _, err := url.Parse(u.Proxy.BaseURL); u.ServiceMetrics && (u.Proxy.BaseURL == "" || err != nil) {
		r.reject("ui_config.service_metrics", "needs the URL of Prometheus in ui_config.metrics_proxy.base_url")
	}
	for _, p := range u.Proxy.Allowlist {
		if !path.IsAbs(p) {
			r.reject("ui_config.metrics_proxy.path_allowlist", "contains %q, which is not an absolute path", p)
		}
	}
	for name, link := range u.DashboardURLs {
		if !isHTTPURL(link) {
			r.reject("ui_config.dashboard_url_templates."+name, "is %q, but must be a URL with http or https", link)
		}
	}
}

// isHTTPURL reports whether text is an http or https URL. The part after the scheme may be a template.
func isHTTPURL(text string) bool {
	scheme, rest, _ := strings.Cut(text, "://")
	if rest == "" || scheme != "http" && scheme != "https" {
		return false
	}
	if strings.Contains(text, "{{") {
		return true
	}
	_, err := url.Parse(text)
	return err == nil
}
