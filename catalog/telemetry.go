package catalog

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"
)

var (
	// telemetryKeys are the escape hatches for tracing, stats and their collectors, as configOverrides spells them.
	telemetryKeys = []string{
		"ENVOYTRACINGJSON", "ENVOYLISTENERTRACINGJSON", "ENVOYEXTRASTATSSINKSJSON", "ENVOYSTATSCONFIGJSON", "ENVOYEXTRASTATICCLUSTERSJSON",
	}

	// telemetryTypes are the messages and extensions of Envoy that run no code.
	telemetryTypes = []string{
		"config.metrics.v3.DogStatsdSink",
		"config.metrics.v3.StatsdSink",
		"config.trace.v3.DatadogConfig",
		"config.trace.v3.OpenTelemetryConfig",
		"config.trace.v3.ZipkinConfig",
		"extensions.filters.network.http_connection_manager.v3.HttpConnectionManager.Tracing",
		"extensions.upstreams.http.v3.HttpProtocolOptions",
	}

	// reachingField matches the fields by which Envoy uses a file, a variable or Google's gRPC client, which reads credentials, or
	// fetches further configuration. Envoy accepts both snake_case and camelCase.
	reachingField = regexp.MustCompile(`(?i)file|path|directory|environment|google_?grpc|config_?discovery|config_?source|eds_?config`)

	// reachingFormat matches the commands by which a format string does the same.
	reachingFormat = regexp.MustCompile(`(?i)%(environment|file)`)
)

// isPlainTelemetry reports whether the value of an escape hatch only sends traces or stats. No key is safe by its name: Envoy has
// a Wasm stats sink, a Lua string matcher, and tracing tags from variables.
func isPlainTelemetry(key string, value any) bool {
	text, isText := value.(string)
	text = "[" + text + "]" // some keys take several values
	if !isText || !slices.Contains(telemetryKeys, key) || !json.Valid([]byte(text)) {
		return false
	}
	d := json.NewDecoder(strings.NewReader(text)) // a map would hide a repeated field
	d.UseNumber()
	for field := ""; ; {
		token, err := d.Token()
		if err != nil {
			return int(d.InputOffset()) == len(text)
		}
		word, _ := token.(string)
		if (field == "@type" && !isTelemetryType(word)) || reachingField.MatchString(field) || reachingFormat.MatchString(word) {
			return false
		}
		field = ""
		if strings.HasPrefix(strings.TrimLeft(text[d.InputOffset():], " \t\r\n"), ":") {
			field = word
		}
	}
}

func isTelemetryType(url string) bool {
	name, ok := strings.CutPrefix(url, "type.googleapis.com/envoy.")
	return ok && slices.Contains(telemetryTypes, name)
}
