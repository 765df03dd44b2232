package watchrunner

import (
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"lictor/agent/watch"
	"lictor/internal/foundation/problem"
	"lictor/internal/test/kit/tier"
)

// emptyCatalog is an API whose result never changes.
func emptyCatalog(w http.ResponseWriter, r *http.Request) {
	if r.URL.Query().Has("index") {
		<-r.Context().Done()
	}
	w.Header().Set("X-Consul-Index", "1")
	fmt.Fprint(w, "[]")
}

func eventually(t *testing.T, description string, condition func() bool) {
	t.Helper()
	deadline := time.Now().Add(time.Minute)
	for !condition() {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting until %s", description)
		}
		time.Sleep(5 * time.Millisecond)
	}
}

// processAlive reports whether a process exists and is not a zombie.
func processAlive(pid string) bool {
	stat, err := os.ReadFile("/proc/" + pid + "/stat")
	return err == nil && !strings.Contains(string(stat), ") Z ")
}

// Hung handlers of removed watches run until there are too many of them, or until the runner stops.
func TestWatchesEnd(t *testing.T) {
	tier.Slow(t)
	log := slog.New(slog.DiscardHandler)
	problems := problem.NewTracker(log, problem.Kinds())
	t.Cleanup(problems.Stop)
	var tasks sync.WaitGroup
	t.Cleanup(tasks.Wait)
	r := New(Config{Context: t.Context(), Go: tasks.Go, Log: log, Problems: problems})
	r.Start(http.HandlerFunc(emptyCatalog), nil)

	file := filepath.Join(t.TempDir(), "pids")
	var pids []string
	for i := range maxRetired + 1 {
		handler := &watch.Script{Line: fmt.Sprintf("sleep %d & echo $! >> %s; wait", 1000+i, file)}
		r.Replace([]watch.Definition{{Query: watch.Query{Type: "nodes"}, Handler: handler}})
		eventually(t, "the handler runs", func() bool {
			text, _ := os.ReadFile(file)
			pids = strings.Fields(string(text))
			return len(pids) > i
		})
	}
	r.Replace(nil)
	eventually(t, "the oldest handler is killed", func() bool { return !processAlive(pids[0]) })
	if len(r.active) != 0 || len(r.retired) != maxRetired {
		t.Errorf("%d watches are active and %d retired, want 0 and %d", len(r.active), len(r.retired), maxRetired)
	}
	r.Stop()
	eventually(t, "no handler is left", func() bool { return !slices.ContainsFunc(pids, processAlive) })
}
