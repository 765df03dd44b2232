package config

import (
	"fmt"
	"strings"

	"lictor/catalog"
)

// A rejectFunc records an error for a key of a definition. The key "" means the definition itself.
type rejectFunc func(key, format string, args ...any)

// checkDefinitions validates and normalizes service and check definitions, and reports whether any has a script check.
func checkDefinitions(r *report, services []*catalog.ServiceDefinition, checks []*catalog.CheckDefinition) (scripts bool) {
	for i, s := range services {
		key := fmt.Sprintf("services[%d]", i)
		normalizeService(r, key, s)
		checkService(s, rejectAt(r, key))
		if s.Name != "" && (len(s.Name) > 63 || !onlyOf(s.Name, "-")) {
			r.warn("the service name %q cannot be looked up by DNS: use at most 63 letters, digits and dashes", s.Name)
		}
		for _, c := range s.Checks {
			scripts = scripts || isScript(c)
		}
	}
	for i, c := range checks {
		key := fmt.Sprintf("checks[%d]", i)
		normalizeCheck(r, key, c)
		checkNodeCheck(c, rejectAt(r, key))
		scripts = scripts || isScript(c)
	}
	return scripts
}

// rejectAt returns a rejectFunc for the definition at a dotted key.
func rejectAt(r *report, at string) rejectFunc {
	return func(key, format string, args ...any) {
		if key != "" {
			key = "." + key
		}
		r.reject(at+key, format, args...)
	}
}

func isScript(c *catalog.CheckDefinition) bool { return len(c.ScriptArgs) > 0 }

// serviceKinds are the kinds of services; the empty one is an ordinary service.
const serviceKinds = "connect-proxy mesh-gateway terminating-gateway ingress-gateway api-gateway"

// checkService validates a service and defaults its ID.
func checkService(s *catalog.ServiceDefinition, reject rejectFunc) {
	if s.Name == "" {
		reject("", "a service needs a name")
	}
	checkServiceBody(s, reject)
	if s.ID == "" {
		s.ID = s.Name
	}
}

// checkServiceBody runs the validations that also apply to a sidecar, which needs no name.
func checkServiceBody(s *catalog.ServiceDefinition, reject rejectFunc) {
	if s.SocketPath != "" && (s.Port != 0 || s.Address != "") {
		reject("socket_path", "cannot be used together with address or port")
	}
	if err := s.Instance("").ValidatePorts(); err != nil {
		reject("ports", "%v", err)
	}
	if w := s.Weights; w != nil && (w.Passing < 1 || w.Warning < 0 || w.Passing > 65535 || w.Warning > 65535) {
		reject("weights", "must be from 0 to 65535, and passing must be at least 1")
	}
	if s.Kind == "connect-proxy" && (s.Proxy == nil || s.Proxy.DestinationServiceName == "") {
		reject("proxy.destination_service_name", "must be set for a service of kind connect-proxy")
	}
	checkServiceMeta(s.Meta, reject)
	for i, c := range s.Checks {
		checkCheck(c, rejectWithin(reject, fmt.Sprintf("checks[%d]", i)))
	}
	if s.Check != nil {
		checkCheck(s.Check, rejectWithin(reject, "check"))
		s.Checks, s.Check = append(s.Checks, s.Check), nil // last, because the position determines the default ID
	}
	checkConnect(s, reject)
}

func rejectWithin(reject rejectFunc, at string) rejectFunc {
	return func(key, format string, args ...any) {
		if key != "" {
			key = "." + key
		}
		reject(at+key, format, args...)
	}
}

func checkServiceMeta(meta map[string]string, reject rejectFunc) {
	if len(meta) > maxMetaPairs {
		reject("meta", "contains %d pairs, but at most %d are allowed", len(meta), maxMetaPairs)
	}
	for key, content := range meta {
		if !onlyOf(key, "_-") || len(key) > maxMetaKey {
			reject("meta."+key, "the key must consist of at most %d letters, digits, dashes and underscores", maxMetaKey)
		}
		if len(content) > maxMetaValue {
			reject("meta."+key, "the value is longer than %d characters", maxMetaValue)
		}
	}
}

func checkConnect(s *catalog.ServiceDefinition, reject rejectFunc) {
	if s.Connect == nil || s.Connect.SidecarService == nil {
		return
	}
	at := "connect.sidecar_service"
	sidecar := s.Connect.SidecarService
	switch {
	case s.Connect.Native:
		reject(at, "cannot be used together with connect.native")
	case s.Kind != "":
		reject(at, "cannot be used in a service of kind %s", s.Kind)
	case sidecar.Connect != nil && sidecar.Connect.SidecarService != nil:
		reject(at, "a sidecar cannot have a sidecar")
	default:
		checkServiceBody(sidecar, rejectWithin(reject, at))
	}
}

// checkNodeCheck validates a top-level check and defaults its ID and name.
func checkNodeCheck(c *catalog.CheckDefinition, reject rejectFunc) {
	if c.ID == "" && c.Name == "" {
		reject("", "a check needs a name")
	}
	if c.ID == "" {
		c.ID = c.Name
	}
	if c.Name == "" {
		c.Name = c.ID
	}
	checkCheck(c, reject)
}

// checkCheck verifies that a check has a type and the keys which that type requires.
func checkCheck(c *catalog.CheckDefinition, reject rejectFunc) {
	kinds := checkKinds(c)
	switch {
	case len(kinds) == 0:
		reject("", "a check needs one of: ttl, args, http, tcp, udp, grpc, h2ping, os_service, docker_container_id, alias_service, alias_node")
	case len(kinds) > 1 && c.TTL != 0:
		reject("", "a check can be of one kind only, not of %s", strings.Join(kinds, " and "))
	default:
		checkTimes(c, kinds[0], reject)
	}
	if c.DockerContainerID != "" && c.Type() == "" {
		reject("args", "must be set with docker_container_id")
	}
	if c.OutputMaxSize < 0 {
		reject("output_max_size", "is %d, but must be 0 or more", c.OutputMaxSize)
	}
	if c.FailuresBeforeCritical > 0 && c.FailuresBeforeWarning > c.FailuresBeforeCritical {
		reject("failures_before_warning", "is %d, but must not be more than failures_before_critical, which is %d",
			c.FailuresBeforeWarning, c.FailuresBeforeCritical)
	}
}

// checkKinds returns the keys that are set and select a check type.
func checkKinds(c *catalog.CheckDefinition) []string {
	var kinds []string
	for _, k := range []struct {
		key string
		is  bool
	}{
		{"ttl", c.TTL != 0}, {"http", c.HTTP != ""}, {"tcp", c.TCP != ""}, {"udp", c.UDP != ""}, {"grpc", c.GRPC != ""},
		{"h2ping", c.H2PING != ""}, {"os_service", c.OSService != ""}, {"docker_container_id", c.DockerContainerID != ""},
		{"args", len(c.ScriptArgs) > 0 && c.DockerContainerID == ""}, {"alias", c.AliasNode != "" || c.AliasService != ""},
	} {
		if k.is {
			kinds = append(kinds, k.key)
		}
	}
	return kinds
}

func checkTimes(c *catalog.CheckDefinition, kind string, reject rejectFunc) {
	switch kind {
	case "ttl":
		if c.TTL < 0 {
			reject("ttl", "is %s, but must be more than 0s", c.TTL)
		}
		if c.Interval != 0 {
			reject("interval", "cannot be used together with ttl")
		}
	case "alias":
	default:
		if c.Interval <= 0 {
			reject("interval", "must be set to more than 0s for %s checks", kind)
		}
	}
}
