package top

import (
	"context"
	"io"
	"os"

	"golang.org/x/term"

	"lictor/cmd/lictor/cli"
)

// Terminal control sequences.
const (
	enterScreen  = "\x1b[?1049h\x1b[?25l\x1b[?7l" // alternate screen, no cursor, no line wrapping
	leaveScreen  = "\x1b[?7h\x1b[?25h\x1b[?1049l"
	cursorHome   = "\x1b[H"
	clearLine    = "\x1b[2K"
	reverseVideo = "\x1b[7m"
	plainText    = "\x1b[0m"
)

type terminal struct{ in, out *os.File }

// terminalOf returns nil unless the input and the output are a terminal that can redraw its screen.
func terminalOf(c *cli.Console) *terminal {
	in, _ := c.In.(*os.File)
	out, _ := c.Out.(*os.File)
	if in == nil || out == nil || !term.IsTerminal(int(in.Fd())) || !term.IsTerminal(int(out.Fd())) || c.Getenv("TERM") == "dumb" {
		return nil
	}
	return &terminal{in, out}
}

// show runs the live view, and restores the terminal however it ends.
func (t *terminal) show(ctx context.Context, v *liveView) error {
	restoreOutput, err := enableControlSequences(t.out)
	if err != nil {
		return cli.Failf("Error setting up the terminal; use -once: %w", err)
	}
	defer restoreOutput()
	saved, err := term.MakeRaw(int(t.in.Fd()))
	if err != nil {
		return cli.Failf("Error setting up the terminal; use -once: %w", err)
	}
	defer term.Restore(int(t.in.Fd()), saved)
	io.WriteString(t.out, enterScreen)
	defer io.WriteString(t.out, leaveScreen)
	return v.run(ctx, t.out, readKeys(t.in), t.size)
}

func (t *terminal) size() (width, height int) {
	width, height, err := term.GetSize(int(t.out.Fd()))
	if err != nil || width <= 0 || height <= 0 {
		return 80, 24
	}
	return width, height
}

// readKeys delivers each byte of the input, and closes the channel at its end. A read from a terminal cannot be interrupted, so
// the goroutine ends with the process.
func readKeys(in io.Reader) <-chan byte {
	keys := make(chan byte)
	go func() {
		defer close(keys)
		for key := make([]byte, 1); ; keys <- key[0] {
			if _, err := io.ReadFull(in, key); err != nil {
				return
			}
		}
	}()
	return keys
}
