package filelock

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestOnlyAConflictIsErrHeld(t *testing.T) {
	path := filepath.Join(t.TempDir(), "lock")
	open := func() *os.File {
		f, err := os.Create(path)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { f.Close() })
		return f
	}
	first, second := open(), open()
	if err := TryLock(first); err != nil {
		t.Fatal(err)
	}
	if err := TryLock(second); !errors.Is(err, ErrHeld) {
		t.Errorf("a second lock: %v", err)
	}
	second.Close()
	if err := TryLock(second); err == nil || errors.Is(err, ErrHeld) || !strings.Contains(err.Error(), path) {
		t.Errorf("a file that cannot be locked: %v", err)
	}
}
