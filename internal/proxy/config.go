package proxy

import (
	"cmp"
	"encoding/json"
	"fmt"
	"time"

	"lictor/internal/mesh/configentry"
	"lictor/internal/proxy/forward"
)

// proxyConfig holds the keys of a proxy's opaque Config.
type proxyConfig struct {
	configentry.ProxyConfig
	configentry.LaunchConfig
	mistyped mistypedKeys
}

// UnmarshalJSON skips values of the wrong type, so that one of them in proxy-defaults does not stop every proxy.
func (c *proxyConfig) UnmarshalJSON(text []byte) error {
	var raw map[string]any
	err := json.Unmarshal(text, &raw)
	var more []configentry.KeyError
	c.ProxyConfig, c.mistyped = configentry.DecodeConfig[configentry.ProxyConfig](raw)
	c.LaunchConfig, more = configentry.DecodeConfig[configentry.LaunchConfig](raw)
	c.mistyped = append(c.mistyped, more...)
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
	err := json.Unmarshal(text, &raw)
	c.UpstreamConfig, c.mistyped = configentry.DecodeUpstreamConfig(raw)
	return err
}

func (c *upstreamConfig) limits() forward.Limits {
	l := configentry.OrZero(c.Limits)
	return forward.Limits{
		MaxConnections: configentry.OrZero(l.MaxConnections), MaxPendingRequests: configentry.OrZero(l.MaxPendingRequests),
		MaxConcurrentRequests: configentry.OrZero(l.MaxConcurrentRequests),
	}
}

// connectTimeout applies to each attempt.
func (c *upstreamConfig) connectTimeout(t *target) time.Duration {
	return cmp.Or(milliseconds(c.ConnectTimeoutMs), time.Duration(t.ConnectTimeout), defaultConnectTimeout)
}

// mistypedKeys lists the keys whose value has the wrong type.
type mistypedKeys []configentry.KeyError

// require fails if one of the keys is mistyped. It is for keys whose default could widen access.
func (m mistypedKeys) require(keys ...string) error {
	for _, wrong := range m {
		if wrong.IsAny(keys...) {
			return fmt.Errorf("%s has the wrong type", wrong.Key())
		}
	}
	return nil
}

// milliseconds converts a timeout. A negative one is not set.
func milliseconds(n int) time.Duration { return time.Duration(max(n, 0)) * time.Millisecond }
