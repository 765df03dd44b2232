//go:build unix

package cli

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestWarnsOnceOfExposedSecrets(t *testing.T) {
	for _, test := range []struct {
		dir, file os.FileMode
		warnings  int
	}{{0o755, 0o600, 0}, {0o755, 0o640, 0}, {0o700, 0o666, 0}, {0o777, 0o777, 1}} {
		dir := t.TempDir()
		path := filepath.Join(dir, "token")
		if err := errors.Join(os.WriteFile(path, nil, 0o600), os.Chmod(path, test.file), os.Chmod(dir, test.dir)); err != nil {
			t.Fatal(err)
		}
		var stderr strings.Builder
		c := &Console{Err: &stderr}
		for _, name := range []string{os.DevNull, path, path} {
			c.WarnIfExposed(name)
		}
		if strings.Count(stderr.String(), "Warning") != test.warnings {
			t.Errorf("file %o in directory %o: %q", test.file, test.dir, stderr.String())
		}
	}
}
