//go:build e2e

package chaos

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

const (
	lockers        = 4 // number of API clients that contend for locks
	lockSlots      = 2 // number of locks in use at once; each is replaced periodically
	cliLockers     = 2 // number of clients that run `lictor lock`, all on one separate lock
	maxLockerSleep = 60 * time.Millisecond
)

// A lockWorkload is a set of clients that contend for locks and write to a register while they believe that they hold one.
type lockWorkload struct {
	*workload
	t *testing.T

	mu     sync.Mutex // guards the fields below
	ops    []lockOp
	pauses int // number of times `lictor lock` was paused
	lost   int // number of locks lost during those pauses
}

// run runs all clients until ctx is done.
func (s *lockWorkload) run(ctx context.Context, seed uint64) {
	var wg sync.WaitGroup
	for i := range lockers {
		l := &locker{lockWorkload: s, id: i, random: rand.New(rand.NewPCG(seed, uint64(100+i))), http: s.c.network.http(longTimeout)}
		wg.Go(func() {
			for turn := 0; ctx.Err() == nil; turn++ {
				l.contend(ctx, fmt.Sprintf("locks/%d/%d", time.Duration(s.elapsed())/(40*time.Second), l.random.IntN(lockSlots)))
			}
		})
	}
	for i := range cliLockers {
		l := &locker{lockWorkload: s, id: lockers + i, random: rand.New(rand.NewPCG(seed, uint64(200+i))), http: s.c.network.http(longTimeout)}
		wg.Go(func() {
			for turn := 0; ctx.Err() == nil; turn++ {
				l.runLockCLI(ctx, fmt.Sprintf("holder-%d-%d", i, turn))
			}
		})
	}
	wg.Wait()
}

func (s *lockWorkload) record(o lockOp) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ops = append(s.ops, o)
}

// A locker contends for locks, using a new session for each attempt.
type locker struct {
	*lockWorkload
	id     int
	random *rand.Rand
	http   *http.Client
}

// errUnknown means that a request may or may not have been applied.
var errUnknown = errors.New("outcome unknown")

func (l *locker) request(method, path, body string) (int, string, error) {
	agents := l.c.all()
	r, err := http.NewRequest(method, agents[l.random.IntN(len(agents))].URL+path, strings.NewReader(body))
	if err != nil {
		return 0, "", err
	}
	resp, err := l.http.Do(r)
	if err != nil {
		return 0, "", fmt.Errorf("%w: %w", errUnknown, err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode >= http.StatusInternalServerError {
		return 0, "", errUnknown
	}
	return resp.StatusCode, strings.TrimSpace(string(text)), nil
}

func (l *locker) sleep() { time.Sleep(time.Duration(l.random.Int64N(int64(maxLockerSleep)))) }

// contend tries for up to five seconds to acquire a lock, writes under it, then releases it or destroys its session.
func (l *locker) contend(ctx context.Context, key string) {
	behavior := []string{"release", "release", "delete"}[l.random.IntN(3)]
	_, text, err := l.request("PUT", "/v1/session/create", fmt.Sprintf(`{"TTL": "10s", "Behavior": %q, "LockDelay": "%dms", "NodeChecks": []}`,
		behavior, 1+l.random.IntN(2000)))
	var created struct{ ID string }
	if err != nil || json.Unmarshal([]byte(text), &created) != nil || created.ID == "" {
		l.sleep()
		return
	}
	defer func() { _, _, _ = l.request("PUT", "/v1/session/destroy/"+created.ID, "") }()
	for end := time.Now().Add(5 * time.Second); ; l.sleep() {
		if ctx.Err() != nil || time.Now().After(end) {
			return
		}
		got, err := l.lockRequest(acquire, key, created.ID)
		if err != nil {
			return
		}
		if got {
			break
		}
	}
	if !l.writeUnderLock(ctx, key, created.ID, time.Duration(l.random.Int64N(int64(2*time.Second)))) {
		return
	}
	if l.random.IntN(3) > 0 {
		_, _ = l.lockRequest(release, key, created.ID)
		return
	}
	// Keep writing after the lock is lost, like a client that has not noticed.
	_, _, _ = l.request("PUT", "/v1/session/destroy/"+created.ID, "")
	l.writeUnderLock(ctx, key, created.ID, time.Second)
}

// lockRequest acquires or releases a lock, depending on kind, and records the operation if its outcome is known.
func (l *locker) lockRequest(kind, key, session string) (bool, error) {
	o := lockOp{Client: l.id, Kind: kind, Key: key, Session: session, Call: l.elapsed()}
	status, text, err := l.request("PUT", "/v1/kv/"+key+"?"+kind+"="+url.QueryEscape(session), "")
	o.Return, o.Granted = l.elapsed(), text == "true"
	if err != nil || status != http.StatusOK {
		return false, errUnknown
	}
	l.record(o)
	return o.Granted, nil
}

// writeUnderLock writes until a write is refused or d has passed. It reports whether the lock is still held, as far as the client
// knows.
func (l *locker) writeUnderLock(ctx context.Context, key, session string, d time.Duration) bool {
	for end := time.Now().Add(d); time.Now().Before(end) && ctx.Err() == nil; l.sleep() {
		if granted, err := l.write(key, session); err == nil && !granted {
			return false
		}
	}
	return true
}

// write updates a lock's register in a transaction that succeeds only if the session holds the lock.
func (l *locker) write(key, session string) (bool, error) {
	o := lockOp{Client: l.id, Kind: put, Key: key, Session: session, Call: l.elapsed()}
	status, text, err := l.request("PUT", "/v1/txn", fmt.Sprintf(`[{"KV": {"Verb": "check-session", "Key": %q, "Session": %q}},
		{"KV": {"Verb": "get", "Key": %[1]q}}, {"KV": {"Verb": "set", "Key": %[3]q, "Flags": %[4]d}}]`, key, session, "register/"+key, o.Call))
	o.Return = l.elapsed()
	if err != nil {
		return false, err
	}
	var result struct {
		Results []struct {
			KV struct{ CreateIndex, LockIndex, ModifyIndex uint64 }
		}
	}
	switch {
	case status == http.StatusConflict && strings.Contains(text, "session"):
	case status == http.StatusOK && json.Unmarshal([]byte(text), &result) == nil && len(result.Results) == 3:
		lock := result.Results[1].KV
		o.Granted, o.Create, o.Locks, o.Modify = true, lock.CreateIndex, lock.LockIndex, result.Results[2].KV.ModifyIndex
	default:
		return false, errUnknown
	}
	l.record(o)
	return o.Granted, nil
}

// cliExitTimeout limits how long `lictor lock` may take to stop its child command and exit after it loses the lock or the child's
// input is closed.
const cliExitTimeout = 45 * time.Second

// runLockCLI runs `lictor lock` on the client agent and writes under its lock. Sometimes it pauses the process while the session is
// destroyed and another client takes the lock. The process must then detect the loss and stop its child command.
func (l *locker) runLockCLI(ctx context.Context, name string) {
	const key = "locks/cli"
	cmd := l.c.client.CLI("lock", "-http-addr=127.0.0.1:8500", "-name="+name, "-pass-stdin", "-try=30s", key, "echo held; cat").Cmd(context.Background())
	in, err := cmd.StdinPipe()
	if err != nil {
		l.t.Error(err)
		return
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		l.t.Error(err)
		return
	}
	call := l.elapsed()
	if err := cmd.Start(); err != nil {
		l.t.Error(err)
		return
	}
	line, _ := bufio.NewReader(out).ReadString('\n')
	if line == "held\n" {
		l.useCLILock(ctx, cmd, lockOp{Client: l.id, Kind: acquire, Key: key + "/.lock", Call: call, Return: l.elapsed(), Granted: true}, name)
	}
	_ = in.Close()
	watchdog := time.AfterFunc(cliExitTimeout, func() {
		l.t.Errorf("lictor lock %s did not exit within %s", name, cliExitTimeout)
		_ = cmd.Process.Kill()
	})
	_ = cmd.Wait() // injected faults may cause a non-zero exit code
	watchdog.Stop()
	time.Sleep(time.Second)
}

// useCLILock writes under the lock held by a running `lictor lock`, and pauses the process half of the time.
func (l *locker) useCLILock(ctx context.Context, cmd *exec.Cmd, o lockOp, name string) {
	for end := time.Now().Add(10 * time.Second); o.Session == "" && time.Now().Before(end) && ctx.Err() == nil; l.sleep() {
		o.Session = l.sessionByName(name)
	}
	if o.Session == "" {
		return
	}
	l.record(o)
	l.writeUnderLock(ctx, o.Key, o.Session, 3*time.Second)
	if l.random.IntN(2) == 0 {
		return
	}
	_ = cmd.Process.Signal(syscall.SIGSTOP)
	l.writeUnderLock(ctx, o.Key, o.Session, 2*time.Second)
	// Each new leader resets session TTLs, so they rarely expire during a chaos run. Destroy the session instead.
	_, _, _ = l.request("PUT", "/v1/session/destroy/"+o.Session, "")
	lost := false
	for end := time.Now().Add(20 * time.Second); time.Now().Before(end) && ctx.Err() == nil; l.sleep() {
		// The child command still believes that it holds the lock. Another client acquires it after the 15s lock delay.
		if granted, err := l.write(o.Key, o.Session); err == nil && !granted {
			lost = true
		}
	}
	l.mu.Lock()
	l.pauses++
	if lost {
		l.lost++
	}
	l.mu.Unlock()
	_ = cmd.Process.Signal(syscall.SIGCONT)
}

// sessionByName returns the ID of the named session, or "" if it is not found.
func (l *locker) sessionByName(name string) string {
	_, text, err := l.request("GET", "/v1/session/list?consistent", "")
	var all []struct{ ID, Name string }
	if err != nil || json.Unmarshal([]byte(text), &all) != nil {
		return ""
	}
	for _, s := range all {
		if s.Name == name {
			return s.ID
		}
	}
	return ""
}

func saveLocks(file string, all []lockOp) error {
	text, err := json.MarshalIndent(all, "", " ")
	if err != nil {
		return err
	}
	return os.WriteFile(file, text, 0o600)
}
