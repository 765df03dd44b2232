package cli

import (
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/dustin/go-humanize"
	"golang.org/x/term"
)

const progressInterval = 100 * time.Millisecond

// Unit formats an amount of work.
type Unit func(int64) string

// Bytes is the Unit of transfers.
func Bytes(n int64) string { return humanize.IBytes(uint64(n)) }

// Items is the Unit of counts.
func Items(n int64) string { return humanize.Comma(n) }

// Phase is one step of a long command.
type Phase struct {
	Label    string
	Unit     Unit          // nil shows only the elapsed time
	Total    int64         // amount of work, if positive
	Duration time.Duration // expected duration, if positive
}

// describe returns the status line for the phase.
func (ph Phase) describe(done int64, elapsed time.Duration) string {
	elapsed = elapsed.Truncate(time.Second)
	switch {
	case ph.Duration > 0:
		return fmt.Sprintf("%s: %s of %s", ph.Label, min(elapsed, ph.Duration), ph.Duration)
	case ph.Unit == nil:
		return fmt.Sprintf("%s: %s", ph.Label, elapsed)
	case ph.Total <= 0:
		return fmt.Sprintf("%s: %s, %s", ph.Label, ph.Unit(done), elapsed)
	}
	return fmt.Sprintf("%s: %s of %s (%d%%), %s", ph.Label, ph.Unit(done), ph.Unit(ph.Total), 100*done/ph.Total, elapsed)
}

// Progress is a status line on standard error. It uses no escape sequences, so it also works in Windows consoles.
// It is safe for concurrent use.
type Progress struct {
	mu       sync.Mutex // guards the fields and writes to the terminal
	terminal *os.File   // nil if progress is disabled or stopped
	timer    *time.Timer
	phase    Phase
	start    time.Time
	done     int64
	shown    int // length of the line on the screen
}

// StartProgress shows a status line until the caller calls Stop. It shows nothing unless standard error is a terminal, nor
// if standard output is a pipe, whose reader may write to the same terminal.
func (c *Console) StartProgress(first Phase) *Progress {
	p := new(Progress)
	if !isPipe(c.Out) {
		p.terminal = asTerminal(c.Err)
	}
	p.phase, p.start = first, time.Now()
	p.tick()
	return p
}

// asTerminal returns nil if w is not a terminal.
func asTerminal(w io.Writer) *os.File {
	if f, ok := w.(*os.File); ok && term.IsTerminal(int(f.Fd())) {
		return f
	}
	return nil
}

func isPipe(w io.Writer) bool {
	f, ok := w.(*os.File)
	if !ok {
		return false
	}
	info, err := f.Stat()
	return err == nil && info.Mode()&(os.ModeNamedPipe|os.ModeSocket) != 0
}

// Begin starts the next phase, and resets the amount done and the elapsed time.
func (p *Progress) Begin(next Phase) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.phase, p.start, p.done = next, time.Now(), 0
	p.draw()
}

// Add records completed work.
func (p *Progress) Add(n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.done += int64(n)
}

// Stop erases the status line. Later calls on p show nothing.
func (p *Progress) Stop() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.terminal != nil {
		p.timer.Stop()
		p.erase()
		p.terminal = nil
	}
}

// Fprintf writes whole lines to one of the console's streams without mixing them with the status line.
func (p *Progress) Fprintf(w io.Writer, format string, args ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.terminal != nil && asTerminal(w) != nil {
		p.erase()
		defer p.draw()
	}
	fmt.Fprintf(w, format, args...)
}

func (p *Progress) tick() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.terminal != nil {
		p.draw()
		p.timer = time.AfterFunc(progressInterval, p.tick)
	}
}

func (p *Progress) draw() {
	if p.terminal == nil {
		return
	}
	line := fmt.Sprintf("%-*s", p.shown, p.phase.describe(p.done, time.Since(p.start)))
	if width, _, err := term.GetSize(int(p.terminal.Fd())); err == nil && width > 0 {
		line = line[:min(len(line), width-1)] // A carriage return cannot undo a wrapped line.
	}
	fmt.Fprint(p.terminal, "\r"+line)
	p.shown = len(line)
}

func (p *Progress) erase() {
	fmt.Fprint(p.terminal, "\r"+strings.Repeat(" ", p.shown)+"\r")
	p.shown = 0
}

// Reader returns a reader that counts the bytes of r as completed work, and begins the next phase at EOF.
func (p *Progress) Reader(r io.Reader, next Phase) io.Reader {
	return &progressReader{r, p, next}
}

type progressReader struct {
	from     io.Reader
	progress *Progress
	next     Phase
}

func (r *progressReader) Read(b []byte) (int, error) {
	n, err := r.from.Read(b)
	r.progress.Add(n)
	if err == io.EOF {
		r.progress.Begin(r.next)
	}
	return n, err
}
