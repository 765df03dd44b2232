package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"lictor/agent"
	"lictor/agent/config"
	"lictor/cmd/lictor/cli"
	"lictor/internal/foundation/kvlock"
	"lictor/internal/test/kit/firstwrite"
	"lictor/internal/test/kit/ready"
	"lictor/internal/test/kit/testport"
	"lictor/internal/test/kit/tier"
)

// freePorts reserves n ports, as arguments for fmt.Sprintf.
func freePorts(t *testing.T, n int) []any {
	t.Helper()
	free := make([]any, n)
	for i := range free {
		free[i] = testport.Reserve(t)
	}
	return free
}

// startAgent runs an agent until the test ends, and returns its address and a Consul API client for it.
func startAgent(t *testing.T) (string, *api.Client) {
	t.Helper()
	tier.Slow(t)
	hcl := fmt.Sprintf("ports { http = %d dns = -1 serf_lan = %d serf_wan = %d server = %d grpc_tls = -1 }\n", freePorts(t, 4)...) +
		fmt.Sprintf(`node_name = "n1" server = true bootstrap = true bind_addr = "127.0.0.1" data_dir = %q performance { raft_multiplier = 1 }`, t.TempDir())
	a, err := agent.New(agent.Config{Output: io.Discard, Load: func() (*config.Loaded, error) {
		return config.Load(config.Options{Fragments: []string{hcl}})
	}})
	if err != nil {
		t.Fatal(err)
	}
	if err := a.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := a.Stop(); err != nil {
			t.Error(err)
		}
	})
	settings := api.DefaultConfig()
	settings.Address = a.HTTPAddrs()[0].String()
	settings.Transport = &http.Transport{DisableKeepAlives: true}
	cl, err := api.NewClient(settings)
	if err != nil {
		t.Fatal(err)
	}
	ready.Wait(t, a.Handler())
	return settings.Address, cl
}

func eventually(t *testing.T, description string, condition func() bool) {
	t.Helper()
	for deadline := time.Now().Add(20 * time.Second); !condition(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting until %s", description)
		}
	}
}

// A job is a command that runs in the background.
type job struct {
	stdin   *io.PipeWriter
	stdout  *firstwrite.Writer
	stderr  bytes.Buffer
	signals chan os.Signal
	code    chan int
}

func startJob(addr string, args ...string) *job {
	in, w := io.Pipe()
	j := &job{stdin: w, stdout: firstwrite.New(), signals: make(chan os.Signal, 4), code: make(chan int, 1)}
	env := map[string]string{"CONSUL_HTTP_ADDR": addr}
	c := &cli.Console{In: in, Out: j.stdout, Err: &j.stderr, Getenv: func(name string) string { return env[name] }, Signals: j.signals}
	go func() {
		code := run(context.Background(), c, args)
		in.Close()
		j.code <- code
	}()
	return j
}

// wait waits for the command to exit and returns its exit code and output.
func (j *job) wait() string {
	code := <-j.code
	return fmt.Sprintf("%d %s%s", code, j.stdout.Text.String(), j.stderr.String())
}

// startHolder starts a command that prints "held" once it has the lock, and holds it until its input is closed.
func startHolder(addr string, flags ...string) *job {
	return startJob(addr, append(append([]string{"lock", "-pass-stdin"}, flags...), "lk", "echo held; cat")...)
}

func lockBriefly(addr string, flags ...string) string {
	return startJob(addr, append(append([]string{"lock"}, flags...), "lk", "echo quick")...).wait()
}

// Lictor's locks and those of Consul's Go client exclude each other.
func TestLockExcludesGoClient(t *testing.T) {
	addr, cl := startAgent(t)
	theirs := func() *api.Lock {
		l, err := cl.LockOpts(&api.LockOptions{Key: "lk/.lock", LockTryOnce: true, LockWaitTime: 100 * time.Millisecond})
		if err != nil {
			t.Fatal(err)
		}
		return l
	}
	ours := startHolder(addr)
	<-ours.stdout.Seen
	if got, err := theirs().Lock(nil); got != nil || err != nil {
		t.Fatalf("they got our lock: %v", err)
	}
	ours.stdin.Close()
	if got := ours.wait(); got != "0 held\n" {
		t.Errorf("ours: %s", got)
	}
	l := theirs()
	if got, err := l.Lock(nil); got == nil || err != nil {
		t.Fatalf("they did not get the lock: %v", err)
	}
	if got := lockBriefly(addr, "-try=300ms"); !strings.HasPrefix(got, "1 Shutdown triggered or timeout during lock acquisition\nThe lock was not available within 300ms: ") {
		t.Errorf("we got their lock: %s", got)
	}
	waiting := startJob(addr, "lock", "lk", "echo waited")
	eventually(t, "a second session waits", func() bool {
		all, _, err := cl.Session().List(nil)
		return err == nil && len(all) == 2
	})
	if err := l.Unlock(); err != nil {
		t.Fatal(err)
	}
	if got := waiting.wait(); got != "0 waited\n" {
		t.Errorf("after their unlock: %s", got)
	}
	expectNoKeysOrSessions(t, cl)
}

func TestShortTimeoutTakesFreeLock(t *testing.T) {
	addr, cl := startAgent(t)
	for _, limit := range []string{"-n=1", "-n=2"} {
		if got := lockBriefly(addr, limit, "-timeout=1ns"); got != "0 quick\n" {
			t.Errorf("%s: %s", limit, got)
		}
	}
	expectNoKeysOrSessions(t, cl)
}

// A timeout before the session exists is not reported as contention for the lock.
func TestLockTimeoutNamesItsCause(t *testing.T) {
	tier.Slow(t)
	var commands sync.WaitGroup
	defer commands.Wait()
	for leader, want := range map[string]string{
		`""`:               "The cluster has no leader",
		`"10.0.0.1:8300"`:  "Could not create a session within 15s",
		`no servers known`: "The agent or the servers did not respond within 15s: ",
	} {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/v1/status/leader" {
				_, _ = io.Copy(io.Discard, r.Body) // otherwise the server does not notice the disconnect
				<-r.Context().Done()
				return
			}
			io.WriteString(w, leader)
		}))
		commands.Go(func() {
			defer s.Close()
			got := lockBriefly(s.Listener.Addr().String(), "-try=50ms")
			if !strings.HasPrefix(got, "1 Shutdown triggered or timeout during lock acquisition\n"+want) {
				t.Errorf("leader %s: %s", leader, got)
			}
		})
	}
}

func TestSemaphoreIsSharedWithGoClient(t *testing.T) {
	addr, cl := startAgent(t)
	theirs := func(limit int) *api.Semaphore {
		s, err := cl.SemaphoreOpts(&api.SemaphoreOptions{Prefix: "lk", Limit: limit, SemaphoreTryOnce: true, SemaphoreWaitTime: 100 * time.Millisecond})
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	ours := startHolder(addr, "-n=2")
	<-ours.stdout.Seen
	if all, _, err := cl.Session().List(nil); err != nil || len(all) != 1 || len(all[0].NodeChecks) > 0 {
		t.Errorf("the failure of its agent must not free our slot before our deadline: %v, %v", all, err)
	}
	second := theirs(2)
	if got, err := second.Acquire(nil); got == nil || err != nil {
		t.Fatalf("there was no room for a second one: %v", err)
	}
	if got, err := theirs(2).Acquire(nil); got != nil || err != nil {
		t.Fatalf("there was room for a third one: %v", err)
	}
	if _, err := theirs(3).Acquire(nil); err == nil || !strings.Contains(err.Error(), "limit conflict") {
		t.Fatalf("another limit: %v", err)
	}
	if got := lockBriefly(addr, "-n=2", "-try=100ms"); !strings.HasPrefix(got, "1 Shutdown triggered or timeout during lock acquisition\n") {
		t.Errorf("there was room for a third one of ours: %s", got)
	}
	ours.stdin.Close()
	if got := ours.wait(); got != "0 held\n" {
		t.Errorf("ours: %s", got)
	}
	if got := lockBriefly(addr, "-n=2"); got != "0 quick\n" {
		t.Errorf("after the release: %s", got)
	}
	if err := second.Release(); err != nil {
		t.Fatal(err)
	}
	if got := lockBriefly(addr, "-n=2"); got != "0 quick\n" {
		t.Errorf("after their release: %s", got)
	}
	expectNoKeysOrSessions(t, cl)
}

// The lock command and Consul's Go client contend for a mutex and a semaphore. The limit on holders is never exceeded, and every
// contender gets the lock.
func TestContentionWithTheGoClient(t *testing.T) {
	addr, cl := startAgent(t)
	for limit := 1; limit <= 2; limit++ {
		t.Run(fmt.Sprint("n=", limit), func(t *testing.T) {
			var holding atomic.Int32
			work := func() {
				if n := holding.Add(1); n > int32(limit) {
					t.Errorf("%d holders of %d", n, limit)
				}
				time.Sleep(2 * time.Millisecond) // give others a chance to overlap
				holding.Add(-1)
			}
			ours := func() error {
				j := startHolder(addr, fmt.Sprint("-n=", limit))
				<-j.stdout.Seen
				work()
				j.stdin.Close()
				if got := j.wait(); got != "0 held\n" {
					return errors.New(got)
				}
				return nil
			}
			theirs := func() error {
				take, release := apiLock(t, cl, limit)
				if lost, err := take(nil); err != nil || lost == nil {
					return fmt.Errorf("not taken: %w", err)
				}
				work()
				return release()
			}
			var all sync.WaitGroup
			for range 3 {
				for _, turn := range []func() error{ours, theirs} {
					all.Go(func() {
						for range 5 {
							if err := turn(); err != nil {
								t.Error(err)
							}
						}
					})
				}
			}
			all.Wait()
			removeLock(t, cl)
			expectNoKeysOrSessions(t, cl)
		})
	}
}

// apiLock returns the operations of a single-use mutex or semaphore of Consul's Go client.
func apiLock(t *testing.T, cl *api.Client, limit int) (take func(<-chan struct{}) (<-chan struct{}, error), release func() error) {
	if limit > 1 {
		s, err := cl.SemaphorePrefix("lk", limit)
		if err != nil {
			t.Error(err)
		}
		return s.Acquire, s.Release
	}
	l, err := cl.LockKey("lk/.lock")
	if err != nil {
		t.Error(err)
	}
	return l.Lock, l.Unlock
}

// removeLock deletes the key that Consul's Go client leaves behind after a release.
func removeLock(t *testing.T, cl *api.Client) {
	t.Helper()
	if _, err := cl.KV().Delete("lk/.lock", nil); err != nil {
		t.Error(err)
	}
}

func expectNoKeysOrSessions(t *testing.T, cl *api.Client) {
	t.Helper()
	eventually(t, "neither keys nor sessions are left", func() bool {
		keys, _, err := cl.KV().Keys("", "", nil)
		sessions, _, err2 := cl.Session().List(nil)
		return err == nil && err2 == nil && len(keys)+len(sessions) == 0
	})
}

func TestCommandEndsWithItsLock(t *testing.T) {
	addr, cl := startAgent(t)
	j := startJob(addr, "lock", "lk", "trap 'echo told; exit 0' TERM; echo held; while :; do :; done")
	<-j.stdout.Seen
	all, _, err := cl.Session().List(nil)
	if err != nil || len(all) != 1 {
		t.Fatalf("%v, %v", all, err)
	}
	if _, err := cl.Session().Destroy(all[0].ID, nil); err != nil {
		t.Fatal(err)
	}
	if got := j.wait(); got != "1 held\ntold\nError holding lock: "+kvlock.ErrInvalidated.Error()+"\nThe lock was lost, so the command was terminated\n" {
		t.Error(got)
	}
}

func TestSignalsReachTheCommand(t *testing.T) {
	if signal.Ignored(syscall.SIGHUP) {
		t.Skip("hang-ups are ignored here, as nohup has it, so that a shell cannot trap them")
	}
	addr, cl := startAgent(t)
	hung := filepath.Join(t.TempDir(), "hung")
	j := startJob(addr, "lock", "-child-exit-code", "lk", "trap 'echo hang-up; : >"+hung+"' HUP; trap 'echo told; exit 7' TERM; echo held; while :; do :; done")
	<-j.stdout.Seen
	j.signals <- syscall.SIGHUP
	eventually(t, "the hang-up is passed on", func() bool { _, err := os.Stat(hung); return err == nil }) // a shell may handle two pending signals in either order
	j.signals <- os.Interrupt
	got := j.wait()
	if !strings.Contains(got, "hang-up\n") || !strings.HasPrefix(got, "2 held\n") || !strings.HasSuffix(got, "told\nError running handler: exit status 7\n") {
		t.Error(got)
	}
	expectNoKeysOrSessions(t, cl)

	ours := startHolder(addr)
	<-ours.stdout.Seen
	waiting := startJob(addr, "lock", "lk", "echo never")
	waiting.signals <- os.Interrupt
	if got := waiting.wait(); got != "1 Shutdown triggered or timeout during lock acquisition\n" {
		t.Error(got)
	}
	ours.stdin.Close()
	ours.wait()
	expectNoKeysOrSessions(t, cl)
}

// The handler runs once per change, with the result on its input. A handler failure ends the watch.
func TestWatchRunsItsHandler(t *testing.T) {
	addr, cl := startAgent(t)
	put := func(value string) {
		if _, err := cl.KV().Put(&api.KVPair{Key: "w", Value: []byte(value)}, nil); err != nil {
			t.Fatal(err)
		}
	}
	put("a")
	dir := t.TempDir()
	j := startJob(addr, "watch", "-type=key", "-key=w", "cat >> "+dir+"/seen; echo index $CONSUL_INDEX >>"+dir+"/seen; ! grep -q Yw== "+dir+"/seen")
	seen := func() []string {
		text, _ := os.ReadFile(dir + "/seen")
		return strings.Split(strings.TrimSpace(string(text)), "\n")
	}
	eventually(t, "the first change", func() bool { return len(seen()) == 2 })
	put("b")
	eventually(t, "the second change", func() bool { return len(seen()) == 4 })
	put("b")
	put("c")
	if got := j.wait(); got != "1 Error executing handler: exit status 1\n" {
		t.Error(got)
	}
	for i, value := range []string{"YQ==", "Yg==", "Yw=="} {
		var index int
		fmt.Sscanf(seen()[2*i+1], "index %d", &index)
		if line := seen()[2*i]; !strings.Contains(line, `"Value":"`+value) || index == 0 {
			t.Errorf("change %d: %s, index %d", i, line, index)
		}
	}
}

// A watch that starts while its datacenter is unreachable or has no leader keeps retrying.
func TestWatchStartsDuringOutage(t *testing.T) {
	tier.Slow(t)
	requests := atomic.Int32{}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if requests.Add(1) <= 2 {
			http.Error(w, "No path to datacenter", http.StatusInternalServerError)
			return
		}
		io.WriteString(w, "{}")
	}))
	t.Cleanup(server.Close)
	j := startJob(strings.TrimPrefix(server.URL, "http://"), "watch", "-type=services", "-datacenter=dc2", "echo running; cat >/dev/null; sleep 10")
	select {
	case <-j.stdout.Seen:
		j.signals <- os.Interrupt
	case code := <-j.code:
		t.Fatalf("ended with %d: %s", code, j.stderr.String())
	}
	const waited = "Error querying Consul agent, trying again in 1s: Unexpected response code: 500 (No path to datacenter)\n"
	if got := j.wait(); got != "0 running\n"+waited {
		t.Error(got)
	}
	requests.Store(0)
	if got := startJob(strings.TrimPrefix(server.URL, "http://"), "watch", "-type=services").wait(); got != "0 {}\n"+waited {
		t.Errorf("without a handler: %s", got)
	}
}

func TestWatchEndsItsHandler(t *testing.T) {
	agent := newFakeAgent(t)
	agent.addResponse(`GET /v1/catalog/services 200 {}`)
	j := startJob(agent.addr, "watch", "-type=services", "-shell=false", "sh", "-c", "trap 'echo told; exit 1' TERM; echo running; while :; do :; done")
	<-j.stdout.Seen
	j.signals <- os.Interrupt
	if got := j.wait(); got != "0 running\ntold\n" {
		t.Error(got)
	}
	j = startJob(agent.addr, "watch", "-type=services", "-shell=false", "./nothing")
	if got := j.wait(); !strings.HasPrefix(got, "1 Error starting handler: fork/exec ./nothing") {
		t.Error(got)
	}
}
