package main

import (
	"bufio"
	"io"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"
)

// stubbornJob runs behind a shell, ignores SIGTERM, and holds the named pipe "running" open until it ends. It pauses first,
// because a holder can name the job's group to its guard only after the job has started.
const stubbornJob = `sleep 2; (trap '' TERM; exec >running; echo started; exec sleep 100) | cat`

// startStubbornJob starts a holder that runs the file "job", and waits for the job. It returns the holder and the job's pipe.
func startStubbornJob(im *testImage, args []string) (*os.Process, io.Reader) {
	im.Helper()
	im.write("job", stubbornJob)
	im.must(syscall.Mkfifo(im.path("running"), 0o600))
	running, err := os.OpenFile(im.path("running"), os.O_RDONLY|syscall.O_NONBLOCK, 0)
	im.must(err)
	im.Cleanup(func() { running.Close() })
	opening, err := os.OpenFile(im.path("running"), os.O_WRONLY, 0) // without a writer, a read would not wait for the job
	im.must(err)
	defer opening.Close()

	holder := im.command("lictor", args...)
	im.must(holder.Start())
	im.Cleanup(func() { _, _ = holder.Process.Kill(), holder.Wait() })
	im.must(running.SetReadDeadline(time.Now().Add(time.Minute)))
	lines := bufio.NewReader(running)
	_, err = lines.ReadString('\n')
	im.must(err)
	return holder.Process, lines
}

func TestNoJobOutlivesAKilledHolder(t *testing.T) {
	addr, _ := startAgent(t)
	for name, line := range map[string]string{
		"lock":        "lock a sh job",
		"pass-stdin":  "lock -pass-stdin b sh job",
		"semaphore":   "lock -n=2 c sh job",
		"nested lock": "lock -shell=false outer bin/lictor lock inner sh job",
		"watch":       "watch -singleton -type=key -key=a sh job",
		"agent":       `agent -dev -bind=127.0.0.1 -hcl=watches=[{type="key",key="a",args=["sh","job"],singleton=true}]`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			im := newTestImage(t, "CONSUL_HTTP_ADDR="+addr)
			args := strings.Fields(line)
			if name == "agent" {
				args = append(args, im.portsFlag())
			}
			holder, running := startStubbornJob(im, args)
			im.must(holder.Kill())
			if _, err := io.ReadAll(running); err != nil {
				t.Errorf("the job still runs: %v", err)
			}
		})
	}
}
