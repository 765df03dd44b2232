package telemetry

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

var update = flag.Bool("update", false, "regenerate "+docsFile)

const docsFile = "docs/reference/metrics.md"

var originTitles = map[string]string{"docs": "Consul docs", "consul": "Consul", "lictor": "Lictor"}

// TestDocs verifies that docs/reference/metrics.md matches metrics.tsv.
func TestDocs(t *testing.T) {
	want, path := referencePage(t), filepath.Join(repoRoot, docsFile)
	if *update {
		if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if have, err := os.ReadFile(path); err != nil || string(have) != want {
		t.Errorf("%s does not match metrics.tsv (%v); run: go test ./internal/foundation/telemetry -run TestDocs -update", docsFile, err)
	}
}

// referencePage fills in the template testdata/reference.tmpl.
func referencePage(t *testing.T) string {
	var contents []string
	var tables strings.Builder
	anchor := strings.NewReplacer(" ", "-", ",", "")
	for _, g := range declaredGroups(t) {
		contents = append(contents, fmt.Sprintf("- [%s](#%s)", g.Title, anchor.Replace(strings.ToLower(g.Title))))
		fmt.Fprintf(&tables, "## %s\n\n%s\n\n| Metric | Type | Unit | Labels | Description | Origin |\n|---|---|---|---|---|---|\n", g.Title, g.Intro)
		for _, d := range g.Metrics {
			labels := ""
			if len(d.Labels) > 0 {
				labels = "`" + strings.Join(d.Labels, "`, `") + "`"
			}
			description := strings.ReplaceAll(d.Description, "|", `\|`)
			fmt.Fprintf(&tables, "| `%s` | %s | %s | %s | %s | %s |\n", d.Name, d.Type, d.Unit, labels, description, originTitles[d.Origin])
		}
		tables.WriteString("\n")
	}
	template := readRepoFile(t, "internal/foundation/telemetry/testdata/reference.tmpl")
	return strings.NewReplacer("{{contents}}", strings.Join(contents, "\n"), "{{tables}}", strings.TrimSpace(tables.String())).Replace(template)
}

func readRepoFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(repoRoot, path))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestAlertsAndDashboardUseDeclaredMetrics(t *testing.T) {
	exported := map[string]bool{}
	for name, d := range indexDeclarations(declaredGroups(t)) {
		name = prometheusName("consul." + name)
		exported[name] = true
		if d.Type == "timer" || d.Type == "sample" {
			exported[name+"_sum"], exported[name+"_count"] = true, true
		}
		if d.Type == "histogram" {
			exported[name+"_bucket"] = true
		}
	}
	envoyLabels := map[string]bool{"consul_source_service": true, "consul_source_datacenter": true, "consul_upstream_service": true}
	for _, file := range []string{"alerts.yaml", "alerts_test.yaml", "dashboard.json"} {
		names := regexp.MustCompile(`\bconsul_\w+`).FindAllString(readRepoFile(t, "dist/monitoring/"+file), -1)
		if len(names) == 0 {
			t.Errorf("found no metric in %s", file)
		}
		for _, name := range names {
			if !exported[name] && !envoyLabels[name] {
				t.Errorf("%s uses %s, which metrics.tsv does not declare", file, name)
			}
		}
	}
}

// TestManualNamesDeclaredMetrics checks each dotted name in code style that starts like a metric and is no configuration key, chart value or file.
func TestManualNamesDeclaredMetrics(t *testing.T) {
	index := indexDeclarations(declaredGroups(t))
	subjects := map[string]bool{}
	for name := range index {
		if subject, _, ok := strings.Cut(name, "."); ok {
			subjects[subject] = true
		}
	}
	configKeys := readRepoFile(t, "docs/reference/config.md")
	var chartValues any
	if err := yaml.Unmarshal([]byte(readRepoFile(t, "dist/helm/lictor/values.yaml")), &chartValues); err != nil {
		t.Fatal(err)
	}
	dottedName := regexp.MustCompile("`(?:consul\\.)?(([\\w-]+)\\.[a-z*][\\w.*-]*)`")
	fileTypes := []string{".go", ".db", ".json", ".hcl", ".md", ".pem", ".bin", ".log", ".consul"} // and DNS names
	otherNames := []string{
		"agent.segment", // a template variable of prepared queries
		// Values of the consul-k8s chart.
		"server.serverCert", "server.exposeGossipAndRPCPorts", "client.join", "client.exposeGossipPorts", "client.dataDirectoryHostPath",
	}
	checked := 0
	walkRepo(t, ".md", func(path, text string) {
		isManual := path == "README.md" || strings.HasPrefix(path, "docs/")
		if !isManual || strings.Contains(text, "Do not edit") {
			return
		}
		for _, m := range dottedName.FindAllStringSubmatch(text, -1) {
			name, subject := m[1], m[2]
			isConfigKey := strings.Contains(configKeys, "| "+strings.TrimSuffix(name, "*"))
			isFile := slices.Contains(fileTypes, filepath.Ext(name))
			if !subjects[subject] || isConfigKey || isFile || hasPath(chartValues, name) || slices.Contains(otherNames, name) {
				continue
			}
			checked++
			if !matchesDeclaration(index, name) {
				t.Errorf("%s names %s, which metrics.tsv does not declare", path, m[0])
			}
		}
	})
	if checked == 0 {
		t.Error("found no metric in the manual")
	}
}

// hasPath reports whether nested maps have a value at a dotted path.
func hasPath(value any, path string) bool {
	for key := range strings.SplitSeq(path, ".") {
		fields, _ := value.(map[string]any)
		var found bool
		if value, found = fields[key]; !found {
			return false
		}
	}
	return true
}

// matchesDeclaration reports whether a name, in which * stands for any text, is declared.
func matchesDeclaration(index declarationIndex, pattern string) bool {
	for name := range index {
		if ok, _ := filepath.Match(pattern, name); ok {
			return true
		}
	}
	_, ok := index.find(pattern)
	return ok
}
