// Package tier assigns tests to `make test`, to the gate, or to `make test-all` and the full run alone.
package tier

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
)

// listVariable is set in the gate. It names the file in which `make test` lists the slow tests for `make test-slow`.
const listVariable = "SLOW_TESTS"

// Slow skips the test under -short. Call it in a test that takes about a second or more, and in a fixture that starts a cluster.
// Tests whose names start with TestSmoke are never skipped, so that the quick tier can use those fixtures.
func Slow(t testing.TB) {
	t.Helper()
	if !testing.Short() || strings.HasPrefix(t.Name(), "TestSmoke") {
		return
	}
	if list := os.Getenv(listVariable); list != "" {
		if err := addToList(list, t.Name()); err != nil {
			t.Fatalf("list the slow test: %v", err)
		}
	}
	t.Skip("slow: runs in make test-all")
}

// Long skips the test under -short and in the gate. Call it first in a test that needs several seconds of CPU, and in one that
// asserts how often something random happens. The gate should keep a deterministic case of the same behavior.
func Long(t testing.TB) {
	t.Helper()
	if testing.Short() || os.Getenv(listVariable) != "" {
		t.Skip("long: runs in make test-all, outside the gate")
	}
}

// packageDir is read before a test can change the working directory.
var packageDir, errPackageDir = os.Getwd()

// addToList appends a line with the name of the top-level test and its package's directory. Several test binaries append at once.
func addToList(list, test string) error {
	if errPackageDir != nil {
		return errPackageDir
	}
	file, err := os.OpenFile(list, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	topLevel, _, _ := strings.Cut(test, "/")
	_, err = fmt.Fprintln(file, topLevel, packageDir)
	return errors.Join(err, file.Close())
}
