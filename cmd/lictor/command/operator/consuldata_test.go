package operator

import (
	"flag"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"lictor/agent"
	"lictor/agent/datadir"
	"lictor/cmd/lictor/cli"
)

func TestRecoverRefusesConsulServerDir(t *testing.T) {
	for _, version := range []string{"1.21.4", "1.7.3"} { // WAL and BoltDB
		dir := t.TempDir()
		archive := "../../../../agent/testdata/consul-" + version + "-server.tar.gz"
		if out, err := exec.Command("tar", "-xzof", archive, "-C", dir).CombinedOutput(); err != nil {
			t.Fatalf("extract %s: %v\n%s", archive, err, out)
		}
		fs := flag.NewFlagSet("recover", flag.ContinueOnError)
		run := NewRaftRecover(fs, &cli.Console{Out: io.Discard, Err: io.Discard})
		if err := fs.Parse([]string{"-data-dir", dir, "-yes", "-server", "a=127.0.0.1:8300"}); err != nil {
			t.Fatal(err)
		}
		if err := run(t.Context(), nil); err == nil || !strings.Contains(err.Error(), datadir.MigrationGuide()) {
			t.Errorf("%s: %v", version, err)
		}
		if err := datadir.Adopt(dir, agent.LockDir); err != nil {
			t.Fatal(err)
		}
		if err := run(t.Context(), nil); err == nil || !strings.Contains(err.Error(), filepath.Join(dir, datadir.Subdir)) {
			t.Errorf("%s, adopted but without Raft state: %v", version, err)
		}
		if _, err := os.Stat(filepath.Join(dir, "lock")); err == nil {
			t.Errorf("%s: a lock file was created", version)
		}
	}
}
