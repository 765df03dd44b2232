package telemetry

import (
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"
)

func declaredGroups(t *testing.T) []Group {
	t.Helper()
	groups, err := Declarations()
	if err != nil {
		t.Fatal(err)
	}
	return groups
}

func TestDeclarationsAreComplete(t *testing.T) {
	byName, byHelp := map[string]string{}, map[string]string{}
	for _, g := range declaredGroups(t) {
		if g.Intro == "" || len(g.Metrics) == 0 {
			t.Errorf("group %q needs an introduction and metrics", g.Title)
		}
		for _, d := range g.Metrics {
			if !slices.Contains([]string{"counter", "gauge", "sample", "timer", "histogram", "any"}, d.Type) {
				t.Errorf("%s has the unknown type %q", d.Name, d.Type)
			}
			if (d.Type == "timer" || d.Type == "histogram") && d.Unit != "ms" {
				t.Errorf("%s is a timer, so its unit must be ms", d.Name)
			}
			if originTitles[d.Origin] == "" {
				t.Errorf("%s has the unknown origin %q", d.Name, d.Origin)
			}
			if len(strings.Fields(d.Description)) < 3 {
				t.Errorf("%s needs a sentence that says what it measures", d.Name)
			}
			if other := byName[prometheusName(d.Name)]; other != "" {
				t.Errorf("%s and %s have the same name in Prometheus", other, d.Name)
			}
			if other := byHelp[d.Help()]; other != "" {
				t.Errorf("%s and %s have the same description", other, d.Name)
			}
			byName[prometheusName(d.Name)], byHelp[d.Help()] = d.Name, d.Name
		}
	}
}

func TestInvalidDeclarations(t *testing.T) {
	for table, want := range map[string]string{
		"## A\na\tgauge\t-\t-\tlictor\t":   "metrics.tsv:2: a needs a sentence",
		"## A\na\tgauge\t-\t-\tlictor\t-":  "metrics.tsv:2: a needs a sentence",
		"## A\na\tgauge\tbytes":            "metrics.tsv:2: a has 3 columns",
		"a\tgauge\t-\t-\tlictor\tIt is 1.": "metrics.tsv:1: line is outside a group",
	} {
		if _, err := parseDeclarations(table); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", table, err, want)
		}
	}
}

// helpOf returns the HELP text of a Prometheus name as it is sent.
func helpOf(t *testing.T, r *Registry, name string) string {
	t.Helper()
	response := httptest.NewRecorder()
	r.Prometheus().ServeHTTP(response, httptest.NewRequest("GET", "/metrics", nil))
	_, rest, _ := strings.Cut(response.Body.String(), "# HELP "+name+" ")
	help, _, _ := strings.Cut(rest, "\n")
	return help
}

func TestHelpFollowsTheDeclaredName(t *testing.T) {
	index := indexDeclarations(declaredGroups(t))
	for retention, gauge := range map[time.Duration]string{0: "app_state_nodes", time.Minute: "app_host1_state_nodes"} {
		r, err := New(Config{Prefix: "app", Hostname: "host1", FilterDefault: true, PrometheusRetention: retention})
		if err != nil {
			t.Fatal(err)
		}
		r.Gauge("state.nodes")
		r.Counter("serf.events")
		r.Counter("serf.events.deploy.v2")
		r.Sample(httpTimer, Label{"method", "GET"}, Label{"path", "v1_kv_"}).Observe(1) // its label has an alias
		for exported, declared := range map[string]string{
			gauge: "state.nodes", "app_serf_events": "serf.events", "app_serf_events_deploy_v2": "serf.events.<name>", "app_api_http": httpTimer,
		} {
			if got := helpOf(t, r, exported); got == "" || got != index[declared].Help() {
				t.Errorf("HELP of %s is %q, want that of %s", exported, got, declared)
			}
		}
	}
}

func TestHelpIsEscaped(t *testing.T) {
	r, err := New(DefaultConfig())
	if err != nil {
		t.Fatal(err)
	}
	r.exporter.declared = func() declarationIndex {
		return declarationIndex{"a": {Description: "Size of \"`C:\\data`\".\nSecond line.", Unit: "bytes"}}
	}
	r.Counter("a")
	if got, want := helpOf(t, r, "consul_a"), `Size of "C:\\data".\nSecond line. Unit: bytes.`; got != want {
		t.Errorf("HELP is %s, want %s", got, want)
	}
}
