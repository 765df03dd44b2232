package resources

import (
	"cmp"
	"strings"
	"time"

	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"

	"lictor/internal/mesh/configentry"
	"lictor/internal/mesh/proxystate"
	"lictor/internal/mesh/xds/accesslog"
	"lictor/internal/mesh/xds/validation"
)

const defaultConnectTimeout = 5 * time.Second

type upstreamConfig = configentry.UpstreamConfig

// loadConfig reads Proxy.Config. A stored value of the wrong type is replaced by its default. Where that could widen access,
// the builders check mistypedKey.
func (g *generator) loadConfig() {
	proxy := &g.snap.Service.Proxy
	g.config, g.mistyped = configentry.DecodeConfig[configentry.ProxyConfig](proxy.Config)
	g.config.Protocol = strings.ToLower(g.config.Protocol)
	if g.endpointsOnly {
		return
	}
	for _, err := range g.mistyped {
		g.warnf("ignoring a key of Proxy.Config or proxy-defaults: %v", err)
	}
	// By default, only requests that already belong to a trace are traced.
	g.tracing = &hcmv3.HttpConnectionManager_Tracing{RandomSampling: &typev3.Percent{}}
	if text := g.config.EnvoyListenerTracingJSON; text != "" {
		custom := &hcmv3.HttpConnectionManager_Tracing{}
		if err := parseOverride("envoy_listener_tracing_json", text, custom); err != nil {
			g.warnf("tracing is disabled: %v", err)
		} else {
			g.tracing = custom
		}
	}
	var listenerErr, filterErr error
	g.listenerLogs, listenerErr = accesslog.Listener(proxy.AccessLogs)
	g.filterLogs, filterErr = accesslog.Filter(proxy.AccessLogs)
	if err := cmp.Or(listenerErr, filterErr, validation.Check(&listenerv3.Listener{AccessLog: g.filterLogs})); err != nil {
		g.listenerLogs, g.filterLogs = nil, nil
		g.warnf("access logs are disabled: %v", err)
	}
}

// mistypedKey returns the error of the first key that is among the names, or nil.
func mistypedKey(wrong []configentry.KeyError, names ...string) error {
	for _, err := range wrong {
		if err.IsAny(names...) {
			return err
		}
	}
	return nil
}

// loadUpstreamConfig uses the default for a value of the wrong type. It fails for an override, which may restrict access.
func (g *generator) loadUpstreamConfig(u *proxystate.Upstream) (upstreamConfig, error) {
	config, wrong := configentry.DecodeUpstreamConfig(u.Config)
	if err := mistypedKey(wrong, "envoy_listener_json", "envoy_cluster_json"); err != nil {
		return config, err
	}
	for _, err := range wrong {
		g.warnf("ignoring a key of the Config of upstream %q: %v", upstreamName(u), err)
	}
	return config, nil
}

func connectTimeout(ms int) time.Duration {
	return cmp.Or(millis(ms), defaultConnectTimeout)
}

func isHTTP2(protocol string) bool { return protocol == "http2" || protocol == "grpc" }

func isHTTP(protocol string) bool { return protocol == "http" || isHTTP2(protocol) }
