package envoy

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strconv"
	"text/template"
)

// renderTemplate executes envoy_bootstrap_json_tpl. Text variables are escaped for use inside a JSON string.
func (b *bootstrap) renderTemplate(s *sections) ([]byte, error) {
	t, err := template.New("envoy_bootstrap_json_tpl").Option("missingkey=error").Parse(b.options.Template)
	if err != nil {
		return nil, err
	}
	var adminLogs []string
	for _, logger := range s.adminLogs {
		adminLogs = append(adminLogs, encode(logger))
	}
	var out bytes.Buffer
	err = t.Execute(&out, map[string]any{
		"ProxyID":               contents(b.proxy.ID),
		"ProxyCluster":          contents(b.proxy.sourceService()),
		"ProxySourceService":    contents(b.proxy.sourceService()),
		"NodeName":              contents(b.nodeName),
		"Datacenter":            contents(b.proxy.Datacenter),
		"Namespace":             "default",
		"Partition":             "default",
		"Token":                 contents(b.token),
		"LocalAgentClusterName": agentCluster,
		"AgentAddress":          contents(b.agent.address.host),
		"AgentPort":             strconv.Itoa(b.agent.address.port),
		"AgentSocket":           contents(b.agent.address.socket),
		"AgentTLS":              b.agent.caPEM != "",
		"AgentCAPEM":            contents(b.agent.caPEM),
		"AdminBindAddress":      contents(b.admin.host),
		"AdminBindPort":         strconv.Itoa(b.admin.port),
		"AdminAccessLogPath":    contents(b.adminLogPath),
		"AdminAccessLogConfig":  adminLogs,
		"PrometheusBackendPort": contents(b.prometheus.backendPort),
		"PrometheusScrapePath":  contents(b.prometheus.scrapePath),
		"StaticClustersJSON":    contents(s.clusters),
		"StaticListenersJSON":   contents(s.listeners),
		"StaticSecretsJSON":     contents(s.secrets),
		"StatsSinksJSON":        contents(s.statsSinks),
		"StatsConfigJSON":       encode(s.statsConfig),
		"StatsFlushInterval":    s.flushInterval,
		"TracingConfigJSON":     encode(s.tracing),
	})
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(out.Bytes(), new(object)); err != nil {
		return nil, fmt.Errorf("envoy_bootstrap_json_tpl does not produce a JSON object: %w", err)
	}
	return out.Bytes(), nil
}

// encode returns value as JSON, or "" if it is empty.
func encode[T string | object | []object](value T) string {
	if len(value) == 0 {
		return ""
	}
	text, _ := json.Marshal(value) // Objects hold only JSON values.
	return string(text)
}

// contents is encode without the enclosing quotes or brackets.
func contents[T string | []object](value T) string {
	if text := encode(value); text != "" {
		return text[1 : len(text)-1]
	}
	return ""
}
