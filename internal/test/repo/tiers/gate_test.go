//go:build linux

package tiers

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"lictor/internal/test/kit/tier"
)

const tieredTests = `package a

import (
	"os"
	"testing"

	"lictor/internal/test/kit/tier"
)

func record(t *testing.T) {
	file, _ := os.OpenFile(os.Getenv("RAN"), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	file.WriteString(t.Name() + "\n")
}

func TestQuick(t *testing.T)     { record(t) }
func TestSlow(t *testing.T)      { t.Chdir(t.TempDir()); tier.Slow(t); record(t) }
func TestSlowNot(t *testing.T)   { record(t) }
func TestSmokeSlow(t *testing.T) { tier.Slow(t); record(t) }
func TestLong(t *testing.T)      { tier.Long(t); record(t) }

func TestParts(t *testing.T) {
	t.Run("slow", func(t *testing.T) { tier.Slow(t); record(t) })
	t.Run("long", func(t *testing.T) { tier.Long(t); record(t) })
}
`

func TestGateRunsEachTestOnceExceptLongOnes(t *testing.T) {
	p := newProject(t)
	for _, name := range []string{".ci/slow-tests", ".ci/slow-packages", "internal/test/kit/tier/tier.go"} {
		p.write(name, readFile(t, name))
	}
	p.write("a/a_test.go", tieredTests)
	p.write("integration/a_test.go", strings.ReplaceAll(tieredTests, "func Test", "func TestOther"))
	const gate = `export SLOW_TESTS=$TMPDIR/slow && go test -vet=off -count=1 -short ./a &&
		go test -vet=off -count=1 -exec $PWD/.ci/slow-tests ./integration $(.ci/slow-packages)`
	for script, want := range map[string]string{
		gate:                            "OtherParts/slow OtherQuick OtherSlow OtherSlowNot OtherSmokeSlow Parts/slow Quick Slow SlowNot SmokeSlow",
		"go test -vet=off -count=1 ./a": "Long Parts/long Parts/slow Quick Slow SlowNot SmokeSlow",
	} {
		p.shell(0, "chmod +x .ci/* && export RAN=$TMPDIR/ran && : >$RAN && "+script)
		ran := strings.Fields(p.shell(0, "sed s/^Test// ../ran"))
		slices.Sort(ran)
		if got := strings.Join(ran, " "); got != want {
			t.Errorf("%s\nran  %s\nwant %s", script, got, want)
		}
	}
}

// The gate would otherwise pass without the slow tests of all unit packages.
func TestSlowTestsFailIfTheirPackagesAreUnknown(t *testing.T) {
	tier.Slow(t)
	cmd := exec.Command("make", "-C", root, "-o", "build", "test-slow", "GO=true")
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "SLOW_TESTS=" + filepath.Join(t.TempDir(), "missing")}
	out, err := cmd.CombinedOutput()
	if err == nil || !strings.Contains(string(out), "set SLOW_TESTS") {
		t.Errorf("want a failure that names SLOW_TESTS, got %v\n%s", err, out)
	}
}
