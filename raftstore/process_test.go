package raftstore

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"lictor/internal/rpc"
	"lictor/internal/test/kit/testport"
	"lictor/internal/test/kit/tier"
	"lictor/kv"
)

// A process is a server in a child process. It responds to each command line with one line.
type process struct {
	id, dir, address string
	cmd              *exec.Cmd
	in               io.WriteCloser
	out              *bufio.Scanner
}

// TestServerProcess is the main function of a child process. RAFTSTORE_PROCESS holds "ID DIR ADDRESS".
func TestServerProcess(t *testing.T) {
	var id, dir, address string
	if _, err := fmt.Sscan(os.Getenv("RAFTSTORE_PROCESS"), &id, &dir, &address); err != nil {
		t.Skip("runs only as a child process")
	}
	l, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	mux := rpc.NewMux(l, id, slog.New(slog.DiscardHandler), rpc.Limits{})
	n, err := Open(Config{Schema: NewSchema(nil), ID: id, Dir: dir, Listener: mux.Protocol(rpc.ProtocolRaft), Advertise: l.Addr(), Dial: dialTCP, SegmentSize: 1 << 20,
		Log: slog.New(slog.DiscardHandler), RaftLog: hclog.NewNullLogger()})
	if err != nil {
		t.Fatal(err)
	}
	mux.Serve()
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		words := strings.Fields(lines.Text())
		reply := "ok"
		switch words[0] {
		case "bootstrap":
			var servers []Server
			for i := 1; i < len(words); i += 2 {
				servers = append(servers, Server{ID: words[i], Address: words[i+1]})
			}
			err = n.Bootstrap(servers)
		case "put":
			_, err = n.Apply(context.Background(), &kv.Put{Key: words[1], Value: []byte(words[2])})
		case "get":
			reply, err = value(n, words[1]), nil
		case "state":
			reply, err = fmt.Sprint(n.IsLeader(), n.raft.CurrentTerm()), nil
		}
		if err != nil {
			reply = err.Error()
		}
		fmt.Println("answer:", reply)
	}
	os.Exit(0)
}

func (p *process) start(t testing.TB) {
	t.Helper()
	p.cmd = exec.Command(os.Args[0], "-test.run=^TestServerProcess$")
	p.cmd.Env = append(os.Environ(), fmt.Sprintf("RAFTSTORE_PROCESS=%s %s %s", p.id, p.dir, p.address))
	var err error
	if p.in, err = p.cmd.StdinPipe(); err != nil {
		t.Fatal(err)
	}
	out, err := p.cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	p.out = bufio.NewScanner(out)
	if err := p.cmd.Start(); err != nil {
		t.Fatal(err)
	}
}

func (p *process) send(line string) string {
	fmt.Fprintln(p.in, line)
	for p.out.Scan() {
		if reply, ok := strings.CutPrefix(p.out.Text(), "answer: "); ok {
			return reply
		}
	}
	return "no response"
}

// kill sends SIGKILL and waits for the exit.
func (p *process) kill() {
	p.cmd.Process.Kill()
	p.cmd.Wait()
}

// startProcesses starts and bootstraps a cluster of child processes.
func startProcesses(t testing.TB, ids ...string) []*process {
	t.Helper()
	var all []*process
	line := "bootstrap"
	for _, id := range ids {
		p := &process{id: id, dir: t.TempDir(), address: testport.Addr(t)}
		p.start(t)
		t.Cleanup(p.kill)
		all = append(all, p)
		line += " " + p.id + " " + p.address
	}
	if reply := all[0].send(line); reply != "ok" {
		t.Fatal(reply)
	}
	return all
}

// writeToLeader tries all servers until one accepts the write, and returns that server.
func writeToLeader(t testing.TB, all []*process, key, value string) *process {
	t.Helper()
	for start := time.Now(); time.Since(start) < 20*time.Second; time.Sleep(time.Millisecond) {
		for _, p := range all {
			if p.send("put "+key+" "+value) == "ok" {
				return p
			}
		}
	}
	t.Fatal("no server accepted the write")
	return nil
}

// A killed leader is replaced and no write is lost, with real processes, sockets and disks. TestFastFailover limits the time.
func TestKilledLeader(t *testing.T) {
	tier.Slow(t)
	all := startProcesses(t, "a", "b", "c")
	writeToLeader(t, all, "start", "1")
	var times []time.Duration
	for i := range 7 {
		leader := writeToLeader(t, all, fmt.Sprint("key", i), "before")
		rest := slices.DeleteFunc(slices.Clone(all), func(p *process) bool { return p == leader })
		leader.kill()
		start := time.Now()
		next := writeToLeader(t, rest, fmt.Sprint("key", i), "after")
		times = append(times, time.Since(start))
		if got := next.send("get start"); got != "1" {
			t.Errorf("the acknowledged key is %s, want 1", got)
		}
		leader.start(t)
		for start := time.Now(); leader.send(fmt.Sprint("get key", i)) != "after"; time.Sleep(10 * time.Millisecond) {
			if time.Since(start) > 10*time.Second {
				t.Fatal("the restarted server did not catch up")
			}
		}
	}
	slices.Sort(times)
	t.Log(times)
}

var busy = flag.Duration("busy", 0, "duration of TestBusyCores; 0 skips it")

// The leader does not change while all cores are busy.
func TestBusyCores(t *testing.T) {
	if *busy == 0 {
		t.Skip("set -busy to run this test")
	}
	all := startProcesses(t, "a", "b", "c")
	leader := writeToLeader(t, all, "key", "1")
	time.Sleep(time.Second)
	before := leader.send("state")
	stop := make(chan struct{})
	defer close(stop)
	for range 4 * runtime.NumCPU() {
		go func() {
			for i := 0; ; i++ {
				select {
				case <-stop:
					return
				default:
				}
			}
		}()
	}
	slowest := time.Duration(0)
	for start := time.Now(); time.Since(start) < *busy; time.Sleep(10 * time.Millisecond) {
		now := time.Now()
		if reply := leader.send("put key 2"); reply != "ok" {
			t.Fatalf("after %s: %s", time.Since(start), reply)
		}
		slowest = max(slowest, time.Since(now))
	}
	if after := leader.send("state"); after != before {
		t.Errorf("the leader and its term were %s, and are %s", before, after)
	}
	t.Log("the slowest write took", slowest)
}
