package logging_test

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/foundation/logging"
)

func read(t *testing.T, path string) string {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// rotatedFiles returns the rotated files in dir, oldest first.
func rotatedFiles(t *testing.T, dir string) []string {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(dir, "consul-[0-9]*.log"))
	if err != nil {
		t.Fatal(err)
	}
	slices.Sort(paths)
	return paths
}

func TestFileNames(t *testing.T) {
	for setting, want := range map[string]string{
		"logs/":      "logs/consul.log",
		"existing":   "existing/consul.log",
		"a/agent":    "a/agent.log",
		"agent.text": "agent.text",
	} {
		t.Run(setting, func(t *testing.T) {
			dir := t.TempDir()
			if err := os.Mkdir(filepath.Join(dir, "existing"), 0o755); err != nil {
				t.Fatal(err)
			}
			open(t, logging.Config{File: dir + "/" + setting}).Slog().Info("x")
			if got := read(t, filepath.Join(dir, want)); !strings.HasSuffix(got, "agent: x\n") {
				t.Errorf("got %q", got)
			}
		})
	}
}

// Another program may write and rotate the file without the extension.
func TestExistingFileWithoutExtensionIsLeftAlone(t *testing.T) {
	dir := t.TempDir()
	others := []string{"agent", "agent-20260101", "agent-20260102"}
	for _, name := range others {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("other"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	open(t, logging.Config{File: filepath.Join(dir, "agent"), RotateMaxFiles: 1}).Slog().Info("x")
	for _, name := range others {
		if got := read(t, filepath.Join(dir, name)); got != "other" {
			t.Errorf("%s contains %q", name, got)
		}
	}
	if got := read(t, filepath.Join(dir, "agent.log")); !strings.HasSuffix(got, "agent: x\n") {
		t.Errorf("agent.log contains %q", got)
	}
}

func TestFileIsAppendedToAfterRestart(t *testing.T) {
	dir := t.TempDir() + "/"
	for i := range 2 {
		l := open(t, logging.Config{File: dir})
		l.Slog().Info("start", "n", i)
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
		l.Slog().Info("after Close")
	}
	if got := read(t, dir+"consul.log"); strings.Count(got, "\n") != 2 || !strings.Contains(got, "n=0") {
		t.Errorf("got %q", got)
	}
}

func TestRotationBySize(t *testing.T) {
	for _, c := range []struct{ keep, want int }{{0, 9}, {3, 3}, {-1, 0}} {
		t.Run(fmt.Sprint(c.keep), func(t *testing.T) {
			dir := t.TempDir()
			unrelated := filepath.Join(dir, "consul-notes.log")
			if err := os.WriteFile(unrelated, nil, 0o600); err != nil {
				t.Fatal(err)
			}
			log := open(t, logging.Config{File: dir + "/", RotateBytes: 100, RotateMaxFiles: c.keep}).Slog()
			for i := range 10 {
				log.Info(strings.Repeat("x", 60), "n", i)
			}
			old := rotatedFiles(t, dir)
			if len(old) != c.want {
				t.Errorf("%d rotated files: %v", len(old), old)
			}
			for i, path := range old {
				if got, want := read(t, path), fmt.Sprintf("n=%d\n", 9-c.want+i); !strings.HasSuffix(got, want) {
					t.Errorf("%s contains %q, want suffix %q", path, got, want)
				}
			}
			if got := read(t, filepath.Join(dir, "consul.log")); !strings.HasSuffix(got, "n=9\n") {
				t.Errorf("the newest lines are not in consul.log: %q", got)
			}
			if _, err := os.Stat(unrelated); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestRotationByAge(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		log := open(t, logging.Config{File: dir + "/", RotateDuration: time.Hour}).Slog()
		log.Info("first")
		time.Sleep(59 * time.Minute)
		log.Info("second")
		if got := rotatedFiles(t, dir); len(got) != 0 {
			t.Errorf("rotated too early: %v", got)
		}
		time.Sleep(time.Minute)
		log.Info("third")
	})
	old := rotatedFiles(t, dir)
	if len(old) != 1 || strings.Count(read(t, old[0]), "\n") != 2 {
		t.Errorf("rotated: %v", old)
	}
	if got := read(t, filepath.Join(dir, "consul.log")); strings.Count(got, "\n") != 1 {
		t.Errorf("got %q", got)
	}
}

func TestInvalidFilePath(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file.log")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := logging.New(logging.Config{File: file + "/logs/"}); err == nil || !strings.HasPrefix(err.Error(), "log file: ") {
		t.Errorf("got %v", err)
	}
}

func TestUnknownFacility(t *testing.T) {
	_, err := logging.New(logging.Config{Syslog: true, SyslogFacility: "LOCAL9"})
	if err == nil || !strings.HasPrefix(err.Error(), `unknown syslog facility "LOCAL9": must be one of KERN, `) {
		t.Errorf("got %v", err)
	}
}

func next(t *testing.T, s *logging.Subscription) string {
	t.Helper()
	select {
	case line := <-s.Lines():
		return string(line)
	default:
		return ""
	}
}

func TestSubscriberLevels(t *testing.T) {
	var out bytes.Buffer
	l := open(t, logging.Config{Level: "warn", Output: &out})
	log := l.Slog()
	debug, errs := l.Subscribe(slog.LevelDebug, true), l.Subscribe(slog.LevelError, false)
	log.Debug("fine", "k", "v")
	log.Log(t.Context(), logging.LevelTrace, "finer")
	if got := next(t, debug); !strings.HasPrefix(got, `{"@level":"debug","@message":"fine","@module":"agent","@timestamp":`) || !strings.HasSuffix(got, "\n") {
		t.Errorf("got %q", got)
	}
	log.Error("broken")
	if got := next(t, errs); !strings.HasSuffix(got, " [ERROR] agent: broken\n") {
		t.Errorf("got %q", got)
	}
	if got := next(t, debug); !strings.Contains(got, `"broken"`) || next(t, debug) != "" {
		t.Errorf("got %q", got)
	}
	if got := out.String(); strings.Contains(got, "fine") || !strings.Contains(got, "broken") {
		t.Errorf("output %q", got)
	}
	if !log.Enabled(t.Context(), slog.LevelDebug) {
		t.Error("debug is disabled despite a debug subscriber")
	}
	debug.Close()
	debug.Close()
	errs.Close()
	if log.Enabled(t.Context(), slog.LevelInfo) {
		t.Error("info is still enabled after all subscribers closed")
	}
	log.Error("unheard")
	if got := next(t, errs); got != "" {
		t.Errorf("after Close: %q", got)
	}
}

func TestSlowSubscriberDropsLinesWithoutBlocking(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := open(t, logging.Config{})
		s := l.Subscribe(slog.LevelInfo, false)
		defer s.Close()
		for i := range 600 {
			l.Slog().Info("x", "n", i)
		}
		if n := len(s.Lines()); n != 512 {
			t.Fatalf("%d lines are buffered, want 512", n)
		}
		for range 512 {
			<-s.Lines()
		}
		go func() {
			time.Sleep(time.Second)
			l.Slog().Info("later")
		}()
		if got := string(<-s.Lines()); !strings.HasSuffix(got, "later\n") {
			t.Errorf("got %q", got)
		}
	})
}

func TestConcurrentUse(t *testing.T) {
	var out bytes.Buffer
	l := open(t, logging.Config{Output: &out, File: t.TempDir() + "/", RotateBytes: 2000, RotateMaxFiles: 2})
	var wg sync.WaitGroup
	for i := range 4 {
		wg.Go(func() {
			s := l.Subscribe(slog.LevelDebug, i%2 == 0)
			defer s.Close()
			for range 200 {
				l.Slog().With("who", i).Info("x")
				l.SetLevel(slog.LevelInfo)
			}
		})
	}
	wg.Wait()
	if got := strings.Count(out.String(), "[INFO]  agent: x: who="); got != 800 {
		t.Errorf("%d lines", got)
	}
}

type brokenOutput struct{}

func (brokenOutput) Write([]byte) (int, error) { return 0, io.ErrClosedPipe }

func TestFailedOutputDoesNotAffectOthers(t *testing.T) {
	dir := t.TempDir()
	l := open(t, logging.Config{Output: brokenOutput{}, File: dir + "/"})
	l.Slog().Info("first")
	l.Slog().Info("x")
	got := read(t, filepath.Join(dir, "consul.log"))
	if !strings.HasSuffix(got, "agent: x\n") || strings.Count(got, `closed pipe" output=stdout`) != 1 {
		t.Errorf("got %q", got)
	}
}
