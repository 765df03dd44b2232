package config

import (
	"fmt"
	"strings"

	"lictor/catalog"
)

// A refusal notes what is wrong with a key of a definition; the key "" means the definition itself.
type refusal func(key, format string, args ...any)

// checkDefinitions checks and completes all services and checks of files, and says whether there is a script check.
func checkDefinitions(r *report, services []*catalog.ServiceDefinition, checks []*catalog.CheckDefinition) (scripts bool) {
	for i, s := range services {
		key := fmt.Sprintf("services[%d]", i)
		normalizeService(r, key, s)
		checkService(s, below(r, key))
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
		checkNodeCheck(c, below(r, key))
		scripts = scripts || isScript(c)
	}
	return scripts
}

// below refuses keys of one definition.
func below(r *report, at string) refusal {
	return func(key, format string, args ...any) {
		if key != "" {
			key = "." + key
		}
		r.refuse(at+key, format, args...)
	}
}

func isScript(c *catalog.CheckDefinition) bool { return len(c.ScriptArgs) > 0 }

// serviceKinds are the kinds of services; the empty one is an ordinary service.
const serviceKinds = "connect-proxy mesh-gateway terminating-gateway ingress-gateway api-gateway"

// checkService checks a service of a file and completes its id.
func checkService(s *catalog.ServiceDefinition, refuse refusal) {
	if s.Name == "" {
		refuse("", "a service needs a name")
	}
	checkServiceBody(s, refuse)
	if s.ID == "" {
		s.ID = s.Name
	}
}

// checkServiceBody checks what also holds of a sidecar, which gets its name from its service.
func checkServiceBody(s *catalog.ServiceDefinition, refuse refusal) {
	if s.SocketPath != "" && (s.Port != 0 || s.Address != "") {
		refuse("socket_path", "cannot be used together with address or port")
	}
	if err := s.Instance("").ValidatePorts(); err != nil {
		refuse("ports", "%v", err)
	}
	if w := s.Weights; w != nil && (w.Passing < 1 || w.Warning < 0 || w.Passing > 65535 || w.Warning > 65535) {
		refuse("weights", "must be from 0 to 65535, and passing must be at least 1")
	}
	if s.Kind == "connect-proxy" && (s.Proxy == nil || s.Proxy.DestinationServiceName == "") {
		refuse("proxy.destination_service_name", "must be set for a service of kind connect-proxy")
	}
	checkServiceMeta(s.Meta, refuse)
	for i, c := range s.Checks {
		checkCheck(c, inside(refuse, fmt.Sprintf("checks[%d]", i)))
	}
	if s.Check != nil {
		checkCheck(s.Check, inside(refuse, "check"))
		s.Checks, s.Check = append(s.Checks, s.Check), nil // the last one, as their order makes their ids
	}
	checkConnect(s, refuse)
}

func inside(refuse refusal, at string) refusal {
	return func(key, format string, args ...any) {
		if key != "" {
			key = "." + key
		}
		refuse(at+key, format, args...)
	}
}

func checkServiceMeta(meta map[string]string, refuse refusal) {
	if len(meta) > maxMetaPairs {
		refuse("meta", "contains %d pairs, but at most %d are allowed", len(meta), maxMetaPairs)
	}
	for key, content := range meta {
		if !onlyOf(key, "_-") || len(key) > maxMetaKey {
			refuse("meta."+key, "the key must consist of at most %d letters, digits, dashes and underscores", maxMetaKey)
		}
		if len(content) > maxMetaValue {
			refuse("meta."+key, "the value is longer than %d characters", maxMetaValue)
		}
	}
}

func checkConnect(s *catalog.ServiceDefinition, refuse refusal) {
	if s.Connect == nil || s.Connect.SidecarService == nil {
		return
	}
	at := "connect.sidecar_service"
	sidecar := s.Connect.SidecarService
	switch {
	case s.Connect.Native:
		refuse(at, "cannot be used together with connect.native")
	case s.Kind != "":
		refuse(at, "cannot be used in a service of kind %s", s.Kind)
	case sidecar.Connect != nil && sidecar.Connect.SidecarService != nil:
		refuse(at, "a sidecar cannot have a sidecar")
	default:
		checkServiceBody(sidecar, inside(refuse, at))
	}
}

// checkNodeCheck checks a check at the top level of a file and completes its id and name.
func checkNodeCheck(c *catalog.CheckDefinition, refuse refusal) {
	if c.ID == "" && c.Name == "" {
		refuse("", "a check needs a name")
	}
	if c.ID == "" {
		c.ID = c.Name
	}
	if c.Name == "" {
		c.Name = c.ID
	}
	checkCheck(c, refuse)
}

// checkCheck checks that a check has a kind, and has what the kind needs.
func checkCheck(c *catalog.CheckDefinition, refuse refusal) {
	kinds := checkKinds(c)
	switch {
	case len(kinds) == 0:
		refuse("", "a check needs one of: ttl, args, http, tcp, udp, grpc, h2ping, os_service, docker_container_id, alias_service, alias_node")
	case len(kinds) > 1 && c.TTL != 0:
		refuse("", "a check can be of one kind only, not of %s", strings.Join(kinds, " and "))
	default:
		checkTimes(c, kinds[0], refuse)
	}
	if c.DockerContainerID != "" && c.Type() == "" {
		refuse("args", "must be set with docker_container_id")
	}
	if c.OutputMaxSize < 0 {
		refuse("output_max_size", "is %d, but must be 0 or more", c.OutputMaxSize)
	}
	if c.FailuresBeforeCritical > 0 && c.FailuresBeforeWarning > c.FailuresBeforeCritical {
		refuse("failures_before_warning", "is %d, but must not be more than failures_before_critical, which is %d",
			c.FailuresBeforeWarning, c.FailuresBeforeCritical)
	}
}

// checkKinds names the keys by which a check says of what kind it is.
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

func checkTimes(c *catalog.CheckDefinition, kind string, refuse refusal) {
	switch kind {
	case "ttl":
		if c.TTL < 0 {
			refuse("ttl", "is %s, but must be more than 0s", c.TTL)
		}
		if c.Interval != 0 {
			refuse("interval", "cannot be used together with ttl")
		}
	case "alias":
	default:
		if c.Interval <= 0 {
			refuse("interval", "must be set to more than 0s for %s checks", kind)
		}
	}
}
