package agent

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// appendHandler returns the HCL of a handler that appends its input to a file.
func appendHandler(file string) string {
	return fmt.Sprintf(`args = ["sh", "-c", "echo $CONSUL_INDEX $(cat) >> %s"]`, file)
}

func (s *testAgent) lines(file string) []string {
	text, _ := os.ReadFile(file)
	return strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' })
}

// Handlers run for the initial result and for each change. A reload restarts only changed watches.
func TestWatches(t *testing.T) {
	noLeaks(t)
	dir := t.TempDir()
	unchanged, other, late := filepath.Join(dir, "kept"), filepath.Join(dir, "other"), filepath.Join(dir, "late")
	first := fmt.Sprintf(`{ type = "key" key = "a/../b//c" %s }`, appendHandler(unchanged))
	twice := strings.Replace(appendHandler(other), "args =", "args =", 1)
	s := start(t, t.TempDir(), fmt.Sprintf(`watches = [%s, { type = "event" name = "deploy" %s }]`, first, twice))
	s.eventually("both handlers have run", func() bool { return len(s.lines(unchanged)) == 1 && len(s.lines(other)) == 1 })
	if got := s.lines(unchanged)[0]; !strings.HasSuffix(got, " null") {
		t.Errorf("missing key: %s", got)
	}
	s.put("/v1/kv/a%2F%2E%2E%2Fb%2F%2Fc", "x")
	s.eventually("the handler has seen the change", func() bool { return len(s.lines(unchanged)) == 2 })
	if got := s.lines(unchanged)[1]; !strings.Contains(got, `"Value":"eA=="`) || strings.HasPrefix(got, "0 ") {
		t.Errorf("a key that was written: %s", got)
	}
	s.put("/v1/event/fire/other", "")
	s.put("/v1/event/fire/deploy", "1")
	s.eventually("the handler has seen the event", func() bool { return len(s.lines(other)) == 2 })

	s.mustReload(fmt.Sprintf(`watches = [%s, { type = "services" %s }]`, first, appendHandler(late)))
	s.eventually("the new watch has run", func() bool { return len(s.lines(late)) == 1 })
	s.put("/v1/event/fire/deploy", "2")
	s.put("/v1/kv/a%2F%2E%2E%2Fb%2F%2Fc", "y")
	s.eventually("the unchanged watch is still running", func() bool { return len(s.lines(unchanged)) == 3 })
	if n := len(s.lines(other)); n != 2 {
		t.Errorf("a removed watch ran %d times, want 2", n)
	}
}

func TestWatchesByHTTP(t *testing.T) {
	noLeaks(t)
	var mu sync.Mutex
	var got []string
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		mu.Lock()
		defer mu.Unlock()
		got = append(got, fmt.Sprintf("%s %s %s %t %s", r.Method, r.Header.Get("X-Mine"), r.Header.Get("Content-Type"), r.Header.Get("X-Consul-Index") != "", body))
		if len(got) == 1 {
			http.Error(w, "not today", http.StatusTeapot)
		}
	}))
	t.Cleanup(receiver.Close)
	s := start(t, t.TempDir(), fmt.Sprintf(`watches { type = "keyprefix" prefix = "x/" handler_type = "http"
		http_handler_config { path = "%s/hook" method = "PUT" header { x-mine = ["yes"] } timeout = "10s" } }`, receiver.URL))
	seen := func(n int) func() bool {
		return func() bool {
			mu.Lock()
			defer mu.Unlock()
			return len(got) == n
		}
	}
	s.eventually("the first result is delivered", seen(1))
	s.eventually("its failure is logged", func() bool {
		return strings.Contains(s.log.String(), "418 I'm a teapot") && strings.Contains(s.log.String(), "not today")
	})
	s.put("/v1/kv/x/1", "v")
	s.eventually("the second result is delivered", seen(2))
	if want := `PUT yes application/json true [{"Key":"x/1"`; !strings.HasPrefix(got[1], want) {
		t.Errorf("%s, want %s", got[1], want)
	}
}

func TestWatchHandlerFinishes(t *testing.T) {
	const job = "touch begun; until [ -e proceed ]; do sleep 0.05; done; echo output; touch finished"
	for name, script := range map[string]string{"in the foreground": job, "in the background": "(" + job + ") &"} {
		t.Run(name, func(t *testing.T) {
			noLeaks(t)
			dir := t.TempDir()
			exists := func(name string) func() bool {
				return func() bool { _, err := os.Stat(filepath.Join(dir, name)); return err == nil }
			}
			s := start(t, t.TempDir(), fmt.Sprintf(`log_level = "debug" watches { type = "key" key = "k" handler = "cd %s; %s" }`, dir, script))
			s.eventually("the job has begun", exists("begun"))
			if script != job {
				s.eventually("the handler has returned", func() bool { return strings.Contains(s.log.String(), "watch handler finished") })
			}
			s.mustReload()
			if err := os.WriteFile(filepath.Join(dir, "proceed"), nil, 0o600); err != nil {
				t.Fatal(err)
			}
			s.eventually("the job has finished", exists("finished"))
		})
	}
}
