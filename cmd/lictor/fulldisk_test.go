package main

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"lictor/cmd/lictor/cli"
)

var errDiskFull = errors.New("no space left on device")

// A fullDisk fails every write.
type fullDisk struct{ written bool }

func (d *fullDisk) Write([]byte) (int, error) {
	d.written = true
	return 0, errDiskFull
}

// runOnFullDisk runs a command line with standard output on a full disk.
func runOnFullDisk(t *testing.T, c *cli.Console, args []string) (code int, written, reported bool) {
	var disk fullDisk
	var stderr strings.Builder
	c.Out, c.Err = &disk, &stderr
	code = run(t.Context(), c, args)
	return code, disk.written, strings.Contains(stderr.String(), errDiskFull.Error())
}

// Every command of the scripts runs with standard output on a full disk. Its requests show whether it makes a change.
func TestUnwrittenResultFails(t *testing.T) {
	resultDespiteWrites := regexp.MustCompile(`^(acl (bootstrap|explain|token create|token clone|templated-policy preview)|peering generate-token|exec|operator verify)\b`)
	confirmsWithoutWrites := regexp.MustCompile(`^(validate|intention check|tls|snapshot save|lock|connect expose|services export|operator upgrade finalize)( |$)`)
	names, _ := filepath.Glob("testdata/*.txt")
	counts := map[bool]int{}
	for _, name := range names {
		t.Run(filepath.Base(name), func(t *testing.T) {
			text, err := os.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}
			t.Chdir(t.TempDir())
			s := newScript(t)
			s.execute = func(c *cli.Console, args []string) int {
				line := strings.Join(args, " ")
				if strings.HasPrefix(line, "lock ") || (strings.HasPrefix(line, "watch ") && !strings.HasPrefix(args[len(args)-1], "-")) {
					return 0 // child processes write to standard output themselves
				}
				code, written, reported := runOnFullDisk(t, c, args)
				changed := len(s.agent.takeRequests()) > 0
				isResult := resultDespiteWrites.MatchString(line) || (!changed && !confirmsWithoutWrites.MatchString(line))
				if isResult = isResult || strings.HasSuffix(line, "-help"); written {
					counts[isResult]++
					if reported != isResult || (reported && code == 0) {
						t.Errorf("%s: exit code %d, error reported: %t", line, code, reported)
					}
				}
				return code
			}
			s.play(string(text))
		})
	}
	if counts[true] < 50 || counts[false] < 50 {
		t.Errorf("only %d results and %d confirmations were written", counts[true], counts[false])
	}
}

func TestUnwrittenBuiltInOutputFails(t *testing.T) {
	for _, line := range []string{"-version", "version", "version -format=json", "keygen", "-help", "kv put -help", "help kv", "completion bash", "completion --help"} {
		if code, _, reported := runOnFullDisk(t, &cli.Console{Getenv: os.Getenv}, strings.Fields(line)); code != 1 || !reported {
			t.Errorf("%s: exit code %d, error reported: %t", line, code, reported)
		}
	}
}

// Such a write fails where no SIGPIPE ends the process, as on Windows.
func TestClosedPipeIsNoError(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	r.Close()
	var stderr strings.Builder
	if code := run(t.Context(), &cli.Console{Out: w, Err: &stderr}, []string{"keygen"}); code != 0 || stderr.Len() > 0 {
		t.Errorf("exit code %d: %s", code, &stderr)
	}
}
