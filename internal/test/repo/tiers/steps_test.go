package tiers

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"lictor/internal/test/kit/tier"
)

// A step is a row of .ci/steps.
type step struct {
	name, phase, makeArguments string
	needs                      []string
}

func (s step) isSetup() bool { return s.phase == "setup" || s.phase == "always" }

func stepsOf(t *testing.T, tier string) []step {
	var steps []step
	for line := range strings.Lines(readFile(t, ".ci/steps")) {
		if fields := strings.Fields(line); len(fields) > 0 && fields[0] != "#" && strings.Contains(fields[2], tier) {
			_, arguments, _ := strings.Cut(line, " make ")
			needs := strings.Fields(strings.ReplaceAll(strings.TrimPrefix(fields[3], "-"), ",", " "))
			steps = append(steps, step{fields[0], fields[1], arguments, needs})
		}
	}
	return steps
}

// dryRun returns the commands that make would run in a fresh clone.
func dryRun(t *testing.T, arguments string) string {
	cmd := exec.Command("sh", "-c", "make -n -B "+arguments)
	cmd.Dir = root
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "GOTOOLCHAIN=local", "SEED=1"}
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("make %s: %v\n%s", arguments, err, out)
	}
	return string(out)
}

// A step has no network, and would compile beside suites that measure time.
func TestNeedsAreExactlyWhatStepsBuild(t *testing.T) {
	tier.Slow(t)
	expensive := regexp.MustCompile(`build-release .*|npm ci|build -C cmd/lictor-k8s|lictor-discover/build`)
	for _, name := range []string{"gate", "full"} {
		steps := stepsOf(t, name)
		for _, s := range steps {
			if s.isSetup() {
				continue
			}
			targets := slices.DeleteFunc(s.needs, func(need string) bool {
				return slices.ContainsFunc(steps, func(row step) bool { return row.name == need && row.isSetup() })
			})
			used := expensive.FindAllString(dryRun(t, s.makeArguments), -1)
			var prepared []string
			if len(targets) > 0 {
				prepared = expensive.FindAllString(dryRun(t, strings.Join(targets, " ")), -1)
			}
			for _, command := range used {
				if !slices.Contains(prepared, command) {
					t.Errorf("%s step %s runs %q, which its needs omit", name, s.name, command)
				}
			}
			for _, command := range prepared {
				if strings.HasPrefix(command, "build-release") && !slices.Contains(used, command) {
					t.Errorf("%s step %s does not need %q", name, s.name, command)
				}
			}
		}
	}
}

func TestShardsRunEachTestOnce(t *testing.T) {
	tier.Slow(t)
	names := []string{"FuzzA", "ExampleA"}
	for i := range 21 {
		names = append(names, fmt.Sprint("Test", i))
	}
	runs := map[string]int{}
	for _, shard := range regexp.MustCompile(`full .*race-cluster SHARD=(\S+)`).FindAllStringSubmatch(readFile(t, ".ci/steps"), -1) {
		cmd := exec.Command(root+"/.ci/shard", shard[1])
		cmd.Stdin = strings.NewReader(strings.Join(names, "\n") + "\nok  \tpackage\t0.1s\n")
		pattern, err := cmd.Output()
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range names {
			if selects(strings.TrimSpace(string(pattern)), name) {
				runs[name]++
			}
		}
	}
	for _, name := range names {
		if runs[name] != 1 {
			t.Errorf("%s runs in %d shards", name, runs[name])
		}
	}
}
