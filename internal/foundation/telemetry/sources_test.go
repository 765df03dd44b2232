package telemetry

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"lictor/internal/test/kit/tier"
)

const repoRoot = "../../.."

// metricFunctions maps the functions whose first argument is a metric name to the type that they report.
var metricFunctions = map[string]string{
	"Counter": "counter", "Counters": "counter", "Gauge": "gauge", "GaugeFunc": "gauge", "emit": "gauge", "Sample": "sample", "Samples": "sample",
}

// builtNames lists the names that the code builds from parts. The submatch must be a string literal in the file.
// TestMetricNames in package agent checks that the names which result are declared.
var builtNames = []struct{ pattern, file string }{
	{`^fsm\.(.+)$`, "internal/schema/commands.go"},
	{`^(.+)$`, "internal/schema/metrics.go"},
	{`^client\.(?:api\.success|api|rpc\.error)\.(.+)$`, "httpapi/catalog_metrics.go"},
	{`^(.+)\.(?:query|query-tag|query-tags|not-found)$`, "catalog/metrics.go"},
	{`^leader\.replication\.(.+)\.(?:index|status)$`, "internal/acl/store/replicate.go"},
	{`^leader\.replication\.(.+)\.(?:index|status)$`, "internal/mesh/configentry/replication.go"},
}

// libraryKeys maps the keys in the libraries' source that are not reported as they stand to the names that are.
var libraryKeys = map[string][]string{
	"raft.leader":        {"raft.leader.oldestLogAge"},
	"serf.member.<name>": {"serf.member.failed", "serf.member.left"},

	"raft.fsm.store_config":     nil, // only for a state machine without batching
	"raft.rpc.processHeartbeat": nil, // raftstore replaces the heartbeat handler
	"raft.wal.stable_gets":      nil, // the term and vote are in BoltDB
	"raft.wal.stable_sets":      nil,

	// raftstore sets NoLegacyTelemetry.
	"raft.replication.appendEntries.logs.<name>": nil,
	"raft.replication.appendEntries.rpc.<name>":  nil,
	"raft.replication.heartbeat.<name>":          nil,
	"raft.replication.installSnapshot.<name>":    nil,
}

// TestDeclarationsMatchTheSource compares metrics.tsv with the source of Lictor and of its libraries, in both directions.
func TestDeclarationsMatchTheSource(t *testing.T) {
	tier.Slow(t)
	index := indexDeclarations(declaredGroups(t))
	used := map[string]bool{}
	for _, name := range libraryMetrics(t) {
		used[name] = true
		if _, ok := index[name]; !ok {
			t.Errorf("a library reports %s, which metrics.tsv does not declare", name)
		}
	}
	for path, file := range filesWithMetrics(t) {
		for _, text := range stringLiterals(file) {
			used[text] = true
		}
		for name, kind := range reportedMetrics(file) {
			d, ok := index.find(name)
			if !ok {
				t.Errorf("%s reports %s, which metrics.tsv does not declare", path, name)
			} else if strings.NewReplacer("timer", "sample", "histogram", "sample").Replace(d.Type) != kind {
				t.Errorf("%s reports %s as a %s, but it is declared as a %s", path, name, kind, d.Type)
			}
		}
	}
	for _, built := range builtNames {
		pattern, parts := regexp.MustCompile(built.pattern), stringLiterals(parseFile(t, filepath.Join(repoRoot, built.file)))
		for name := range index {
			if m := pattern.FindStringSubmatch(name); m != nil && slices.Contains(parts, m[1]) {
				used[name] = true
			}
		}
	}
	for name := range index {
		if !used[name] {
			t.Errorf("metrics.tsv declares %s, which no code reports", name)
		}
	}
}

func TestRuntimeAndHostGaugesAreDeclared(t *testing.T) {
	cfg := DefaultConfig()
	cfg.EnableHostMetrics, cfg.DisableHostname = true, true
	r, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	index := indexDeclarations(declaredGroups(t))
	for _, g := range r.Summary().Gauges {
		if d := index[strings.TrimPrefix(g.Name, "consul.")]; d.Type != "gauge" || len(d.Labels) != len(g.Labels) {
			t.Errorf("metrics.tsv does not declare %s as a gauge with the labels %v", g.Name, g.Labels)
		}
	}
}

// filesWithMetrics parses the production files that are in this package, import it or use a registry that another type holds.
func filesWithMetrics(t *testing.T) map[string]*ast.File {
	files := map[string]*ast.File{}
	usesTelemetry := regexp.MustCompile(`package telemetry|/internal/foundation/telemetry"|[Mm]etrics\.`)
	walkRepo(t, ".go", func(path, text string) {
		if usesTelemetry.MatchString(text) && !strings.HasSuffix(path, "_test.go") {
			files[path] = parseFile(t, filepath.Join(repoRoot, path))
		}
	})
	return files
}

// reportedMetrics returns the type of each metric whose name is a literal argument in the file.
func reportedMetrics(file *ast.File) map[string]string {
	found := map[string]string{}
	ast.Inspect(file, func(n ast.Node) bool {
		if function, name := callWithLiteral(n); metricFunctions[function] != "" {
			found[name] = metricFunctions[function]
		}
		return true
	})
	return found
}

// libraryMetrics returns the names in the source of the libraries that report through go-metrics.
func libraryMetrics(t *testing.T) (names []string) {
	args := []string{"list", "-f", `{{range .GoFiles}}{{$.Dir}}/{{.}}{{"\n"}}{{end}}`}
	for _, library := range []string{"raft", "raft-boltdb/v2", "raft-wal", "memberlist", "serf/serf", "serf/coordinate"} {
		args = append(args, "github.com/hashicorp/"+library)
	}
	paths, err := exec.Command("go", args...).Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	for path := range strings.Lines(string(paths)) {
		if path = strings.TrimSpace(path); path == "" {
			continue
		}
		ast.Inspect(parseFile(t, path), func(n ast.Node) bool {
			key := libraryKey(n)
			if reported, ok := libraryKeys[key]; ok {
				names = append(names, reported...)
			} else if key != "" {
				names = append(names, key)
			}
			return true
		})
	}
	return names
}

// libraryKey returns the name in a go-metrics key, such as []string{"raft", "apply"}, or in a call of raft-wal's collector.
func libraryKey(n ast.Node) string {
	if function, name := callWithLiteral(n); function == "IncrementCounter" || function == "SetGauge" {
		return "raft.wal." + name
	}
	list, ok := n.(*ast.CompositeLit)
	if !ok || len(list.Elts) < 2 {
		return ""
	}
	var parts []string
	for _, element := range list.Elts {
		part, ok := stringLiteral(element)
		if !ok {
			part = variablePart
		}
		parts = append(parts, part)
	}
	if !slices.Contains([]string{"raft", "serf", "memberlist"}, parts[0]) {
		return ""
	}
	return strings.Join(parts, ".")
}

// callWithLiteral returns the function's name and its first argument, if n is a call that starts with a string literal.
func callWithLiteral(n ast.Node) (function, argument string) {
	call, ok := n.(*ast.CallExpr)
	if !ok || len(call.Args) == 0 {
		return "", ""
	}
	argument, ok = stringLiteral(call.Args[0])
	if !ok {
		return "", ""
	}
	switch f := call.Fun.(type) {
	case *ast.SelectorExpr:
		return f.Sel.Name, argument
	case *ast.Ident:
		return f.Name, argument
	}
	return "", ""
}

func stringLiterals(file *ast.File) (texts []string) {
	ast.Inspect(file, func(n ast.Node) bool {
		if text, ok := stringLiteral(n); ok {
			texts = append(texts, text)
		}
		return true
	})
	return texts
}

func stringLiteral(n ast.Node) (string, bool) {
	literal, ok := n.(*ast.BasicLit)
	if !ok || literal.Kind != token.STRING {
		return "", false
	}
	text, err := strconv.Unquote(literal.Value)
	return text, err == nil
}

func parseFile(t *testing.T, path string) *ast.File {
	t.Helper()
	file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	return file
}

// walkRepo visits the repository's files with the given suffix. Paths are relative to its root and use slashes.
func walkRepo(t *testing.T, suffix string, visit func(path, text string)) {
	t.Helper()
	repo := os.DirFS(repoRoot)
	err := fs.WalkDir(repo, ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || path == "." {
			return err
		}
		if entry.IsDir() && (entry.Name() == "node_modules" || strings.HasPrefix(entry.Name(), ".")) {
			return fs.SkipDir
		}
		if entry.IsDir() || !strings.HasSuffix(path, suffix) {
			return nil
		}
		text, err := fs.ReadFile(repo, path)
		visit(path, string(text))
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
