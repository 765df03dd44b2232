//go:build unix

package agent

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"lictor/agent/config"
	"lictor/agent/datadir"
)

func TestWarnsOfExposedDataDirectory(t *testing.T) {
	for mode, warnings := range map[os.FileMode]int{0o600: 0, 0o660: 0, 0o777: 1} {
		dir := t.TempDir()
		lock := filepath.Join(dir, datadir.LockFile)
		if err := errors.Join(os.WriteFile(lock, nil, 0o600), os.Chmod(lock, mode), os.Chmod(dir, 0o777)); err != nil {
			t.Fatal(err)
		}
		var log strings.Builder
		d := &dataDirectory{&env{lifecycle: lifecycle{Log: slog.New(slog.NewTextHandler(&log, nil))}, Cfg: new(config.Config)}}
		d.Cfg.Node.DataDir = dir
		if err := errors.Join(d.openData(), d.runCleanups()); err != nil {
			t.Fatal(err)
		}
		if strings.Count(log.String(), "can read the keys and tokens") != warnings {
			t.Errorf("files with mode %o: %q", mode, log.String())
		}
	}
}
