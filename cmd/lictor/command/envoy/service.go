package envoy

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"lictor/catalog"
	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
	"lictor/internal/foundation/decoding"
)

// service is a proxy's registration with central configuration merged in.
type service struct {
	Kind, ID, Service, Datacenter string
	Port                          int
	Proxy                         catalog.Proxy
}

// sourceService is the name under which the proxy reports metrics.
func (s *service) sourceService() string { return cmp.Or(s.Proxy.DestinationServiceName, s.Service) }

// loadAccessLogs reads AccessLogs from proxy-defaults, because the agent's service endpoints omit them.
func (s *service) loadAccessLogs(ctx context.Context, cl *apiclient.Client) error {
	var defaults struct{ AccessLogs *catalog.AccessLogs }
	if err := cl.Get(ctx, "/v1/config/proxy-defaults/global", nil, &defaults); err != nil && !apiclient.NotFound(err) {
		return err
	}
	s.Proxy.AccessLogs = cmp.Or(s.Proxy.AccessLogs, defaults.AccessLogs)
	return nil
}

// isPermissive also reads MutualTLSMode from the defaults, because the agent's service endpoints omit it. A mode that cannot be read
// is strict.
func (s *service) isPermissive(ctx context.Context, cl *apiclient.Client) bool {
	mode := s.Proxy.MutualTLSMode
	for _, entry := range []string{"service-defaults/" + s.sourceService(), "proxy-defaults/global"} {
		var defaults struct{ MutualTLSMode string }
		if mode == "" && cl.Get(ctx, "/v1/config/"+entry, nil, &defaults) == nil {
			mode = defaults.MutualTLSMode
		}
	}
	return mode == "permissive"
}

// readProxy reads a proxy from the agent, or from the catalog if node is set.
func readProxy(ctx context.Context, cl *apiclient.Client, node, id string) (*service, error) {
	s, err := readService(ctx, cl, node, id)
	if err != nil {
		return nil, cli.Failf("Failed to fetch proxy %q: %w", id, err)
	}
	if s.Kind == "" {
		return nil, cli.Failf("Service %q is not a sidecar proxy or gateway", id)
	}
	return s, nil
}

func readService(ctx context.Context, cl *apiclient.Client, node, id string) (*service, error) {
	if node == "" {
		s := new(service)
		return s, cl.Get(ctx, "/v1/agent/service/"+id, nil, s)
	}
	var list struct {
		Node     struct{ Datacenter string }
		Services []*service
	}
	if err := cl.Get(ctx, "/v1/catalog/node-services/"+node, url.Values{"merge-central-config": {""}}, &list); err != nil {
		return nil, err
	}
	for _, s := range list.Services {
		if s.ID == id {
			s.Datacenter = list.Node.Datacenter
			return s, nil
		}
	}
	return nil, fmt.Errorf("not found on node %q", node)
}

// findProxy returns the ID of the agent's only matching service.
func findProxy(ctx context.Context, cl *apiclient.Client, description string, match func(*service) bool) (string, error) {
	var services map[string]*service
	if err := cl.Get(ctx, "/v1/agent/services", nil, &services); err != nil {
		return "", cli.Failf("Failed to list the agent's services: %w", err)
	}
	var ids []string
	for _, s := range services {
		if match(s) {
			ids = append(ids, s.ID)
		}
	}
	switch len(ids) {
	case 0:
		return "", cli.Failf("No %s", description)
	case 1:
		return ids[0], nil
	}
	slices.Sort(ids)
	return "", cli.Failf("More than one %s. Choose one with -proxy-id: %s", description, strings.Join(ids, ", "))
}

// options are the keys of Proxy.Config that these commands use.
type options struct {
	BindPort           json.Number `json:"bind_port"`
	StatsdURL          string      `json:"envoy_statsd_url"`
	DogstatsdURL       string      `json:"envoy_dogstatsd_url"`
	StatsTags          stringList  `json:"envoy_stats_tags"`
	StatsFlushInterval string      `json:"envoy_stats_flush_interval"`
	PrometheusBindAddr string      `json:"envoy_prometheus_bind_addr"`
	StatsBindAddr      string      `json:"envoy_stats_bind_addr"`
	ReadyBindAddr      string      `json:"envoy_ready_bind_addr"`
	CollectorSocketDir string      `json:"envoy_telemetry_collector_bind_socket_dir"`
	Template           string      `json:"envoy_bootstrap_json_tpl"`
	ExtraClusters      string      `json:"envoy_extra_static_clusters_json"`
	ExtraListeners     string      `json:"envoy_extra_static_listeners_json"`
	ExtraStatsSinks    string      `json:"envoy_extra_stats_sinks_json"`
	StatsConfig        string      `json:"envoy_stats_config_json"`
	Tracing            string      `json:"envoy_tracing_json"`
}

// parseOptions warns of a value of the wrong type and uses its default, so that one of them in proxy-defaults does not keep every
// proxy from starting. It fails for the options that add or replace parts of the bootstrap configuration.
func parseOptions(config map[string]any, warnf func(format string, args ...any)) (options, error) {
	var o options
	for _, key := range slices.Sorted(maps.Keys(config)) {
		next := o
		text, err := json.Marshal(map[string]any{key: config[key]})
		switch err = errors.Join(err, decoding.Unmarshal(text, &next)); {
		case err == nil:
			o = next
		case strings.Contains(strings.ToLower(key), "_json"):
			return o, fmt.Errorf("invalid %s in the proxy's configuration: %w", key, err)
		default:
			warnf("Warning: ignoring %s in the proxy's configuration: %v\n", key, err)
		}
	}
	return o, nil
}

// stringList also accepts a single string.
type stringList []string

// UnmarshalJSON implements json.Unmarshaler.
func (l *stringList) UnmarshalJSON(text []byte) error {
	if text[0] == '"' {
		*l = make(stringList, 1)
		return json.Unmarshal(text, &(*l)[0])
	}
	return json.Unmarshal(text, (*[]string)(l))
}
