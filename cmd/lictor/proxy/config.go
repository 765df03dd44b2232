package proxy

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"lictor/cmd/lictor/proxy/forward"
	"lictor/internal/mesh/configentry"
)

// proxyConfig holds the keys of a proxy's opaque Config.
type proxyConfig struct {
	Protocol            string `json:"protocol"`
	BindAddress         string `json:"bind_address"`
	BindPort            number `json:"bind_port"`
	LocalServiceAddress string `json:"local_service_address"`
	LocalConnectTimeout number `json:"local_connect_timeout_ms"`
	LocalRequestTimeout number `json:"local_request_timeout_ms"`
	LocalIdleTimeout    number `json:"local_idle_timeout_ms"`
	HandshakeTimeout    number `json:"handshake_timeout_ms"`
	MaxConnections      number `json:"max_inbound_connections"`
	PrometheusAddr      string `json:"envoy_prometheus_bind_addr"`
	EnvoyListener       string `json:"envoy_public_listener_json"`
	EnvoyCluster        string `json:"envoy_local_cluster_json"`

	mistyped mistypedKeys
}

// UnmarshalJSON skips values of the wrong type, so that one of them in proxy-defaults does not stop every proxy.
func (c *proxyConfig) UnmarshalJSON(text []byte) (err error) {
	type fields proxyConfig
	c.mistyped, err = decodeKeys(text, (*fields)(c))
	return err
}

// upstreamConfig holds the keys of an upstream's opaque Config.
type upstreamConfig struct {
	configentry.UpstreamConfig
	mistyped mistypedKeys
}

// UnmarshalJSON skips values of the wrong type.
func (c *upstreamConfig) UnmarshalJSON(text []byte) error {
	var raw map[string]any
	if err := json.Unmarshal(text, &raw); err != nil {
		return err
	}
	var wrong []configentry.KeyError
	c.UpstreamConfig, wrong = configentry.DecodeUpstreamConfig(raw)
	for _, err := range wrong {
		c.mistyped = append(c.mistyped, strings.ToLower(err.Key()))
	}
	return nil
}

func (c *upstreamConfig) limits() forward.Limits {
	l := orZero(c.Limits)
	return forward.Limits{
		MaxConnections: orZero(l.MaxConnections), MaxPendingRequests: orZero(l.MaxPendingRequests), MaxConcurrentRequests: orZero(l.MaxConcurrentRequests),
	}
}

// connectTimeout applies to each attempt.
func (c *upstreamConfig) connectTimeout(t *target) time.Duration {
	return cmp.Or(time.Duration(max(c.ConnectTimeoutMs, 0))*time.Millisecond, time.Duration(t.ConnectTimeout), defaultConnectTimeout)
}

// mistypedKeys lists, in lower case, the keys whose value has the wrong type.
type mistypedKeys []string

// require fails if one of the keys is mistyped. It is for keys whose default could widen access.
func (m mistypedKeys) require(keys ...string) error {
	for _, key := range keys {
		if slices.Contains(m, key) {
			return fmt.Errorf("%s has the wrong type", key)
		}
	}
	return nil
}

// decodeKeys decodes the members of a JSON object one at a time.
func decodeKeys(text []byte, into any) (mistyped mistypedKeys, err error) {
	var members map[string]json.RawMessage
	if err := json.Unmarshal(text, &members); err != nil {
		return nil, err
	}
	for _, key := range slices.Sorted(maps.Keys(members)) {
		member, err := json.Marshal(map[string]json.RawMessage{key: members[key]})
		if err != nil || json.Unmarshal(member, into) != nil {
			mistyped = append(mistyped, strings.ToLower(key))
		}
	}
	return mistyped, nil
}

// A number is an integer in an opaque config map, where it may be quoted.
type number int

// UnmarshalJSON accepts a number, a numeric string or null.
func (n *number) UnmarshalJSON(text []byte) error {
	if string(text) == "null" {
		return nil
	}
	v, err := strconv.ParseUint(strings.Trim(string(text), `"`), 10, 32)
	if err != nil {
		return fmt.Errorf("proxy config value %s is not a non-negative integer", text)
	}
	*n = number(v)
	return nil
}

func (n number) milliseconds() time.Duration { return time.Duration(n) * time.Millisecond }
