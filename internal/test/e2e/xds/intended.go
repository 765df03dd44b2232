package main

import (
	"encoding/json"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"
)

// This file undoes the intended differences that any scenario can show, so that the rest of a resource is still compared.
// ../conformance/DIFFERENCES.md has their reasons.

// intendedValues are JSON. A rule applies only if both sides have exactly its values at the end of a path; "null" is an absent field.
var intendedValues = []struct{ path, consul, lictor string }{
	{"common_lb_config", `null`, `{"healthy_panic_threshold":{"value":1}}`},
	{"outlier_detection", `{}`, `{"split_external_local_origin_errors":true,"max_ejection_percent":100,"max_ejection_time":"30s",
		"interval":"2s","base_ejection_time":"4s",
		"enforcing_consecutive_5xx":0,"enforcing_success_rate":0}`},
	{"tls_params", `null`, `{"tls_maximum_protocol_version":"TLSv1_3"}`},
	{"tls_params.tls_maximum_protocol_version", `null`, `"TLSv1_3"`},
	{"remote_jwks.http_uri.timeout", `"0s"`, `"5s"`},
	{"http2_protocol_options.connection_keepalive", `null`, `{"interval":"30s","timeout":"20s"}`},
	{"ads_config.set_node_on_first_message_only", `null`, `true`},
}

// undoIntended rewrites got, which it may modify, where it differs from the recording as intended.
func undoIntended(want, got view) {
	for key := range want {
		label, _, _ := strings.Cut(key, " ")
		walkBoth("", want[key], got[key], func(path string, recorded, sent map[string]any) {
			undoValues(path, recorded, sent)
			undoRaisedLimits(recorded, sent)
			undoTagPattern(recorded, sent)
			undoDiscoveredJWT(recorded, sent)
			undoNamedCallers(recorded, sent)
			if name := valueAt[string](sent, "rds", "route_config_name"); name != "" && recorded["route_config"] != nil {
				inlineRoutes(sent, got[label+" routes "+name])
			}
		})
	}
	// Routes are only requested by name, so the comparison of their listener shows any that were not put back in place.
	maps.DeleteFunc(got, func(key string, _ any) bool { return strings.Contains(key, " routes ") && want[key] == nil })
}

// walkBoth visits the objects that both trees have at one path. The path omits list indexes.
func walkBoth(path string, want, got any, visit func(path string, want, got map[string]any)) {
	switch want := want.(type) {
	case map[string]any:
		if got, ok := got.(map[string]any); ok {
			visit(path, want, got)
			for field := range want {
				walkBoth(path+"."+field, want[field], got[field], visit)
			}
		}
	case []any:
		got, _ := got.([]any)
		for i := range min(len(want), len(got)) {
			walkBoth(path, want[i], got[i], visit)
		}
	}
}

func undoValues(path string, want, got map[string]any) {
	for field := range got {
		for _, rule := range intendedValues {
			if strings.HasSuffix(path+"."+field, "."+rule.path) && isJSON(want[field], rule.consul) && isJSON(got[field], rule.lictor) {
				restore(want, got, field)
			}
		}
	}
}

func isJSON(v any, text string) bool {
	var decoded any
	return json.Unmarshal([]byte(text), &decoded) == nil && reflect.DeepEqual(v, decoded)
}

func restore(want, got map[string]any, field string) {
	if got[field] = want[field]; want[field] == nil {
		delete(got, field)
	}
}

// undoRaisedLimits removes the circuit breakers that only follow a connection limit above Envoy's default.
func undoRaisedLimits(want, got map[string]any) {
	for _, t := range valueAt[[]any](got, "circuit_breakers", "thresholds") {
		limit := valueAt[float64](t, "max_connections")
		if limit <= 1024 || !reflect.DeepEqual(t, map[string]any{"max_connections": limit, "max_pending_requests": limit, "max_requests": limit}) {
			return
		}
		recorded := valueAt[[]any](want, "circuit_breakers", "thresholds")
		if want["circuit_breakers"] == nil || reflect.DeepEqual(recorded, []any{map[string]any{"max_connections": limit}}) {
			restore(want, got, "circuit_breakers")
		}
	}
}

// inlineRoutes puts the routes of an upstream's default discovery chain into its connection manager.
func inlineRoutes(manager map[string]any, routes any) {
	if routes, ok := routes.(map[string]any); ok && strings.HasPrefix(valueAt[string](manager, "stat_prefix"), "upstream.") {
		routes = maps.Clone(routes)
		routes["name"], _, _ = strings.Cut(valueAt[string](routes, "name"), "~") // only names in RDS must be unique
		manager["route_config"] = routes
		delete(manager, "rds")
	}
}

// undoDiscoveredJWT covers a JWT filter that came by ECDS, which has a name of its own and never waits for its keys.
func undoDiscoveredJWT(want, got map[string]any) {
	if name := valueAt[string](got, "name"); want["name"] != "envoy.filters.http.jwt_authn" || name != "envoy.filters.http.jwt_authn.intentions" {
		return
	}
	restore(want, got, "name")
	walkBoth("", want, got, func(_ string, recorded, sent map[string]any) {
		if sent["fast_listener"] == true {
			restore(recorded, sent, "fast_listener")
		}
	})
}

// undoNamedCallers removes the identities to which the handshake of a TCP filter chain is limited, if the recorded intentions name each.
func undoNamedCallers(want, got map[string]any) {
	const field = "match_typed_subject_alt_names"
	filters := valueAt[[]any](want, "filters")
	if len(filters) == 0 || valueAt[string](filters[0], "name") != "envoy.filters.network.rbac" {
		return
	}
	named := []any{map[string]any{"exact": "nobody"}}
	walkBoth("", filters[0], filters[0], func(_ string, recorded, _ map[string]any) {
		if name := recorded["principal_name"]; name != nil {
			named = append(named, name)
		}
	})
	validation := valueAt[map[string]any](got, "transport_socket", "typed_config", "common_tls_context", "validation_context")
	for _, identity := range valueAt[[]any](validation, field) {
		matcher := valueAt[map[string]any](identity, "matcher")
		if !slices.ContainsFunc(named, func(name any) bool { return reflect.DeepEqual(name, matcher) }) {
			return
		}
	}
	delete(validation, field)
}

// undoTagPattern accepts another pattern for a metric tag if it has the same result for each form of a cluster's name.
func undoTagPattern(want, got map[string]any) {
	if want["tag_name"] == nil || want["regex"] == nil || got["regex"] == nil {
		return
	}
	recorded, recordedErr := regexp.Compile(valueAt[string](want, "regex"))
	sent, sentErr := regexp.Compile(valueAt[string](got, "regex"))
	if recordedErr != nil || sentErr != nil {
		return
	}
	const domain = ".11111111-2222-3333-4444-555555555555.consul"
	for _, prefix := range []string{"", "1a47f6e1~", "failover-target~0~", "passthrough~", "v1.", "1a47f6e1~v1.", "destination.a-test."} {
		for _, name := range []string{"local_app", "dc2.internal" + domain, "db.default.dc1.internal" + domain, "db.default.dc1.query" + domain,
			"db.default.part.dc1.internal-v1" + domain, "db.default.east.external" + domain} {
			metric := "cluster." + prefix + name + ".upstream_rq_total"
			if !slices.Equal(recorded.FindStringSubmatchIndex(metric), sent.FindStringSubmatchIndex(metric)) {
				return
			}
		}
	}
	restore(want, got, "regex")
}

var customizationHash = regexp.MustCompile(`\b[0-9a-f]{8}~`)

// withoutGatewayHashes removes the discovery chain's hash from the cluster names of gateways. It is for scenarios that have a mesh
// gateway mode in proxy-defaults, which is no override to Lictor's gateways.
func withoutGatewayHashes(v view) (view, error) {
	out := view{}
	for key, value := range v {
		if label, _, _ := strings.Cut(key, " "); v[label+" cluster local_app"] == nil {
			text := customizationHash.ReplaceAllString(toJSON(value, ""), "")
			key, value = customizationHash.ReplaceAllString(key, ""), nil
			if err := json.Unmarshal([]byte(text), &value); err != nil {
				return nil, err
			}
		}
		out[key] = value
	}
	return out, nil
}

// setsDefaultGatewayMode reports whether a request writes a mesh gateway mode to proxy-defaults.
func setsDefaultGatewayMode(q request) bool {
	var entry struct {
		Kind        string
		MeshGateway struct{ Mode string }
	}
	return json.Unmarshal(q.JSON, &entry) == nil && entry.Kind == "proxy-defaults" && entry.MeshGateway.Mode != ""
}
