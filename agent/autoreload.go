package agent

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/fsnotify/fsnotify"

	"lictor/agent/config"
	"lictor/internal/foundation/abandon"
)

// reloadDebounce is how long the configuration files must be unchanged before a reload, so that a series of writes causes only one.
const reloadDebounce = 500 * time.Millisecond

// rescanInterval is the time between attempts to list configuration files on a hung mount.
const rescanInterval = 5 * time.Second

// startAutoReload implements auto_reload_config.
func (a *Agent) startAutoReload() {
	if !a.Cfg.Node.AutoReload {
		return
	}
	events, err := fsnotify.NewWatcher()
	if err != nil {
		a.Log.Error("auto_reload_config: failed to watch configuration files", "error", err)
		return
	}
	w := &sourceWatch{events: events, sources: a.sources}
	if err := w.watchDirs(); err != nil {
		a.Log.Error("auto_reload_config: failed to watch a configuration directory", "error", err)
	}
	w.changed(w.statFiles())
	a.tasks.Go(func() {
		w.run(a.ctx, a.Log, a.ReloadNow)
		_ = closeInTime("stop watching", events.Close) // it waits for a hung attempt to add a directory
	})
}

func (w *sourceWatch) run(ctx context.Context, log *slog.Logger, reload func()) {
	debounce := time.NewTimer(reloadDebounce)
	debounce.Stop()
	scans := &abandon.Runner{Timeout: abandon.FileTimeout}
	for {
		select {
		case <-w.events.Events:
			debounce.Reset(reloadDebounce)
		case err := <-w.events.Errors:
			log.Warn("auto_reload_config", "error", err)
		case <-debounce.C:
			files, err := abandon.Do(ctx, scans, "read "+strings.Join(w.sources.Paths, ", "), func() (map[string]os.FileInfo, error) {
				err := w.watchDirs()
				return w.statFiles(), err
			})
			if err != nil && ctx.Err() == nil && !errors.Is(err, abandon.ErrStillHung) {
				log.Warn("auto_reload_config", "error", err)
			}
			if files == nil { // a mount that recovers sends no event
				debounce.Reset(rescanInterval)
			} else if w.changed(files) {
				log.Info("configuration file changed, reloading")
				reload()
			}
		case <-ctx.Done():
			return
		}
	}
}

// A sourceWatch detects changes to configuration files. It watches their directories, because editors replace files and new
// files can appear.
type sourceWatch struct {
	events  *fsnotify.Watcher
	sources config.Sources
	seen    map[string]os.FileInfo // by path; symbolic links are followed
}

// watchDirs watches the configuration directories, the files' parent directories and those of symbolic link targets. Kubernetes
// updates mounted configuration by swapping links.
func (w *sourceWatch) watchDirs() error {
	dirs := map[string]bool{}
	for _, path := range append(w.sources.Files(), w.sources.Paths...) {
		for _, p := range []string{path, resolved(path)} {
			if info, err := os.Stat(p); err == nil && info.IsDir() {
				dirs[p] = true
			}
			dirs[filepath.Dir(p)] = true
		}
	}
	for dir := range dirs {
		if err := w.events.Add(dir); err != nil {
			return err
		}
	}
	return nil
}

// resolved follows the symbolic links in a path.
func resolved(path string) string {
	if to, err := filepath.EvalSymlinks(path); err == nil {
		return to
	}
	return path
}

// statFiles returns the metadata of the configuration files by path. The result is not nil.
func (w *sourceWatch) statFiles() map[string]os.FileInfo {
	files := map[string]os.FileInfo{}
	for _, file := range w.sources.Files() {
		if info, err := os.Stat(file); err == nil {
			files[file] = info
		}
	}
	return files
}

// changed reports whether the set of files or their content differs from the previous call.
func (w *sourceWatch) changed(files map[string]os.FileInfo) bool {
	before := w.seen
	w.seen = files
	return !maps.EqualFunc(before, files, func(old, info os.FileInfo) bool {
		return os.SameFile(old, info) && old.Size() == info.Size() && old.ModTime().Equal(info.ModTime())
	})
}
