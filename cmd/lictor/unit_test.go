package main

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// When the unit's first reload command rejects the configuration, systemd must not treat its exit code as a success, or it would
// continue and report a successful reload.
func TestUnitRefusesBadReload(t *testing.T) {
	unit, err := os.ReadFile("../../dist/lictor.service")
	if err != nil {
		t.Fatal(err)
	}
	reload := unitValues(string(unit), "ExecReload")
	if len(reload) == 0 {
		t.Fatal("the unit has no ExecReload")
	}
	refusing := filepath.Join(t.TempDir(), "lictor")
	if err := os.WriteFile(refusing, []byte("#!/bin/sh\nexit 1\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	err = exec.Command("/bin/sh", "-c", strings.ReplaceAll(reload[0], "/usr/local/bin/lictor", refusing)).Run()
	var exit *exec.ExitError
	if !errors.As(err, &exit) {
		t.Fatalf("%s: got %v, want a refusal", reload[0], err)
	}
	successCodes := strings.Fields(strings.Join(unitValues(string(unit), "SuccessExitStatus"), " "))
	if code := strconv.Itoa(exit.ExitCode()); slices.Contains(successCodes, code) {
		t.Errorf("%s ends with %s, which SuccessExitStatus takes for a success", reload[0], code)
	}
}

// TestUnitReloadNeedsOnlyTheShell runs the second reload command with no programs in PATH.
func TestUnitReloadNeedsOnlyTheShell(t *testing.T) {
	unit, err := os.ReadFile("../../dist/lictor.service")
	if err != nil {
		t.Fatal(err)
	}
	command := unitValues(string(unit), "ExecReload")[1]
	script, ok := strings.CutPrefix(command, "/bin/sh -c ")
	if !ok {
		t.Fatalf("%s needs a program other than the shell", command)
	}
	agent := exec.Command("sleep", "600")
	if err := agent.Start(); err != nil {
		t.Fatal(err)
	}
	defer agent.Process.Kill()
	reload := exec.Command("/bin/sh", "-c", strings.Trim(script, "'"))
	reload.Env = []string{"PATH=/nonexistent", "MAINPID=" + strconv.Itoa(agent.Process.Pid)}
	if out, err := reload.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v: %s", command, err, out)
	}
	if err := agent.Wait(); err == nil || !strings.Contains(err.Error(), "hangup") {
		t.Errorf("the process ended with %v, want SIGHUP", err)
	}
}

func TestUnitKeepsRestartingAndAllowsDocumentedPaths(t *testing.T) {
	unit, err := os.ReadFile("../../dist/lictor.service")
	if err != nil {
		t.Fatal(err)
	}
	unitSection, serviceSection, _ := strings.Cut(string(unit), "\n[Service]\n")
	if got := unitValues(unitSection, "StartLimitIntervalSec"); !slices.Equal(got, []string{"0"}) {
		t.Errorf("StartLimitIntervalSec in [Unit] is %q: a quickly failing agent would stay down", got)
	}
	for _, name := range []string{"StateDirectory", "LogsDirectory", "RuntimeDirectory"} {
		if got := unitValues(serviceSection, name); !slices.Equal(got, []string{"lictor"}) {
			t.Errorf("%s is %q: ProtectSystem makes the documented directory read-only", name, got)
		}
	}
	if got := unitValues(serviceSection, "ReadWritePaths"); !slices.Equal(got, []string{"-/var/backups/lictor"}) {
		t.Errorf("ReadWritePaths is %q: the backups of lictor init -production need their directory, which client agents lack", got)
	}
}

// unitValues returns the values of a unit file's setting, in order.
func unitValues(unit, name string) []string {
	var values []string
	for line := range strings.Lines(unit) {
		if value, ok := strings.CutPrefix(strings.TrimSpace(line), name+"="); ok {
			values = append(values, value)
		}
	}
	return values
}
