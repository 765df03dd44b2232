package main

import (
	"context"
	"io"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/creack/pty"

	"lictor/cmd/lictor/cli"
)

// onTerminal runs do with a console on a pseudo-terminal and returns the raw output. It cancels the context once the
// output contains until, unless that is empty.
func onTerminal(t *testing.T, columns uint16, until string, do func(context.Context, *cli.Console)) string {
	t.Helper()
	master, tty, err := pty.Open()
	if err != nil {
		t.Fatal(err)
	}
	defer master.Close()
	if err := pty.Setsize(tty, &pty.Winsize{Rows: 24, Cols: columns}); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer tty.Close()
		do(ctx, &cli.Console{Out: tty, Err: tty})
	}()
	var raw strings.Builder
	for err == nil {
		_, err = io.CopyN(&raw, master, 1)
		if until != "" && strings.HasSuffix(raw.String(), until) {
			cancel()
		}
	}
	<-done
	return raw.String()
}

// screenText returns the text that remains visible after a terminal has applied carriage returns.
func screenText(raw string) string {
	lines := strings.Split(raw, "\n")
	for i, line := range lines {
		visible := ""
		for part := range strings.SplitSeq(line, "\r") {
			visible = part + visible[min(len(part), len(visible)):]
		}
		lines[i] = strings.TrimRight(visible, " ")
	}
	return strings.Join(lines, "\n")
}

func TestProgressOfLongCommands(t *testing.T) {
	a := newRealAgent(t, `server = true bootstrap = true`)
	env := map[string]string{"CONSUL_HTTP_ADDR": a.HTTPAddrs()[0].String()}
	t.Chdir(t.TempDir())
	for _, c := range []struct{ line, until, progress, screen string }{
		{`kv import [{"key":"a"},{"key":"b"}]`, "", `Importing keys: 2 of 2 \(100%\)`, `Imported: a\nImported: b\n`},
		{"export e", "", `Downloading keys.*Writing files: 0 of 2`, `Exported to e.*\n`},
		{"apply -prune=e e", "", `Reading files.*Reading keys: 0 of 2.*Applying changes`, `Plan: 0 to create, 0 to update, 0 to delete.\n`},
		{"kv export a", "", `Downloading keys: `, `\[\n(\t.*\n)+\]\n`},
		{"kv export missing", "", `Downloading keys: `, `\[\]\nNo ACL token was sent.*\n`},
		{"snapshot save s", "", `Creating snapshot.*Downloading snapshot.*Verifying snapshot`, `Saved and verified snapshot to index \d+\n`},
		{"snapshot save missing/s", "", `Creating snapshot`, `Error writing .*directory\n`},
		{"snapshot restore s", "", `Uploading snapshot: 0 B of .*Restoring snapshot`, `Restored snapshot\n`},
		{"debug -capture=agent -since=1h -output=d", "of 2m0s", `Capturing: \d+s of 2m0s.*Writing`,
			`Capturing agent .*\n-since has no effect.*\nInterrupted after \w+\.\nSaved debug archive: d.tar.gz\n`},
	} {
		raw := onTerminal(t, 80, c.until, func(ctx context.Context, console *cli.Console) {
			console.Getenv = func(name string) string { return env[name] }
			run(ctx, console, strings.Fields(c.line))
		})
		if !regexp.MustCompile("(?s)" + c.progress).MatchString(raw) {
			t.Errorf("%s: no progress %q in %q", c.line, c.progress, raw)
		}
		if got := screenText(raw); !regexp.MustCompile("^" + c.screen + "$").MatchString(got) {
			t.Errorf("%s: the screen shows %q, want %q", c.line, got, c.screen)
		}
	}
}

func TestProgressIsQuietInPipes(t *testing.T) {
	for _, stream := range []string{"stdout", "stderr"} {
		r, w, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		raw := onTerminal(t, 80, "", func(_ context.Context, c *cli.Console) {
			defer w.Close()
			if stream == "stdout" {
				c.Out = w
			} else {
				c.Err = w
			}
			c.StartProgress(cli.Phase{Label: "Working"}).Stop()
		})
		if piped, _ := io.ReadAll(r); raw != "" || len(piped) > 0 {
			t.Errorf("%s is a pipe: the terminal got %q and the pipe %q", stream, raw, piped)
		}
	}
}

func TestProgressRefreshesWithinTerminalWidth(t *testing.T) {
	const want = "\rCopy: 2.0 KiB of 4."
	raw := onTerminal(t, 20, want, func(ctx context.Context, c *cli.Console) {
		c.Out = io.Discard
		p := c.StartProgress(cli.Phase{Label: "Copy", Unit: cli.Bytes, Total: 4096})
		defer p.Stop()
		io.CopyN(io.Discard, p.Reader(strings.NewReader(strings.Repeat("x", 4096)), cli.Phase{}), 2048)
		<-ctx.Done()
	})
	if !strings.Contains(raw, want+"\r") || screenText(raw) != "" {
		t.Errorf("output %q, want %q and then an empty line", raw, want)
	}
}
