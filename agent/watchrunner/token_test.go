package watchrunner

import (
	"context"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"lictor/agent/watch"
	"lictor/internal/foundation/problem"
)

type idleHandler struct{}

func (idleHandler) Handle(context.Context, watch.Change) (string, error) { return "", nil }

// startRecording starts a watch whose requests block. The channel receives the token of each request.
func startRecording(t *testing.T, d watch.Definition) (*Runner, <-chan string) {
	log := slog.New(slog.DiscardHandler)
	problems := problem.NewTracker(log, problem.Kinds())
	t.Cleanup(problems.Stop)
	var tasks sync.WaitGroup
	t.Cleanup(tasks.Wait)
	tokens := make(chan string)
	r := New(Config{Context: t.Context(), Go: tasks.Go, Log: log, Problems: problems})
	r.Start(http.HandlerFunc(func(_ http.ResponseWriter, req *http.Request) {
		select {
		case tokens <- req.Header.Get("X-Consul-Token"):
		case <-t.Context().Done():
		case <-req.Context().Done():
		}
		select {
		case <-t.Context().Done():
		case <-req.Context().Done():
		}
	}), []watch.Definition{d})
	t.Cleanup(r.Stop)
	return r, tokens
}

func writeToken(t *testing.T, path, token string) string {
	t.Helper()
	if err := os.WriteFile(path, []byte(token+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestEachSourceOfAWatchsToken(t *testing.T) {
	dir := t.TempDir()
	file, empty := writeToken(t, filepath.Join(dir, "token"), "file"), writeToken(t, filepath.Join(dir, "empty"), "")
	for name, c := range map[string]struct{ own, file, variable, want string }{
		"own":          {"own", file, "variable", "own"},
		"file":         {"", file, "variable", "file"},
		"empty file":   {"", empty, "variable", "variable"},
		"missing file": {"", filepath.Join(dir, "missing"), "variable", "variable"},
		"variable":     {"", "", "variable", "variable"},
		"default":      {"", "", "", ""}, // the API uses acl.tokens.default for a request without a token
	} {
		for kind, singleton := range map[string]bool{"ordinary": false, "singleton": true} {
			t.Run(name+"/"+kind, func(t *testing.T) {
				t.Setenv("CONSUL_HTTP_TOKEN_FILE", c.file)
				t.Setenv("CONSUL_HTTP_TOKEN", c.variable)
				_, tokens := startRecording(t, watch.Definition{Query: watch.Query{Type: "nodes"}, Token: c.own, Singleton: singleton, Handler: idleHandler{}})
				if got := <-tokens; got != c.want {
					t.Errorf("got the token %q, want %q", got, c.want)
				}
			})
		}
	}
}

func TestReloadReadsTheTokenFileAgain(t *testing.T) {
	file := writeToken(t, filepath.Join(t.TempDir(), "token"), "old")
	t.Setenv("CONSUL_HTTP_TOKEN_FILE", file)
	d := watch.Definition{Query: watch.Query{Type: "nodes"}, Handler: idleHandler{}}
	r, tokens := startRecording(t, d)
	if got := <-tokens; got != "old" {
		t.Fatalf("got the token %q before the reload", got)
	}
	writeToken(t, file, "new")
	r.Replace([]watch.Definition{d})
	if got := <-tokens; got != "new" {
		t.Errorf("got the token %q after the reload", got)
	}
}
