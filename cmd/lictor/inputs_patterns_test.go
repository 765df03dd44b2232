package main

import (
	"fmt"
	"net/http"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"lictor/agent/config"
	"lictor/httpapi"
	"lictor/httpapi/spec"
	"lictor/internal/mesh/configentry"
)

// prefixName matches the names of the fields and keys that may hold a prefix or a path.
var prefixName = regexp.MustCompile(`(?i)prefix|path|exclu|block|deny|^rules$|^source$`)

// prefixFields collects the text fields below a type whose name matches prefixName.
type prefixFields struct {
	members []string
	seen    map[reflect.Type]bool
}

func elementType(t reflect.Type) reflect.Type {
	for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice || t.Kind() == reflect.Map {
		t = t.Elem()
	}
	return t
}

// addKeys names each member by its key in the agent's configuration.
func (p *prefixFields) addKeys(t reflect.Type, parent string) {
	for f := range elementType(t).Fields() {
		key, _, _ := strings.Cut(f.Tag.Get("config"), ",")
		switch element := elementType(f.Type); {
		case key == "-" || !f.IsExported() || p.seen[element]:
		case element.Kind() == reflect.Struct:
			p.seen[element] = true // a sidecar is a service within a service
			p.addKeys(element, strings.TrimPrefix(parent+key+".", "."))
		case element.Kind() == reflect.String && prefixName.MatchString(key):
			p.members = append(p.members, strings.ReplaceAll(parent, "..", ".")+key)
		}
	}
}

// addFields names each member by its Go type and field.
func (p *prefixFields) addFields(t reflect.Type) {
	if t = elementType(t); t.Kind() != reflect.Struct || p.seen[t] {
		return
	}
	p.seen[t] = true
	for f := range t.Fields() {
		if f.IsExported() && elementType(f.Type).Kind() == reflect.String && prefixName.MatchString(f.Name) {
			p.members = append(p.members, t.Name()+"."+f.Name)
		}
		p.addFields(f.Type)
	}
}

// prefixInputs lists the configuration keys, the fields of config entries and request bodies, and the routes of writes that take a prefix or path.
func prefixInputs(t *testing.T) []string {
	p := &prefixFields{seen: map[reflect.Type]bool{}}
	p.addKeys(reflect.TypeFor[config.Config](), "")
	for _, kind := range configentry.Kinds() {
		content, err := (&configentry.Entry{Kind: kind, Text: "{}"}).Content()
		if err != nil {
			t.Fatal(err)
		}
		p.addFields(reflect.TypeOf(content))
	}
	for _, e := range httpapi.Endpoints() {
		for _, op := range slices.Concat(e.Operations[http.MethodPut], e.Operations[http.MethodPost]) {
			if optional, ok := op.Request.(spec.Optional); ok {
				op.Request = optional.Body
			}
			if op.Request != nil {
				p.addFields(reflect.TypeOf(op.Request))
			}
			if prefixName.MatchString(op.Path) {
				p.members = append(p.members, e.Path+op.Path)
			}
		}
	}
	return p.members
}

// A patternRow gives a restriction the value x/*. Either a command refuses it, or the agent's configuration covers the prefix.
type patternRow struct {
	command string // with file, the content of the file "input"
	file    string
	advice  string // in the command's error

	config  string // with %q for the value
	value   string
	covered func(*config.Config) []string
}

func patternRows() map[string]patternRow {
	deny := func(field string) patternRow {
		return patternRow{command: "config write input", advice: `write PathPrefix = "/x/"`, file: `Kind = "service-intentions" Name = "web"
			Sources { Name = "a" Permissions { Action = "deny" HTTP { ` + field + ` = "/x/*" } } }`}
	}
	return map[string]patternRow{
		"HTTPPermission.PathExact":  deny("PathExact"),
		"HTTPPermission.PathPrefix": deny("PathPrefix"),
		"HTTPPermission.PathRegex":  deny("PathRegex"),
		"Policy.Rules": {command: "acl policy create -name=p -rules=@input", advice: `write key_prefix "x/"`,
			file: `key_prefix "" { policy = "write" } key_prefix "x/*" { policy = "read" }`},
		"Quota.KeyPrefix":                  {command: "quota set -key-prefix=x/* -max-keys=1 q", advice: "remove the *"},
		"Quota.ServicePrefix":              {command: "quota set -service-prefix=x* -max-instances=1 q", advice: "remove the *"},
		"/v1/kv-history/settings/{prefix}": {command: "kv history-config enable x/*", advice: `use "x/"`},

		"http_config.block_endpoints": {config: `http_config { block_endpoints = [%q] }`, value: "/v1/kv/x/*",
			covered: func(c *config.Config) []string { return c.HTTP.Config.Block }},
		"kv_replication.prefix.exclude": {config: `kv_replication { datacenter = "dc2" prefix { source = "" exclude = [%q] } }`, value: "x/*",
			covered: func(c *config.Config) []string { return c.Replicate.Feeds()[0].Rules[0].Exclude }},
		"telemetry.prefix_filter": {config: `telemetry { prefix_filter = [%q] }`, value: "-consul.x.*",
			covered: func(c *config.Config) []string { return c.Telemetry.PrefixFilter }},
	}
}

func TestEveryPrefixAndPathHasARuleForPatterns(t *testing.T) {
	requireRows(t, prefixInputs(t), patternRows(), map[string][]string{
		"a path in a file system or a bucket": {
			"AccessLogs.Path", "Instance.SocketPath", "audit.sink.path", "license_path", "services.proxy.access_logs.path", "services.socket_path",
			"services.proxy.local_service_socket_path", "services.proxy.upstreams.local_bind_socket_path", "snapshot_agent.aws_storage.s3_key_prefix",
			"snapshot_agent.ca_path", "snapshot_agent.license_path", "snapshot_agent.local_storage.path", "snapshot_agent.snapshot.local_scratch_path",
			"tls.defaults.ca_path",
		},
		"it opens or copies what it matches, so a pattern fails closed": {
			"ExposePath.Path", "services.proxy.expose.paths.path", "ui_config.metrics_proxy.path_allowlist", "kv_replication.prefix.source",
		},
		"it routes or rewrites requests, and restricts none": {
			"HTTPMatch.PathExact", "HTTPMatch.PathPrefix", "HTTPMatch.PathRegex", "HeaderMatch.Prefix", "RouteDestination.PrefixRewrite", "URLRewrite.Path",
			"CookieConfig.Path", "ui_config.content_path",
		},
		"it is matched against no name or path": {
			"Claim.Path", "JWTHeader.ValuePrefix", "Normalization.PathWithEscapedSlashesAction", "telemetry.metrics_prefix",
		},
		"a * is usual in a header, as in Accept: */*":    {"HeaderPermission.Prefix"},
		"no proxy enforces rate limits, with any path":   {"RouteLimits.PathExact", "RouteLimits.PathPrefix", "RouteLimits.PathRegex"},
		"the route of KV history takes it from its path": {"Setting.Prefix"},
	})
}

// The packages of the stored restrictions test that a stored pattern can be written again.
func TestCommandsRefuseARestrictionWithAPattern(t *testing.T) {
	a := newTargetAgent(t)
	if err := os.WriteFile("input", []byte(`Kind = "service-defaults" Name = "web" Protocol = "http"`), 0o600); err != nil {
		t.Fatal(err)
	}
	a.mustRun("config write input")
	for name, row := range patternRows() {
		if row.command == "" {
			continue
		}
		if err := os.WriteFile("input", []byte(row.file), 0o600); err != nil {
			t.Fatal(err)
		}
		if code, out := a.run(row.command); code == 0 || !strings.Contains(out, row.advice) {
			t.Errorf("%s: got the exit code %d and %q, want the advice %s", name, code, out, row.advice)
		}
	}
}

func TestConfiguredPatternCoversItsPrefix(t *testing.T) {
	for name, row := range patternRows() {
		if row.config == "" {
			continue
		}
		loaded, err := config.Load(config.Options{Dev: true, Fragments: []string{fmt.Sprintf(row.config, row.value)}})
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if got, want := row.covered(loaded.Config), strings.TrimSuffix(row.value, "*"); !slices.Equal(got, []string{want}) {
			t.Errorf("%s: %q covers %q, want %q", name, row.value, got, want)
		}
	}
}
