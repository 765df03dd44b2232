package proxy

import (
	"encoding/json"
	"slices"
	"testing"
)

func TestMistypedConfigKeysUseDefaults(t *testing.T) {
	var s Settings
	if err := json.Unmarshal([]byte(`{"Config": {"local_connect_timeout_ms": "30s", "bind_port": "99", "other": [1]}, "Upstreams": [
		{"DestinationName": "db", "Config": {"connect_timeout_ms": "2s", "limits": {"max_connections": 5}}},
		{"DestinationName": "custom", "Config": {"envoy_listener_json": {}}}]}`), &s); err != nil {
		t.Fatal(err)
	}
	if c := s.Upstreams[0].Config; s.Config.BindPort != 99 || s.Config.LocalConnectTimeoutMs != 0 || c.ConnectTimeoutMs != 0 || c.limits().MaxConnections != 5 {
		t.Errorf("got %+v", s)
	}
	snap := &snapshot{settings: &s}
	snap.warnUnsupported()
	if !slices.Contains(snap.warnings, "ignoring local_connect_timeout_ms in Proxy.Config or proxy-defaults: it has the wrong type") || len(snap.warnings) != 3 {
		t.Errorf("got warnings %q", snap.warnings)
	}
	for i, served := range []bool{true, false} {
		if err := (resolver{snapshot: snap, upstream: &s.Upstreams[i]}).checkSupported(); (err == nil) != served {
			t.Errorf("upstream %s: got %v, want served=%t", s.Upstreams[i].DestinationName, err, served)
		}
	}
}

// Envoy's configuration takes these spellings, so they can be in use to restrict access.
func TestOverridesAreDeniedInAnySpelling(t *testing.T) {
	for _, config := range []string{`{"envoy_public_listener_json": "{}"}`, `{"EnvoyPublicListenerJSON": "{}"}`, `{"EnvoyLocalClusterJSON": {}}`} {
		var s Settings
		if err := json.Unmarshal([]byte(`{"Config": `+config+`}`), &s); err != nil {
			t.Fatal(err)
		}
		if newPolicy(&s, &intentionSet{}, nil).denyAll == nil {
			t.Errorf("%s is ignored", config)
		}
	}
}

func TestSpellingsOfLimits(t *testing.T) {
	for _, config := range []string{
		`{"limits": [{"max_connections": "5", "other": 1}]}`, `{"limits": {"MaxConnections": 5}}`, `{"limits": {"MaxConnections": 9, "max_connections": 5}}`,
	} {
		var c upstreamConfig
		if err := json.Unmarshal([]byte(config), &c); err != nil || c.limits().MaxConnections != 5 {
			t.Errorf("%s: got %+v, %v", config, c.limits(), err)
		}
	}
}
