package logging_test

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"lictor/internal/foundation/logging"
)

const rotationFailed = "failed to rotate the log file"

func TestFailedRotationIsLoggedOnce(t *testing.T) {
	path := filepath.Join(t.TempDir(), strings.Repeat("a", 245)+".log") // too long for a timestamp
	var out bytes.Buffer
	log := open(t, logging.Config{Output: &out, File: path, RotateBytes: 1}).Slog()
	for range 5 {
		log.Info("line")
	}
	if got := read(t, path); strings.Count(got, "agent: line\n") != 5 || strings.Count(got, rotationFailed) != 1 || got != out.String() {
		t.Errorf("the file has %q, and the output %q", got, &out)
	}
}

func TestRotationFailureIsLoggedAgainAfterRecovery(t *testing.T) {
	dir := t.TempDir()
	var out bytes.Buffer
	log := open(t, logging.Config{Output: &out, File: dir, RotateBytes: 1, RotateMaxFiles: -1}).Slog()
	obstacle := filepath.Join(dir, "consul-1.log") // pruning cannot remove a directory with contents
	for want := 1; want <= 2; want++ {
		if err := os.MkdirAll(filepath.Join(obstacle, "a"), 0o700); err != nil {
			t.Fatal(err)
		}
		log.Info("line")
		log.Info("line")
		if err := os.RemoveAll(obstacle); err != nil {
			t.Fatal(err)
		}
		log.Info("line")
		if got := strings.Count(out.String(), rotationFailed); got != want {
			t.Fatalf("%d errors, want %d: %s", got, want, &out)
		}
	}
}
