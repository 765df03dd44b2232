//go:build unix

package remoteexec

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"lictor/internal/test/kit/tier"
)

const session = "8f5a2c1e-0000-4000-8000-123456789abc"

// fakeStore is an in-memory Store with one session.
type fakeStore struct {
	mu   sync.Mutex
	keys map[string]string
	gone bool
}

func (s *fakeStore) Get(_ context.Context, key string) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if v, ok := s.keys[key]; ok {
		return []byte(v), nil
	}
	return nil, nil
}

func (s *fakeStore) Put(_ context.Context, key string, value []byte, id string) (bool, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.gone || id != session {
		return false, nil
	}
	s.keys[key] = string(value)
	return true, nil
}

func (s *fakeStore) SessionExists(context.Context, string) (bool, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.gone, nil
}

func (s *fakeStore) end() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.gone = true
}

// results returns the acknowledgement, output and exit code that node n reported.
func (s *fakeStore) results() (acked bool, output, exit string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	base := "p/" + session + "/n/"
	var names []string
	for key := range s.keys {
		if strings.HasPrefix(key, base+"out/") {
			names = append(names, key)
		}
	}
	slices.Sort(names)
	for _, name := range names {
		output += s.keys[name]
	}
	_, acked = s.keys[base+"ack"]
	return acked, output, s.keys[base+"exit"]
}

func start(t *testing.T, job string) (*Runner, *fakeStore) {
	s := &fakeStore{keys: map[string]string{"p/" + session + "/job": job}}
	r := New(s, "n", slog.New(slog.DiscardHandler))
	r.Start(t.Context(), Event{"p", session})
	return r, s
}

func TestJobs(t *testing.T) {
	for _, x := range []struct{ name, job, output, exit string }{
		{"command", `{"Command":"echo a; echo b >&2; exit 3"}`, "a\nb\n", "3"},
		{"args", `{"Args":["echo","a  b"]}`, "a  b\n", "0"},
		{"script", `{"Script":"ZWNobyBoaTsgZXhpdCAx"}`, "hi\n", "1"},
		{"nothing", `{}`, "job has no command or script\n", "255"},
		{"no program", `{"Args":["/no/such/program"]}`, "fork/exec /no/such/program: no such file or directory\n", "255"},
		{"killed", `{"Command":"kill -9 $$"}`, "", "255"},
	} {
		t.Run(x.name, func(t *testing.T) {
			r, s := start(t, x.job)
			r.Wait()
			if acked, output, exit := s.results(); !acked || output != x.output || exit != x.exit {
				t.Errorf("%t, %q, %q", acked, output, exit)
			}
		})
	}
}

// Consul's CLI abandons a job that is silent for -wait, so a silent job sends heartbeats.
func TestSilentJob(t *testing.T) {
	for job, want := range map[string]int{`{"Command":"sleep 0.5","Wait":200000000}`: 3, `{"Command":"sleep 0.5"}`: 0} {
		r, s := start(t, job)
		r.Wait()
		heartbeats := 0
		for key := range s.keys {
			if strings.Contains(key, "/out/") {
				heartbeats++
			}
		}
		if _, output, exit := s.results(); output != "" || exit != "0" || heartbeats < want || want == 0 && heartbeats > 0 {
			t.Errorf("%s: %d heartbeats, output %q, exit %q", job, heartbeats, output, exit)
		}
	}
}

func TestLongOutputIsTruncated(t *testing.T) {
	r, s := start(t, `{"Command":"head -c 3000000 /dev/zero | tr '\\0' x"}`)
	r.Wait()
	_, output, exit := s.results()
	if exit != "0" || strings.Count(output, "x") < maxOutput || len(output) > maxOutput+100 || !strings.Contains(output, "output truncated after") {
		t.Errorf("%d bytes, exit %q", len(output), exit)
	}
}

func TestNoJob(t *testing.T) {
	s := &fakeStore{keys: map[string]string{}}
	r := New(s, "n", slog.New(slog.DiscardHandler))
	r.Start(t.Context(), Event{"p", session})
	r.Wait()
	if acked, _, _ := s.results(); acked {
		t.Error("a missing job was acknowledged")
	}
}

// A job and its child processes are killed when the session is invalidated or the agent stops.
func TestJobsEnd(t *testing.T) {
	tier.Slow(t)
	for _, by := range []string{"session", "agent"} {
		t.Run(by, func(t *testing.T) {
			pid := filepath.Join(t.TempDir(), "pid")
			s := &fakeStore{keys: map[string]string{"p/" + session + "/job": fmt.Sprintf(`{"Command":"sleep 1000 & echo $! > %s; wait"}`, pid)}}
			r := New(s, "n", slog.New(slog.DiscardHandler))
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			r.Start(ctx, Event{"p", session})
			pidText := ""
			for end := time.Now().Add(20 * time.Second); pidText == "" && time.Now().Before(end); time.Sleep(time.Millisecond) {
				text, _ := os.ReadFile(pid)
				pidText = strings.TrimSpace(string(text))
			}
			if by == "session" {
				s.end()
			} else {
				cancel()
			}
			r.Wait()
			if pidText == "" {
				t.Fatal("the job did not start")
			}
			for end := time.Now().Add(20 * time.Second); ; time.Sleep(time.Millisecond) { // the signal is delivered asynchronously
				stat, err := os.ReadFile("/proc/" + pidText + "/stat")
				if err != nil || bytes.Contains(stat, []byte(") Z ")) {
					break
				}
				if time.Now().After(end) {
					t.Fatalf("process %q is left: %s", pidText, stat)
				}
			}
			if _, _, exit := s.results(); exit != "" {
				t.Errorf("exit code %s was reported", exit)
			}
		})
	}
}

// A writer blocks while the buffer is full, and resumes when the reader stops.
func TestUnsentOutputIsBounded(t *testing.T) {
	c := newOutputBuffer()
	done := make(chan struct{})
	go func() {
		defer close(done)
		c.Write(bytes.Repeat([]byte("x"), maxOutput))
	}()
	for end := time.Now().Add(20 * time.Second); time.Now().Before(end); time.Sleep(time.Millisecond) {
		c.mu.Lock()
		n := len(c.unsent)
		c.mu.Unlock()
		if n > maxUnsent+chunkSize {
			t.Fatalf("%d bytes are unsent", n)
		}
		if n >= maxUnsent {
			break
		}
	}
	select {
	case <-done:
		t.Error("the writer does not wait")
	default:
	}
	c.stop()
	<-done
}

func FuzzParseEvent(f *testing.F) {
	f.Add([]byte(`{"Prefix":"_rexec","Session":"` + session + `"}`))
	f.Add([]byte(`{"Prefix":"","Session":"x"}`))
	f.Fuzz(func(t *testing.T, payload []byte) {
		c, err := ParseEvent(payload)
		if err == nil && (c.Prefix == "" || len(c.Prefix) > maxPrefix || len(c.Session) != 36) {
			t.Errorf("%+v", c)
		}
		if err != nil && errors.Unwrap(err) == nil && err.Error() == "" {
			t.Error("the error text is empty")
		}
	})
}
