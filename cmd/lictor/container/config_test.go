package container

import (
	"fmt"
	"io/fs"
	"os"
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
