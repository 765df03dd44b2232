package tlsconfig

import (
	"os"
	"syscall"
	"testing"
)

func TestHungRefreshDoesNotBlockOrUndoLoad(t *testing.T) {
	ca := newTestCA()
	pair := issue(ca, "server", "dc1")
	old := Config{}
	old.Protocols[RPC] = writeFiles(t, t.TempDir(), ca, pair)
	s, file := must(Open(old)), old.Protocols[RPC].CAFile
	if os.Remove(file) != nil || syscall.Mkfifo(file, 0o600) != nil {
		t.Fatal("failed to replace the CA file with a pipe")
	}
	changed := make(chan bool)
	go func() { changed <- must(s.Refresh()) }()
	pipe := must(os.OpenFile(file, os.O_WRONLY, 0)) // returns once Refresh reads

	next := testConfig(writeFiles(t, t.TempDir(), ca, pair))
	if err := s.Load(next); err != nil {
		t.Fatal(err)
	}
	must(pipe.Write(ca.Cert))
	pipe.Close()
	if <-changed || s.current.Load().Config != next {
		t.Error("the late refresh replaced the new configuration")
	}
}
