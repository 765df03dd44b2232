//go:build unix

package subprocess

import (
	"io"
	"os"
	"path/filepath"
	"testing"
)

func TestBackgroundJobOutlivesCommand(t *testing.T) {
	dir, out := t.TempDir(), NewTail(100)
	var d Drainer
	defer d.Close()
	script := `cd "$0"; (until [ -e start ]; do sleep 0.05; done; head -c 200000 /dev/zero && echo late >&2 && touch finished) & echo early`
	if code, err := Run(t.Context(), Command{Args: []string{"sh", "-c", script, dir}, Output: out, Drainer: &d}); code != 0 || err != nil {
		t.Fatal(code, err)
	}
	if err := os.WriteFile(filepath.Join(dir, "start"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	<-d.pipes[0].done
	if _, err := os.Stat(filepath.Join(dir, "finished")); err != nil || out.Text() != "early\n" {
		t.Errorf("output %q, background job: %v", out.Text(), err)
	}
}

func TestFullDrainerClosesOldestPipe(t *testing.T) {
	var d Drainer
	defer d.Close()
	var pipes []*outputPipe
	for range maxDrained + 1 {
		p, err := newOutputPipe(io.Discard)
		if err != nil {
			t.Fatal(err)
		}
		defer p.writeEnd.Close()
		d.add(p)
		pipes = append(pipes, p)
	}
	for i, p := range pipes {
		if _, err := p.writeEnd.WriteString("x"); (err != nil) != (i == 0) {
			t.Errorf("write to pipe %d: %v", i, err)
		}
	}
}
