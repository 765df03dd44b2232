package main

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"

	"github.com/creack/pty"
	"github.com/hashicorp/consul/api"
	"golang.org/x/sys/unix"
)

// promptJob starts a descendant that ignores SIGINT, and asks for a password as sudo does.
const promptJob = `sleep 600 &
echo $! > descendant
stty -echo < /dev/tty
echo "Password:" > /dev/tty
read answer < /dev/tty
stty echo < /dev/tty
kill $!
echo "got $answer"
`

// pager stops its process group once the file "page" exists, as the kernel does when a pager reads the terminal from the background.
const pager = `{ until [ -e page ]; do sleep 0.05; done; (trap '' TTIN; kill -TTIN 0; echo paging > /dev/tty); cat; }`

// A shellSession is a shell script with job control, which runs on a pseudo-terminal.
type shellSession struct {
	*testImage
	master *os.File

	mu     sync.Mutex // guards screen
	screen string     // the output that see has not consumed
}

func startShell(t *testing.T, addr, script string) *shellSession {
	shell, err := exec.LookPath("bash")
	if err != nil {
		t.Skip(err)
	}
	s := &shellSession{testImage: newTestImage(t, "CONSUL_HTTP_ADDR="+addr)}
	s.write("job", promptJob)
	s.must(os.Symlink(shell, s.path("bin/bash")))
	cmd := s.command("bash", "-mc", "PATH=$PWD/bin:$PATH\n"+script+"\necho \"code $?\"; read line; echo \"shell got $line\"")
	s.master, err = pty.Start(cmd)
	s.must(err)
	done := make(chan struct{})
	go func() {
		defer close(done)
		_, _ = io.Copy(s, s.master) // fails when the terminal is closed
	}()
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		s.master.Close()
		if t.Failed() {
			s.mu.Lock()
			defer s.mu.Unlock()
			t.Logf("screen: %q", s.screen)
			return // a job may still hold the terminal open
		}
		<-done
	})
	return s
}

func (s *shellSession) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.screen += string(p)
	return len(p), nil
}

// see waits for a text, and consumes the output up to its end.
func (s *shellSession) see(text string) {
	s.Helper()
	eventually(s.T, "the terminal shows "+text, func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		_, rest, found := strings.Cut(s.screen, text)
		if found {
			s.screen = rest
		}
		return found
	})
}

func (s *shellSession) press(keys string) {
	_, err := s.master.WriteString(keys)
	s.must(err)
}

// finish checks the exit code, that the job's descendant has ended, and that the shell has a terminal that echoes.
func (s *shellSession) finish(code int) {
	s.Helper()
	s.see(fmt.Sprintf("code %d", code))
	pid, err := os.ReadFile(s.path("descendant"))
	s.must(err)
	eventually(s.T, "the descendant has ended", func() bool {
		stat, err := os.ReadFile("/proc/" + strings.TrimSpace(string(pid)) + "/stat")
		return err != nil || strings.Contains(string(stat), ") Z ")
	})
	if modes, err := unix.IoctlGetTermios(int(s.master.Fd()), unix.TCGETS); err != nil || modes.Lflag&unix.ECHO == 0 {
		s.Errorf("the terminal does not echo: %v", err)
	}
	s.press("bye\n")
	s.see("shell got bye")
}

func TestJobPromptsOnTheTerminal(t *testing.T) {
	addr, cl := startAgent(t)
	const lock = "lictor lock -child-exit-code lk . ./job"
	const noJobControl = "set +m; trap : INT; " // the shell then leaves the terminal as the command has left it
	answer := func(s *shellSession) {
		s.press("secret\n")
		s.see("got secret")
	}
	for name, c := range map[string]struct {
		script string
		user   func(*shellSession)
		code   int
	}{
		"answer":                   {noJobControl + lock, func(s *shellSession) { s.see("Password:"); answer(s) }, 0},
		"answer on standard input": {noJobControl + "lictor lock -pass-stdin lk . ./job", func(s *shellSession) { s.see("Password:"); answer(s) }, 0},
		"job fails":                {lock + `\; exit 7`, func(s *shellSession) { s.see("Password:"); answer(s); s.see("handler: exit status 7") }, 2},
		"Ctrl-C":                   {noJobControl + lock, func(s *shellSession) { s.see("Password:"); s.press("\x03"); s.see("handler: signal: interrupt") }, 2},
		"Ctrl-Z": {lock + "\nstty echo; echo suspended; read line; fg", func(s *shellSession) { // an interactive shell runs stty itself
			s.see("Password:")
			s.press("\x1a")
			s.see("suspended")
			s.press("\n")
			answer(s)
		}, 0},
		"Ctrl-Z without job control": {noJobControl + lock, func(s *shellSession) { s.see("Password:"); s.press("\x1a"); answer(s) }, 0},
		"background": {lock + " &\nread line; echo \"shell kept $line\"; fg", func(s *shellSession) {
			s.see("waiting for the terminal")
			s.press("input\n")
			s.see("shell kept input")
			s.see("Password:")
			answer(s)
		}, 0},
		"lost lock": {noJobControl + lock, func(s *shellSession) { s.see("Password:"); destroyHolder(s, cl) }, 1},
		"lost lock in the background": {lock + " &\nwait $!", func(s *shellSession) {
			s.see("waiting for the terminal")
			destroyHolder(s, cl)
		}, 1},
		"lost lock beside a pager": {"set -o pipefail; " + lock + " | " + pager, func(s *shellSession) {
			s.see("Password:")
			s.write("page", "")
			s.see("paging")
			destroyHolder(s, cl)
		}, 1},
		"watch": {noJobControl + "lictor watch -type=key -key=watched . ./job", func(s *shellSession) {
			s.see("Password:")
			answer(s)
			_, err := cl.KV().Put(&api.KVPair{Key: "watched"}, nil)
			s.must(err)
			s.see("Password:")
			s.press("\x03")
		}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			key := strings.ReplaceAll(name, " ", "-") // a lost lock has a lock delay
			s := startShell(t, addr, strings.Replace(c.script, " lk ", " "+key+" ", 1))
			c.user(s)
			s.finish(c.code)
			if sessions, _, err := cl.Session().List(nil); err != nil || len(sessions) > 0 {
				t.Errorf("sessions remain: %v, %v", sessions, err)
			}
		})
	}
}

// In a process group of its own, none of these jobs would get the terminal.
func TestPassedTerminalIsReadable(t *testing.T) {
	addr, _ := startAgent(t)
	for name, script := range map[string]string{
		"command substitution": "(trap '' TTIN TTOU; lictor lock -pass-stdin a sh ask)", // an interactive bash ignores these in $(...)
		"nested lock":          "lictor lock -pass-stdin b lictor lock -pass-stdin c sh ask",
		"wrapper":              "lictor lock -pass-stdin -shell=false d sh -c 'trap : TTIN; sh ask; :'", // as timeout --foreground and runuser
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startShell(t, addr, "echo 'echo Name:; read name; echo hello $name' > ask; "+script)
			s.see("Name:")
			s.press("web\n")
			s.see("hello web")
			s.see("code 0")
			s.press("bye\n")
			s.see("shell got bye")
		})
	}
}

// destroyHolder destroys the only session.
func destroyHolder(s *shellSession, cl *api.Client) {
	sessions, _, err := cl.Session().List(nil)
	s.must(err)
	_, err = cl.Session().Destroy(sessions[0].ID, nil)
	s.must(err)
}
