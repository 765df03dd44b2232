package subprocess

import (
	"io"
	"os"
	"slices"
	"sync"
	"time"

	"lictor/internal/foundation/retry"
)

// maxDrained limits the pipes of a Drainer. Each costs a file descriptor and a goroutine.
const maxDrained = 256

// A Drainer reads and discards the output of background jobs that outlive their command, so that they can run to their end.
// When it is full, it closes the oldest pipe. The zero value is ready to use. Its owner must call Close.
type Drainer struct {
	mu    sync.Mutex // guards pipes
	pipes []*outputPipe
}

// add takes over a pipe, unless its output has ended.
func (d *Drainer) add(p *outputPipe) {
	if p.ended() {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.pipes = append(slices.DeleteFunc(d.pipes, (*outputPipe).ended), p)
	if len(d.pipes) > maxDrained {
		d.pipes[0].close()
		d.pipes = slices.Delete(d.pipes, 0, 1)
	}
}

// Close closes all pipes and waits for their readers. Call it after the last Run has returned.
func (d *Drainer) Close() {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, p := range d.pipes {
		p.close()
	}
	d.pipes = nil
}

// An outputPipe copies a command's output to a writer. Its goroutine ends when all processes have closed the pipe, or at close.
type outputPipe struct {
	readEnd, writeEnd *os.File
	done              chan struct{} // closed when the goroutine has ended
}

func newOutputPipe(to io.Writer) (*outputPipe, error) {
	r, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	p := &outputPipe{readEnd: r, writeEnd: w, done: make(chan struct{})}
	go func() {
		defer close(p.done)
		defer r.Close()
		_, _ = io.Copy(to, r) // an error ends the output, and the exit code decides the result
	}()
	return p, nil
}

// finish closes this process's copy of the write end, and waits up to outputGrace for the end of the output.
func (p *outputPipe) finish() {
	p.writeEnd.Close()
	select {
	case <-p.done:
	case <-time.After(outputGrace):
	}
}

func (p *outputPipe) ended() bool { return retry.Closed(p.done) }

func (p *outputPipe) close() {
	p.readEnd.Close()
	<-p.done
}
