//go:build e2e && unix

package apisuite

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
)

func TestClient(t *testing.T) {
	lists, _ := filepath.Glob("v*.txt")
	if len(lists) == 0 {
		t.Fatal("found no list of tests")
	}
	env := environment(t)
	for _, list := range lists {
		version := strings.TrimSuffix(list, ".txt")
		t.Run(version, func(t *testing.T) {
			source := compile(t, version)
			for _, name := range listedTests(t, list) {
				t.Run(name, func(t *testing.T) {
					t.Parallel()
					run(t, filepath.Join(source, path.Dir(name)), path.Base(name), env)
				})
			}
		})
	}
}

// listedTests returns the names in a list: TestX for the module's root package, and watch/TestX for its watch package.
func listedTests(t *testing.T, list string) (names []string) {
	text, err := os.ReadFile(list)
	check(t, err)
	for line := range strings.Lines(string(text)) {
		line, _, _ = strings.Cut(line, "#")
		names = append(names, strings.Fields(line)...)
	}
	return names
}

// environment puts the agent on PATH as "consul", and removes the variables that would redirect the client.
func environment(t *testing.T) []string {
	agent, err := filepath.Abs("../../../../bin/lictor")
	check(t, err)
	_, err = os.Stat(agent)
	check(t, err)
	bin := t.TempDir()
	check(t, os.Symlink(agent, filepath.Join(bin, "consul")))
	env := slices.DeleteFunc(os.Environ(), func(v string) bool {
		return strings.HasPrefix(v, "CONSUL_") || strings.HasPrefix(v, "TEST_") || strings.Contains(strings.ToLower(v), "_proxy=")
	})
	return append(env, "PATH="+bin+":"+os.Getenv("PATH"))
}

// compile copies a version of the module, builds suite.test in each of its two packages, and returns the copy's directory.
func compile(t *testing.T, version string) string {
	root := t.TempDir()
	var module struct{ Dir string }
	check(t, json.Unmarshal(goCommand(t, root, "mod", "download", "-json", "github.com/hashicorp/consul/api@"+version), &module))
	source := filepath.Join(root, "api")
	check(t, os.CopyFS(source, os.DirFS(module.Dir)))
	goCommand(t, source, "mod", "edit", "-dropreplace=github.com/hashicorp/consul/sdk") // the replacement is outside the module
	for _, dir := range []string{source, filepath.Join(source, "watch")} {
		goCommand(t, dir, "test", "-mod=mod", "-vet=off", "-c", "-o", "suite.test")
	}
	writeCertificates(t, filepath.Join(root, "test"))
	return source
}

func goCommand(t *testing.T, dir string, args ...string) []byte {
	var stderr bytes.Buffer
	cmd := exec.Command("go", args...)
	cmd.Dir, cmd.Env, cmd.Stderr = dir, append(os.Environ(), "GOWORK=off"), &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s%s", cmd, err, out, &stderr)
	}
	return out
}

// run runs one test in a process group of its own, so that the agents that it leaves behind can be killed. A skipped test fails.
func run(t *testing.T, dir, name string, env []string) {
	// A socket's path is limited to about 100 bytes, which t.TempDir exceeds.
	tmp, err := os.MkdirTemp("", "api")
	check(t, err)
	defer os.RemoveAll(tmp)
	log, err := os.Create(filepath.Join(tmp, "log"))
	check(t, err)
	defer log.Close()

	cmd := exec.Command("./suite.test", "-test.v", "-test.run", "^"+name+"$", "-test.parallel", "2", "-test.timeout", "2m")
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, log, log
	cmd.Env = append(slices.Clone(env), "TMPDIR="+tmp)
	if name == "TestAPI_ClientTLSOptions" {
		// An HTTP/2 client's first write races with the alert that refuses its missing certificate, whatever the server.
		cmd.Env = append(cmd.Env, "GODEBUG=http2client=0")
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	check(t, cmd.Start())
	result := cmd.Wait()
	_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // fails if nothing is left
	out, err := os.ReadFile(log.Name())
	check(t, err)
	if result != nil || !bytes.Contains(out, []byte("--- PASS: "+name+" (")) {
		t.Errorf("the test did not pass (%v):\n%s", result, out)
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
