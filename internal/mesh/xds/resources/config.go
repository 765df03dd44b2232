package resources

import (
	"cmp"
	"fmt"
	"maps"
	"strings"
	"time"

	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"

	"lictor/internal/mesh/configentry"
	"lictor/internal/mesh/xds/accesslog"
)

const defaultConnectTimeout = 5 * time.Second

// proxyConfig holds the keys of Proxy.Config that affect xDS resources.
type proxyConfig struct {
	Protocol                  string
	BindAddress               string
	BindPort                  int
	LocalConnectTimeoutMs     int
	LocalRequestTimeoutMs     *int // zero disables the timeout
	LocalIdleTimeoutMs        *int // likewise
	MaxInboundConnections     int
	MaxRequestHeadersKB       uint32
	BalanceInboundConnections string
	EnvoyDNSDiscoveryType     string
	EnvoyPublicListenerJSON   string
	EnvoyLocalClusterJSON     string
	EnvoyListenerTracingJSON  string
}

// upstreamConfig holds the keys of an upstream's Config, which are the fields of its central configuration.
type upstreamConfig = configentry.Upstream

func (g *generator) loadConfig() error {
	proxy := &g.snap.Service.Proxy
	if err := configentry.DecodeForm(proxy.Config, &g.config); err != nil {
		return fmt.Errorf("invalid Proxy.Config: %w", err)
	}
	g.config.Protocol = strings.ToLower(g.config.Protocol)
	if g.endpointsOnly {
		return nil
	}
	// By default, only requests that already belong to a trace are traced.
	g.tracing = &hcmv3.HttpConnectionManager_Tracing{RandomSampling: &typev3.Percent{}}
	if text := g.config.EnvoyListenerTracingJSON; text != "" {
		if err := parseOverride("envoy_listener_tracing_json", text, g.tracing); err != nil {
			return err
		}
	}
	var listenerErr, filterErr error
	g.listenerLogs, listenerErr = accesslog.Listener(proxy.AccessLogs)
	g.filterLogs, filterErr = accesslog.Filter(proxy.AccessLogs)
	if err := cmp.Or(listenerErr, filterErr); err != nil {
		g.warnf("access logs are disabled: %v", err)
	}
	return nil
}

func parseUpstreamConfig(raw map[string]any) (upstreamConfig, error) {
	raw = maps.Clone(raw)
	for _, key := range []string{"limits", "passive_health_check"} {
		if block, ok := raw[key].(map[string]any); ok {
			raw[key] = preferRegistered(block)
		}
	}
	var config upstreamConfig
	if err := configentry.DecodeForm(raw, &config); err != nil {
		return config, fmt.Errorf("invalid Config: %w", err)
	}
	config.Protocol = strings.ToLower(config.Protocol)
	return config, nil
}

// preferRegistered resolves a block that mixes a registration's snake_case keys with the CamelCase keys of central
// configuration. As in Consul, the registered block replaces the central one.
func preferRegistered(block map[string]any) map[string]any {
	registered := maps.Clone(block)
	maps.DeleteFunc(registered, func(key string, _ any) bool { return key != strings.ToLower(key) })
	if len(registered) == 0 {
		return block
	}
	return registered
}

func connectTimeout(ms int) time.Duration {
	return cmp.Or(time.Duration(max(ms, 0))*time.Millisecond, defaultConnectTimeout)
}

func isHTTP2(protocol string) bool { return protocol == "http2" || protocol == "grpc" }

func isHTTP(protocol string) bool { return protocol == "http" || isHTTP2(protocol) }
