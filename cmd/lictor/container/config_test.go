package container

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"lictor/agent/config"
)

func TestServersEnableUIByDefault(t *testing.T) {
	for text, want := range map[string]bool{
		`{"server": true}`: true,
		`{"server": true, "ui_config": {"content_path": "/console/"}}`: true,
		`{"server": true, "ui_config": {"enabled": false}}`:            false,
		`{"server": true, "ui": false}`:                                false,
		`{"server": false}`:                                            false,
	} {
		env := map[string]string{"CONSUL_LOCAL_CONFIG": text, "CONSUL_CONFIG_DIR": t.TempDir()}
		im := Image{Root: t.TempDir(), Getenv: func(name string) string { return env[name] }}
		loaded, err := im.Load([]config.FlagValue{{Name: "bind", Value: "127.0.0.1"}})
		if err != nil {
			t.Fatal(err)
		}
		if got := loaded.Config.UI.Enabled; got != want {
			t.Errorf("%s: UI enabled = %t, want %t", text, got, want)
		}
	}
}

func TestChartServersEnableDataplaneByDefault(t *testing.T) {
	const pod, chartDir = "10.0.0.1", "consul/extra-config"
	for name, c := range map[string]struct {
		kubernetes, dir, settings string
		enabled, logged, ui       bool
	}{
		"server":            {pod, chartDir, `{"server": true}`, true, true, true},
		"trailing slash":    {pod, chartDir + "/", `{"server": true}`, true, true, true},
		"UI on":             {pod, chartDir, `{"server": true, "ui_config": {"enabled": true}}`, true, true, true},
		"UI off":            {pod, chartDir, `{"server": true, "ui": false}`, true, true, false},
		"explicit false":    {pod, chartDir, `{"server": true, "connect": {"enable_dataplane": false}}`, false, false, true},
		"explicit true":     {pod, chartDir, `{"server": true, "connect": {"enable_dataplane": true}}`, true, false, true},
		"client":            {pod, chartDir, `{"server": false}`, false, false, false},
		"another directory": {pod, "consul/other", `{"server": true}`, false, false, true},
		"no pod":            {"", chartDir, `{"server": true}`, false, false, true},
	} {
		env := map[string]string{"CONSUL_LOCAL_CONFIG": c.settings, "CONSUL_CONFIG_DIR": t.TempDir(), "KUBERNETES_SERVICE_HOST": c.kubernetes}
		im := Image{Root: t.TempDir(), Getenv: func(name string) string { return env[name] }}
		if err := os.MkdirAll(filepath.Join(im.Root, c.dir), 0o700); err != nil {
			t.Fatal(err)
		}
		loaded, err := im.Load([]config.FlagValue{{Name: "bind", Value: "127.0.0.1"}, {Name: "config-dir", Value: im.Root + "/" + c.dir}})
		if err != nil {
			t.Fatal(name, err)
		}
		enabled, ui := loaded.Config.Mesh.Connect.Dataplane, loaded.Config.UI.Enabled
		if logged := strings.Contains(fmt.Sprint(loaded.Notices), "connect.enable_dataplane"); enabled != c.enabled || logged != c.logged || ui != c.ui {
			t.Errorf("%s: enabled = %t, logged = %t, UI = %t, want %t, %t, %t", name, enabled, logged, ui, c.enabled, c.logged, c.ui)
		}
	}
}

func TestChartWithPeeringEnablesMeshTrafficByDefault(t *testing.T) {
	const pod, peering = "10.0.0.1", "server = true\npeering { enabled = true }"
	for name, c := range map[string]struct {
		kubernetes, chart, extra string
		enabled, logged          bool
	}{
		"global.peering.enabled":  {pod, peering, ``, true, true},
		"explicit dataplane":      {pod, peering, `ui = true, connect { enable_dataplane = true }`, true, true},
		"explicit false":          {pod, peering, `peering { mesh_by_default = false }`, false, false},
		"explicit true":           {pod, peering, `peering { mesh_by_default = true }`, true, false},
		"peering off":             {pod, "server = true\npeering { enabled = false }", ``, false, false},
		"mesh off":                {pod, peering, `connect { enabled = false, enable_dataplane = false }`, false, false},
		"without the chart value": {pod, `server = true`, ``, false, false},
		"only in extraConfig":     {pod, `server = true`, `peering { enabled = true }`, false, false},
		"client":                  {pod, `peering { enabled = true }`, ``, false, false},
		"no pod":                  {"", peering, ``, false, false},
	} {
		im := Image{Root: t.TempDir(), Getenv: func(name string) string { return map[string]string{"KUBERNETES_SERVICE_HOST": c.kubernetes}[name] }}
		flags := []config.FlagValue{{Name: "bind", Value: "127.0.0.1"}}
		for _, file := range [][2]string{{"consul/config", c.chart}, {"consul/extra-config", c.extra}} {
			dir := filepath.Join(im.Root, file[0])
			if err := os.MkdirAll(dir, 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(filepath.Join(dir, "server.hcl"), []byte(file[1]), 0o600); err != nil {
				t.Fatal(err)
			}
			flags = append(flags, config.FlagValue{Name: "config-dir", Value: dir})
		}
		loaded, err := im.Load(flags)
		if err != nil {
			t.Fatal(name, err)
		}
		enabled, logged := loaded.Config.Peering.MeshByDefault, strings.Contains(fmt.Sprint(loaded.Notices), "peering.mesh_by_default")
		if enabled != c.enabled || logged != c.logged {
			t.Errorf("%s: enabled = %t, logged = %t, want %t, %t", name, enabled, logged, c.enabled, c.logged)
		}
	}
}

func TestUnwritableDataDirNamesUser(t *testing.T) {
	for cause, want := range map[*fs.PathError]bool{
		{Path: "/data", Err: fs.ErrPermission}:            true,
		{Path: "/data/node-id", Err: fs.ErrPermission}:    true,
		{Path: "/data/node-id", Err: fs.ErrNotExist}:      false,
		{Path: "/database/ca.pem", Err: fs.ErrPermission}: false,
	} {
		got := ExplainDataDir(fmt.Errorf("start: %w", cause), "/data").Error()
		if strings.Contains(got, fmt.Sprint("writable by user ", os.Getuid())) != want || !strings.Contains(got, cause.Error()) {
			t.Errorf("%v: got %q, want the user named = %t", cause, got, want)
		}
	}
}
