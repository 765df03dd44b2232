package migrate

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"lictor/internal/apiclient"
)

// warnOfSandbox warns of what the packaged unit may block in the configuration of the running Consul servers. Their API hides
// watches and key files, which only migrate check can cover.
func warnOfSandbox(ctx context.Context, c *cutover) error {
	if !c.inPlace || c.journal.begun() {
		return nil
	}
	var s sandbox
	for _, api := range c.from {
		var self struct { // apiclient.Self has only the settings with known names
			DebugConfig map[string]any
			Stats       struct{ Runtime struct{ OS string } }
		}
		err := api.call(ctx, apiclient.Request{Method: http.MethodGet, Path: apiclient.SelfPath}, &self)
		if err == nil && self.Stats.Runtime.OS == "linux" { // a later step reports an error
			s.addDebugConfig(self.DebugConfig)
		}
	}
	s.report(func(problem, remedy string) { c.console.Warnf("Warning: %s %s\n", problem, remedy) })
	return nil
}

// addDebugConfig finds settings by name at any depth, because DebugConfig has no stable format.
func (s *sandbox) addDebugConfig(fields map[string]any) {
	for _, key := range slices.Sorted(maps.Keys(fields)) {
		values, isList := fields[key].([]any)
		if !isList {
			values = []any{fields[key]}
		}
		var texts []string
		for _, value := range values {
			switch value := value.(type) {
			case map[string]any:
				s.addDebugConfig(value)
			case string:
				texts = append(texts, value)
				s.addDebugSetting(key, value)
			}
		}
		if key == "ScriptArgs" {
			container, _ := fields["DockerContainerID"].(string)
			name, _ := fields["Name"].(string)
			s.runCheck(fmt.Sprintf("check %q", cmp.Or(name, "unnamed")), commandCheck{texts, container})
		}
	}
}

func (s *sandbox) addDebugSetting(key, value string) {
	switch key {
	case "LogFile", "LogFilePath":
		s.writeFile("log_file", value)
	case "PidFile":
		s.writeFile("pid_file", value)
	case "HTTPAddrs", "HTTPSAddrs", "GRPCAddrs", "GRPCTLSAddrs":
		if socket, ok := strings.CutPrefix(value, "unix://"); ok {
			s.writeFile("addresses", socket)
		}
	case "DataDir": // the manual's override already makes it writable
		s.read("data_dir", value)
	case "CAFile", "CAPath", "CertFile":
		s.read("tls", value)
	case "UIDir", "Dir":
		s.read("ui_config", value)
	}
}
