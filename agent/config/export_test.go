package config

import (
	"os"
	"path/filepath"
	"reflect"
	"testing"
)

func TestExportLoadsTheSameConfiguration(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"a.json":     `{"node_name": "file", "retry_join": ["127.0.0.3"], "datacenter": "a"}`,
		"local.json": `replaced by the inline file`,
		"z.json":     `{"domain": "z"}`,
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	o, err := FromFlags([]FlagValue{{"config-dir", dir}, {"config-format", "json"}, {"node", "flag"}, {"bind", "127.0.0.1"}, {"server", "true"},
		{"retry-join", "127.0.0.2"}, {"join", "127.0.0.4"}, {"http-port", "+80"}, {"node-meta", "a:c:d"}, {"retry-interval", "3s"},
		{"log-level", "warn"}, {"hcl", `log_level = "debug"`}})
	if err != nil {
		t.Fatal(err)
	}
	o.DataDir = t.TempDir()
	o.Inline = &InlineFile{Name: "INLINE", Path: filepath.Join(dir, "local.json"), JSON: `{"datacenter": "inline", "domain": "inline"}`}
	want, err := Load(o)
	if err != nil {
		t.Fatal(err)
	}
	sources, err := want.Export(filepath.Join(o.DataDir, "flags"))
	if err != nil {
		t.Fatal(err)
	}
	for name, options := range map[string]Options{"exported": {Paths: sources.Paths, Format: sources.Format}, "loaded again": o} {
		got, err := Load(options)
		if err != nil {
			t.Fatal(err)
		}
		if !reflect.DeepEqual(got.Config, want.Config) {
			t.Errorf("%s: the configuration differs: %v", name, Diff(want.Config, got.Config))
		}
	}
}
