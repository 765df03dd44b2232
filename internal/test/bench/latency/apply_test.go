//go:build bench && linux

package latency

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
)

// timeCommand runs the agent's own binary as the CLI, and returns its duration and CPU time in seconds.
func timeCommand(b *testing.B, a *proccluster.Agent, args ...string) (elapsed, cpu float64) {
	var stderr bytes.Buffer
	a.Token = rootToken
	cmd := a.CLI(args...).Cmd(b.Context())
	cmd.Stderr = &stderr
	start := time.Now()
	if err := cmd.Run(); err != nil {
		b.Fatalf("%v: %v\n%s", args, err, &stderr)
	}
	return time.Since(start).Seconds(), (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds()
}

// benchCommand reports the time of one command, and returns it.
func benchCommand(b *testing.B, a *proccluster.Agent, args ...string) float64 {
	elapsed, cpu := timeCommand(b, a, args...)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(elapsed, "s")
	b.ReportMetric(cpu, "cli-cpu-s")
	return elapsed
}

func keyName(i int) string { return fmt.Sprintf("service-%d/setting-%d", i/100, i%100) }

var keyValue = bytes.Repeat([]byte("v"), 100)

func writeFile(b *testing.B, path string, content []byte) {
	proccluster.Must(b, os.MkdirAll(filepath.Dir(path), 0o700))
	proccluster.Must(b, os.WriteFile(path, content, 0o600))
}

// importFile returns the argument with which kv import writes this many keys.
func importFile(b *testing.B, keys int) string {
	entries := make([]object, keys)
	for i := range entries {
		entries[i] = object{"key": keyName(i), "value": keyValue}
	}
	content, err := json.Marshal(entries)
	proccluster.Must(b, err)
	path := filepath.Join(b.TempDir(), "keys.json")
	writeFile(b, path, content)
	return "@" + path
}

// applyFolder returns a folder with this many keys, and with as many policies and config entries as others.
func applyFolder(b *testing.B, keys, others int) string {
	dir := b.TempDir()
	for i := range keys {
		writeFile(b, filepath.Join(dir, "kv", keyName(i)), keyValue)
	}
	for i := range others {
		name := fmt.Sprint("service-", i)
		writeFile(b, filepath.Join(dir, "policies", name+".hcl"), fmt.Appendf(nil, `key_prefix "%s/" { policy = "read" }`, name))
		writeFile(b, filepath.Join(dir, "config", name+".hcl"), fmt.Appendf(nil, `Kind = "service-defaults" Name = %q Protocol = "http"`, name))
	}
	return dir
}

// BenchmarkImport times "kv import" at a client agent. LATENCY_VS names a second binary to compare with, on the smaller file.
func BenchmarkImport(b *testing.B) {
	b.Run("10000-keys", func(b *testing.B) {
		file := importFile(b, 10_000)
		elapsed := benchCommand(b, startCluster(b, proccluster.Binary()).Client(0), "kv", "import", file)
		if binary := os.Getenv("LATENCY_VS"); binary != "" {
			other, _ := timeCommand(b, startCluster(b, binary).Client(0), "kv", "import", file)
			b.ReportMetric(other, "other-s")
			b.ReportMetric(other/elapsed, "times-faster")
		}
	})
	b.Run("100000-keys", func(b *testing.B) {
		benchCommand(b, startCluster(b, proccluster.Binary()).Client(0), "kv", "import", importFile(b, 100_000))
	})
}

// BenchmarkApply times the first run of a folder on an empty cluster, a plan without changes, and an export.
func BenchmarkApply(b *testing.B) {
	for _, size := range []struct{ keys, others int }{{10_000, 0}, {100_000, 1000}} {
		b.Run(fmt.Sprint(size.keys, "-keys"), func(b *testing.B) {
			dir := applyFolder(b, size.keys, size.others)
			a := startCluster(b, proccluster.Binary()).Client(0)
			b.Run("create", func(b *testing.B) { benchCommand(b, a, "apply", dir) })
			b.Run("plan", func(b *testing.B) { benchCommand(b, a, "apply", "-dry-run", dir) })
			b.Run("export", func(b *testing.B) { benchCommand(b, a, "export", b.TempDir()) })
		})
	}
}
