package cluster

import (
	"archive/tar"
	"cmp"
	"context"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"lictor/cmd/lictor/cli"
	"lictor/dist/monitoring"
	"lictor/internal/apiclient"
	"lictor/internal/enrollment"
)

const (
	prometheusDir      = "etc/prometheus/lictor/"
	metricsPolicy      = "lictor-metrics"
	metricsDescription = "lictor cluster prometheus"
	defaultHTTPSPort   = 8501
)

const scrapeConfig = `# Written by lictor cluster prometheus. Install it as /etc/prometheus/prometheus.yml: the paths are relative to that file.
# The alert rules and the dashboard expect the job "lictor".
global:
  scrape_interval: 15s
rule_files: [lictor/alerts.yaml]
scrape_configs:
  - job_name: lictor
    metrics_path: /v1/agent/metrics
    params:
      format: [prometheus]
    scheme: https
    tls_config: {ca_file: lictor/ca.pem}
    authorization: {type: Bearer, credentials_file: lictor/token}
    # Each URL lists all agents. Prometheus retains the last list of a URL that fails, so delete those of removed servers.
    http_sd_configs:
`

// discoveryConfig names the authorization type, because Prometheus 2.42 has no default for it in http_sd_configs.
// discoveryConfig names the type of authorization, for which the Prometheus of Debian 12 has no default here.
const discoveryConfig = `      - url: %q
        refresh_interval: 15s
        tls_config: {ca_file: lictor/ca.pem}
        authorization: {type: Bearer, credentials_file: lictor/token}
`

// NewPrometheus implements "lictor cluster prometheus".
func NewPrometheus(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	cn := c.ClientFlags(fs)
	return func(ctx context.Context, args []string) error {
		if slices.ContainsFunc(args, func(arg string) bool { return arg == "" || arg[0] == '-' || strings.ContainsAny(arg, "/ ") }) {
			return cli.Failf("Each argument must be HOST or HOST:PORT, and flags must come before them")
		}
		api, err := cn.Client()
		if err != nil {
			return err
		}
		status, err := readStatus(ctx, api)
		if err != nil {
			return err
		}
		sources := discoverySources(status, args)
		if len(sources) == 0 {
			return cli.Failf("No enrolled server has reported an HTTPS port. Name an agent as HOST:PORT")
		}
		roots, err := readRoots(ctx, api)
		if err != nil {
			return err
		}
		token, err := metricsToken(ctx, api)
		if err != nil {
			return cli.Failf("Error creating the ACL token for Prometheus: %w", err)
		}
		scrape := scrapeConfig
		for _, source := range sources {
			scrape += fmt.Sprintf(discoveryConfig, "https://"+source+clusterPath+"/targets")
		}
		return writeArchive(c.Out, []output{
			{"", "", 0o755}, {"prometheus.yaml", scrape, 0o644}, {"alerts.yaml", monitoring.Alerts, 0o644},
			{"ca.pem", roots, 0o644}, {"token", token + "\n", 0o640},
		})
	}
}

// discoverySources returns the host:port addresses at which Prometheus lists the agents. It prefers DNS names, which outlive a server.
func discoverySources(status enrollment.Status, hosts []string) (sources []string) {
	var port int
	var servers []string
	for _, h := range status.Hosts {
		if h.Role == enrollment.RoleServer && h.HTTPSPort > 0 && h.Status != "left" {
			port, servers = h.HTTPSPort, append(servers, net.JoinHostPort(h.Address, strconv.Itoa(h.HTTPSPort)))
		}
	}
	if len(hosts) == 0 && (status.Primary == "" || status.Primary == status.Datacenter) { // a secondary has the primary's names
		hosts = status.ServerNames
	}
	if len(hosts) == 0 {
		return servers
	}
	for _, host := range hosts {
		if _, _, err := net.SplitHostPort(host); err != nil {
			host = net.JoinHostPort(strings.Trim(host, "[]"), strconv.Itoa(cmp.Or(port, defaultHTTPSPort)))
		}
		sources = append(sources, host)
	}
	return sources
}

// metricsToken returns the secret of the token that an earlier run created, or creates one.
func metricsToken(ctx context.Context, api *apiclient.Client) (string, error) {
	var policy struct{ ID string }
	err := api.Get(ctx, "/v1/acl/policy/name/"+metricsPolicy, nil, &policy)
	if apiclient.NotFound(err) {
		definition := map[string]string{"Name": metricsPolicy, "Description": metricsDescription, "Rules": `agent_prefix "" { policy = "read" }`}
		err = cli.Send(ctx, api, http.MethodPut, "/v1/acl/policy", definition, &policy)
	}
	if err != nil {
		return "", err
	}
	tokens, err := api.Tokens(ctx, url.Values{"policy": {policy.ID}})
	if err != nil {
		return "", err
	}
	for _, t := range tokens {
		if t.Description == metricsDescription && t.SecretID != "" && t.SecretID != "<hidden>" { // hidden without acl:write
			return t.SecretID, nil
		}
	}
	var created apiclient.ListedToken
	err = cli.Send(ctx, api, http.MethodPut, "/v1/acl/token", map[string]any{"Description": metricsDescription, "Policies": []any{policy}}, &created)
	return created.SecretID, err
}

// writeArchive writes files under prometheusDir. The empty name is that directory. tar looks up the owners on the host.
func writeArchive(to io.Writer, files []output) error {
	archive := tar.NewWriter(to)
	modified := time.Now().Add(-time.Minute) // tar warns about a time in the host's future
	for _, f := range files {
		header := &tar.Header{
			Name: prometheusDir + f.name, Size: int64(len(f.content)), Uname: "root", Gname: "prometheus", Mode: int64(f.mode), ModTime: modified,
		}
		if err := archive.WriteHeader(header); err != nil {
			return err
		}
		if _, err := io.WriteString(archive, f.content); err != nil {
			return err
		}
	}
	return archive.Close()
}
