package config

import (
	"cmp"
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"lictor/catalog"
)

var update = flag.Bool("update", false, "regenerate docs/reference/config.md")

const docsFile = "../../docs/reference/config.md"

const docsIntro = `# Configuration

<!-- Written by "go test ./agent/config -run TestDocs -update" from the schema. Do not edit. -->

An agent reads its configuration from these sources; later sources take precedence:

1. the defaults below, or those of ` + "`-dev`" + `;
2. files and directories in the order of ` + "`-config-file` and `-config-dir`" + ` (within a directory, files ending in
   .hcl or .json in name order);
3. flags;
4. fragments passed with ` + "`-hcl`" + `.

Files are UTF-8, or UTF-16 with a byte order mark, and may have any line ends.
Without -config-format, a named file with another extension is
skipped with a warning. If two services or checks have the same ID, the last one wins, with a warning. Most empty, zero or
negative values that cannot be used are replaced, and a warning names the value in effect.

Scalars override, lists append (flag values come first), maps and objects merge. A key whose value is null in JSON is not set. An empty file
is valid. An object may be given where a list of objects is expected, and vice versa. Durations are strings such
as "10s" or "5m"; an empty one is not set. Unknown keys, wrong types and invalid values prevent startup, and
each is reported with its file and line. ` + "`lictor validate`" + ` runs the same checks without starting an agent.

Addresses may be go-sockaddr templates such as ` + "`{{ GetPrivateIP }}`" + `. If bind_addr is 0.0.0.0, the agent advertises
[one of the host's addresses](../operations/deployment.md#advertise-address).

In the last column, **R** marks keys that may change on reload, and **-** those that are accepted but have no effect.
Setting such a key causes a warning if it belongs to an unsupported feature.
`

// TestDocs verifies that docs/reference/config.md matches the schema and that every key has a description.
func TestDocs(t *testing.T) {
	b := &docsBuilder{comments: map[string]string{}, t: t}
	b.parse(".")
	got := b.page()
	if *update {
		if err := os.MkdirAll(filepath.Dir(docsFile), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(docsFile, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	have, err := os.ReadFile(docsFile)
	if err != nil || string(have) != got {
		t.Errorf("docs/reference/config.md does not match the schema (%v); run: go test ./agent/config -run TestDocs -update", err)
	}
}

type docsBuilder struct {
	t        *testing.T
	comments map[string]string // by Type or Type.Field
	out      strings.Builder
}

func (b *docsBuilder) parse(dir string) {
	files, err := filepath.Glob(filepath.Join(dir, "*.go"))
	if err != nil {
		b.t.Fatal(err)
	}
	for _, path := range files {
		if strings.HasSuffix(path, "_test.go") || strings.HasSuffix(path, "_gen.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ParseComments)
		if err != nil {
			b.t.Fatal(err)
		}
		for _, decl := range file.Decls {
			if group, ok := decl.(*ast.GenDecl); ok {
				b.types(group)
			}
		}
	}
}

func (b *docsBuilder) types(group *ast.GenDecl) {
	for _, spec := range group.Specs {
		named, ok := spec.(*ast.TypeSpec)
		if !ok {
			continue
		}
		b.comments[named.Name.Name] = strings.Join(strings.Fields(group.Doc.Text()), " ")
		structure, ok := named.Type.(*ast.StructType)
		if !ok {
			continue
		}
		for _, f := range structure.Fields.List {
			for _, name := range f.Names {
				b.comments[named.Name.Name+"."+name.Name] = strings.TrimSpace(f.Comment.Text())
			}
		}
	}
}

// titles holds the headings of sections whose Go name is not the feature's name.
var titles = map[string]string{
	"Auto":      "Auto-encrypt and auto-config",
	"Federate":  "WAN federation",
	"AtRest":    "Encryption at rest",
	"Replicate": "KV replication",
	"Paid":      "Audit log and Enterprise keys",
}

func (b *docsBuilder) page() string {
	b.out.WriteString(docsIntro)
	root := reflect.ValueOf(Default()).Elem()
	for i := range root.NumField() {
		f := root.Type().Field(i)
		name, _, _ := strings.Cut(f.Tag.Get("config"), ",")
		intro := b.comments[f.Type.Name()]
		if titles[f.Name] != "" {
			intro = "This section" + strings.TrimPrefix(intro, f.Type.Name())
		}
		fmt.Fprintf(&b.out, "\n## %s\n\n%s\n\n", cmp.Or(titles[f.Name], f.Name), intro)
		b.out.WriteString("| key | type | default | meaning | |\n|---|---|---|---|---|\n")
		prefix := ""
		if name != "" {
			prefix = name + "."
		}
		b.rows(root.Field(i), prefix)
	}
	b.definition("Services", "services", "service", reflect.ValueOf(catalog.ServiceDefinition{}))
	b.definition("Check definitions", "checks", "check", reflect.ValueOf(catalog.CheckDefinition{}))
	b.older()
	b.flags()
	return b.out.String()
}

func (b *docsBuilder) definition(title, key, single string, v reflect.Value) {
	fmt.Fprintf(&b.out, "\n## %s\n\nKeys of each %s entry or %s block.\n\n", title, key, single)
	b.out.WriteString("| key | type | default | meaning | |\n|---|---|---|---|---|\n")
	b.rows(v, "")
}

// rows writes a row for each key of a struct and of the structs in it.
func (b *docsBuilder) rows(v reflect.Value, prefix string) {
	for i := range v.NumField() {
		f := v.Type().Field(i)
		name, option, _ := strings.Cut(f.Tag.Get("config"), ",")
		if option == "inline" {
			b.rows(v.Field(i), prefix)
			continue
		}
		if name == "" || name == "-" {
			continue
		}
		element := f.Type
		for element.Kind() == reflect.Pointer || element.Kind() == reflect.Slice {
			element = element.Elem()
		}
		_, listed := definitions()[element]
		switch {
		case element.Kind() == reflect.Struct && f.Type.Kind() == reflect.Struct && element != timeType:
			b.rows(v.Field(i), prefix+name+".")
		case element.Kind() == reflect.Struct && element != timeType && !listed:
			if f.Type.Kind() == reflect.Slice {
				name += "[]"
			}
			b.rows(reflect.New(element).Elem(), prefix+name+".")
		default:
			b.row(v.Type().Name()+"."+f.Name, prefix+name, v.Field(i))
		}
	}
}

func definitions() map[reflect.Type]string {
	return map[reflect.Type]string{
		reflect.TypeFor[catalog.ServiceDefinition](): "service", reflect.TypeFor[catalog.CheckDefinition](): "check",
	}
}

// row writes one key, described by its field comment.
func (b *docsBuilder) row(field, key string, v reflect.Value) {
	meaning, ok := definitionMeanings()[field]
	if !ok {
		meaning = b.comments[field]
	}
	if meaning == "" {
		b.t.Errorf("%s (%s) has no description", field, key)
	}
	mark, plain := "", strings.ReplaceAll(key, "[]", "")
	if covers(reloadable(), plain) {
		mark = "R"
	}
	if slices.ContainsFunc(noEffectKeys(), func(n NoEffect) bool { return covers([]string{n.Key}, plain) }) {
		mark += "-"
		if !strings.HasPrefix(meaning, "ignored") {
			meaning += " (no effect)"
		}
	} else if !ok && strings.HasPrefix(meaning, "ignored") {
		b.t.Errorf("%s is described as ignored, but is not in noEffectKeys", key)
	}
	fmt.Fprintf(&b.out, "| %s | %s | %s | %s | %s |\n", key, typeName(v.Type()), shownDefault(v), meaning, mark)
}

func typeName(t reflect.Type) string {
	switch t {
	case durationType, catalogDurationType:
		return "duration"
	case timeType:
		return "time"
	}
	if name, ok := definitions()[t]; ok {
		return name
	}
	switch t.Kind() {
	case reflect.Pointer:
		return typeName(t.Elem())
	case reflect.Slice:
		return "list of " + typeName(t.Elem())
	case reflect.Map:
		return "map of " + typeName(t.Elem())
	case reflect.Interface:
		return "anything"
	case reflect.Float64:
		return "number"
	case reflect.Struct:
		return strings.ToLower(t.Name())
	}
	return strings.TrimRight(t.Kind().String(), "0123456789")
}

func shownDefault(v reflect.Value) string {
	switch x := v.Interface().(type) {
	case time.Duration:
		return x.String()
	case time.Time, catalog.Duration:
		return ""
	}
	switch v.Kind() {
	case reflect.Slice, reflect.Map, reflect.Pointer:
		return ""
	case reflect.String:
		if v.Len() == 0 {
			return ""
		}
		return `"` + v.String() + `"`
	}
	return fmt.Sprint(v.Interface())
}

func (b *docsBuilder) older() {
	b.out.WriteString("\n## Deprecated keys\n\nThese keys are accepted, most with a warning. If both keys are set, the replacement takes precedence.\n\n| deprecated | replacement |\n|---|---|\n")
	for _, row := range renames() {
		also := ""
		if key, ok := impliedKeys()[row.from]; ok {
			also = "; turns on " + key
		}
		fmt.Fprintf(&b.out, "| %s | %s%s |\n", row.from, row.to, also)
	}
	for _, name := range removedKeys() {
		fmt.Fprintf(&b.out, "| %s | (none: it has no effect) |\n", name)
	}
}

func (b *docsBuilder) flags() {
	b.out.WriteString("\n## Agent flags\n\n| flag | type | key | meaning |\n|---|---|---|---|\n")
	for _, f := range AgentFlags() {
		fmt.Fprintf(&b.out, "| -%s | %s | %s | %s |\n", f.Name, f.Kind, f.Key, f.Help)
	}
}

// definitionMeanings describes the keys of catalog types, whose comments are not parsed.
func definitionMeanings() map[string]string {
	return map[string]string{
		"CheckDefinition.ID":                             "ID of the check on its agent; defaults to its name",
		"CheckDefinition.Name":                           "name of the check",
		"CheckDefinition.Notes":                          "free-form notes",
		"CheckDefinition.ServiceID":                      "ID of the associated service; empty for a node check",
		"CheckDefinition.Token":                          "token to register the check with",
		"CheckDefinition.ScriptArgs":                     "command and its arguments",
		"CheckDefinition.HTTP":                           "URL to request; 2xx is passing, 429 is warning",
		"CheckDefinition.Header":                         "headers of the request",
		"CheckDefinition.Method":                         "method of the request; defaults to GET",
		"CheckDefinition.Body":                           "body of the request",
		"CheckDefinition.DisableRedirects":               "do not follow redirects",
		"CheckDefinition.TCP":                            "host:port to connect to",
		"CheckDefinition.TCPUseTLS":                      "connect with TLS",
		"CheckDefinition.UDP":                            "host:port to send a packet to",
		"CheckDefinition.DockerContainerID":              "container to run args in",
		"CheckDefinition.Shell":                          "shell of the command in the container",
		"CheckDefinition.GRPC":                           "host:port, or host:port/service, of a gRPC health service",
		"CheckDefinition.GRPCUseTLS":                     "connect with TLS",
		"CheckDefinition.H2PING":                         "host:port to send an HTTP/2 ping to",
		"CheckDefinition.OSService":                      "service of the operating system",
		"CheckDefinition.AliasNode":                      "node whose health is aliased",
		"CheckDefinition.AliasService":                   "service whose health is aliased",
		"CheckDefinition.Status":                         "initial status: passing, warning or critical; defaults to critical",
		"CheckDefinition.H2PingUseTLS":                   "connect with TLS; defaults to true",
		"CheckDefinition.TTL":                            "time within which the service must report",
		"CheckDefinition.TLSServerName":                  "name that the certificate must have",
		"CheckDefinition.TLSSkipVerify":                  "accept any certificate",
		"CheckDefinition.Interval":                       "interval between runs",
		"CheckDefinition.Timeout":                        "timeout for each run",
		"CheckDefinition.OutputMaxSize":                  "maximum output size, in bytes; only an agent's TTL check can exceed check_output_max_size",
		"CheckDefinition.SuccessBeforePassing":           "consecutive successes before the status becomes passing",
		"CheckDefinition.FailuresBeforeWarning":          "consecutive failures before the status becomes warning",
		"CheckDefinition.FailuresBeforeCritical":         "consecutive failures before the status becomes critical",
		"CheckDefinition.DeregisterCriticalServiceAfter": "how long the check may be critical until its service is deregistered",
		"ServiceDefinition.Kind":                         "empty for an ordinary service, or the kind of proxy or gateway",
		"ServiceDefinition.ID":                           "ID of this instance on its agent; defaults to the name",
		"ServiceDefinition.Name":                         "name of the service",
		"ServiceDefinition.Tags":                         "tags of this instance",
		"ServiceDefinition.Address":                      "address of this instance; defaults to the node's",
		"ServiceDefinition.TaggedAddresses":              "additional addresses of this instance, each with address and port",
		"ServiceDefinition.Meta":                         "service metadata",
		"ServiceDefinition.Port":                         "port of this instance",
		"ServiceDefinition.Ports":                        "named ports of this instance, in place of port",
		"NamedPort.Name":                                 "port name, unique within the instance",
		"NamedPort.Port":                                 "port number",
		"NamedPort.Default":                              "use this port when a lookup names none; exactly one port must set it",
		"ServiceDefinition.SocketPath":                   "Unix socket of this instance, in place of address and port",
		"ServiceDefinition.Check":                        "a check of this instance",
		"ServiceDefinition.Checks":                       "checks of this instance",
		"ServiceDefinition.Token":                        "token to register the service with",
		"ServiceDefinition.EnableTagOverride":            "allow tags to be changed through the catalog API",
		"ConnectDefinition.Native":                       "the service integrates with the mesh natively, without a proxy",
		"ConnectDefinition.SidecarService":               "proxy that is registered with the service",
		"Weights.Passing":                                "weight in DNS SRV answers while passing; defaults to 1",
		"Weights.Warning":                                "weight in DNS SRV answers while warning; defaults to 1",
		"Locality.Region":                                "region, such as us-east-1",
		"Locality.Zone":                                  "zone within the region",
		"Proxy.DestinationServiceName":                   "service that the proxy represents",
		"Proxy.DestinationServiceID":                     "service instance that the proxy represents",
		"Proxy.LocalServiceAddress":                      "address of that instance; defaults to 127.0.0.1",
		"Proxy.LocalServicePort":                         "port of that instance",
		"Proxy.LocalServiceSocketPath":                   "Unix socket of that instance",
		"Proxy.Mode":                                     "empty, direct or transparent",
		"Proxy.Config":                                   "opaque proxy configuration",
		"Proxy.MutualTLSMode":                            "empty, strict or permissive",
		"AccessLogs.Enabled":                             "enable Envoy access logs",
		"AccessLogs.DisableListenerLogs":                 "do not log connections that match no filter chain",
		"AccessLogs.Type":                                "stdout, stderr or file",
		"AccessLogs.Path":                                "log file, for type file",
		"AccessLogs.JSONFormat":                          "Envoy format dictionary, as JSON",
		"AccessLogs.TextFormat":                          "Envoy format string",
		"EnvoyExtension.Name":                            "extension name, such as builtin/lua",
		"EnvoyExtension.Required":                        "fail if the extension cannot be applied",
		"EnvoyExtension.Arguments":                       "extension arguments",
		"EnvoyExtension.ConsulVersion":                   "Consul version constraint",
		"EnvoyExtension.EnvoyVersion":                    "Envoy version constraint",
		"Upstream.DestinationType":                       "service or prepared_query",
		"Upstream.DestinationNamespace":                  "namespace of the destination",
		"Upstream.DestinationPartition":                  "partition of the destination",
		"Upstream.DestinationPeer":                       "peer of the destination",
		"Upstream.DestinationName":                       "service or query to reach",
		"Upstream.Datacenter":                            "datacenter of the destination",
		"Upstream.LocalBindAddress":                      "address where the proxy listens for the destination",
		"Upstream.LocalBindPort":                         "port where the proxy listens for the destination",
		"Upstream.LocalBindSocketPath":                   "Unix socket where the proxy listens for the destination",
		"Upstream.LocalBindSocketMode":                   "mode of that socket",
		"Upstream.Config":                                "opaque upstream configuration",
		"MeshGateway.Mode":                               "none, local or remote",
		"Expose.Checks":                                  "expose check endpoints outside the mesh",
		"Expose.Port":                                    "ignored; ports of exposed paths are set one by one",
		"ExposePath.ListenerPort":                        "proxy listener port for the exposed path",
		"ExposePath.Path":                                "HTTP path to expose",
		"ExposePath.LocalPathPort":                       "port of the instance that serves the path",
		"ExposePath.Protocol":                            "http or http2",
		"TransparentProxy.OutboundListenerPort":          "port that outgoing traffic is redirected to",
		"TransparentProxy.DialedDirectly":                "let others dial this instance without its virtual address",
	}
}
