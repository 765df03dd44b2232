package socket

import (
	"io"
	"net"
	"os"
	"syscall"
	"testing"
)

func TestConnectionsLeaveDescriptorsFree(t *testing.T) {
	const limit, reserve = 256, 32
	var old syscall.Rlimit
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(syscall.Getrlimit(syscall.RLIMIT_NOFILE, &old))
	must(syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: limit, Max: old.Max}))
	defer func() { must(syscall.Setrlimit(syscall.RLIMIT_NOFILE, &old)) }()

	addresses := map[Priority]string{}
	for _, priority := range []Priority{Client, Cluster} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		must(err)
		defer l.Close()
		addresses[priority] = l.Addr().String()
		go func() {
			for l := ReserveDescriptors(l, priority); ; {
				conn, err := l.Accept()
				if err != nil {
					return
				}
				_, _ = conn.Write([]byte{1}) // the client reports a failure
				conn.Close()
			}
		}()
	}
	served := func(priority Priority) bool {
		conn, err := net.Dial("tcp", addresses[priority])
		must(err)
		defer conn.Close()
		greeting, err := io.ReadAll(conn)
		must(err)
		return len(greeting) > 0
	}

	var files []*os.File
	defer func() {
		for _, f := range files {
			f.Close()
		}
	}()
	for _, step := range []struct {
		free            int
		client, cluster bool
	}{{reserve + 8, true, true}, {reserve - 4, false, true}, {reserve/2 - 4, false, false}} {
		for len(files) == 0 || int(files[len(files)-1].Fd()) < limit-step.free {
			f, err := os.Open(os.DevNull)
			must(err)
			files = append(files, f)
		}
		if client, cluster := served(Client), served(Cluster); client != step.client || cluster != step.cluster {
			t.Errorf("%d free descriptors: client served: %v, cluster served: %v", step.free, client, cluster)
		}
	}
	for _, f := range files {
		must(f.Close())
	}
	if !served(Client) {
		t.Error("clients are refused after descriptors became free")
	}
}
