package telemetry

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// metricMethods returns the Registry methods whose first argument is a metric name.
func metricMethods() []string {
	return []string{"Counter", "Counters", "Gauge", "GaugeFunc", "Sample", "Samples"}
}

// TestAllNamesAreKnown checks that every metric name in the source code is listed in known.tsv.
func TestAllNamesAreKnown(t *testing.T) {
	known := helpTexts()
	err := filepath.WalkDir("../..", func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.Name() == "node_modules" && d.IsDir() {
			return fs.SkipDir
		}
		if err != nil || d.IsDir() || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil || !usesTelemetry(file) {
			return nil // the compiler reports syntax errors
		}
		ast.Inspect(file, func(n ast.Node) bool {
			if name, ok := metricName(n); ok && known[name] == "" {
				t.Errorf("%s reports %q, which is not in known.tsv", path, name)
			}
			return true
		})
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func usesTelemetry(file *ast.File) bool {
	return file.Name.Name == "telemetry" || slices.ContainsFunc(file.Imports, func(i *ast.ImportSpec) bool {
		return i.Path.Value == `"lictor/internal/telemetry"`
	})
}

func metricName(n ast.Node) (string, bool) {
	call, ok := n.(*ast.CallExpr)
	if !ok || len(call.Args) == 0 {
		return "", false
	}
	method := ""
	switch f := call.Fun.(type) {
	case *ast.SelectorExpr:
		method = f.Sel.Name
	case *ast.Ident:
		method = f.Name
	}
	name, ok := call.Args[0].(*ast.BasicLit)
	if !ok || name.Kind != token.STRING || !slices.Contains(append(metricMethods(), "emit"), method) {
		return "", false
	}
	text, err := strconv.Unquote(name.Value)
	return text, err == nil
}

func TestOwnSeriesAreKnown(t *testing.T) {
	cfg := DefaultConfig()
	cfg.EnableHostMetrics, cfg.DisableHostname = true, true
	r, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	known := helpTexts()
	for _, g := range r.Summary().Gauges {
		if name := strings.TrimPrefix(g.Name, "consul."); known[name] == "" {
			t.Errorf("%s is not in known.tsv", name)
		}
	}
}
