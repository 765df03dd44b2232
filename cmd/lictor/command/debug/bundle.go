package debug

import (
	"archive/tar"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
)

// bundle is one debug capture. It writes to a temporary directory and archives that at the end.
type bundle struct {
	options debugOptions
	client  *apiclient.Client
	console *cli.Console
	dir     string

	progress *cli.Progress

	self apiclient.Self

	mu     sync.Mutex // guards errors
	errors []string
}

// record captures until the duration elapses or ctx is canceled, then saves the results.
func (b *bundle) record(ctx context.Context) error {
	b.progress = b.console.StartProgress(cli.Phase{Label: "Querying agent"})
	defer b.progress.Stop()
	var err error
	b.self, err = b.client.Self(ctx)
	if err != nil {
		return cli.Failf("Error querying target agent: %w", err)
	}
	profiles := b.options.wants("pprof")
	if profiles && !b.self.DebugConfig.EnableDebug {
		// Without enable_debug, access depends on the ACL token.
		if err := b.mayProfile(ctx); err != nil {
			profiles = false
			b.failed("pprof", err)
			b.progress.Fprintf(b.console.Err, "To capture profiles, set enable_debug on the agent or, with ACLs enabled, use a token with operator:read.\n")
		}
	}
	dir, err := os.MkdirTemp(filepath.Dir(b.options.output), ".debug-")
	if err != nil {
		return cli.Failf("Error creating output directory: %w", err)
	}
	b.dir = dir
	defer os.RemoveAll(dir)

	b.progress.Fprintf(b.console.Out, "Capturing %s of agent %s for %s, every %s.\n", &b.options.capture, b.self.Config.NodeName, b.options.duration, b.options.interval)
	start := time.Now()
	b.captureOnce(ctx)
	b.oldLogs()
	b.progress.Begin(cli.Phase{Label: "Capturing", Duration: b.options.duration})
	b.captureChanges(ctx, profiles)
	b.progress.Begin(cli.Phase{Label: "Writing archive"})
	if err := b.index(start); err != nil {
		return cli.Failf("Error writing index: %w", err)
	}
	if err := b.finish(); err != nil {
		return cli.Failf("Error writing %s: %w", b.options.target(), err)
	}
	b.progress.Stop()
	if ctx.Err() != nil {
		b.console.Printf("Interrupted after %s.\n", time.Since(start).Round(time.Second))
	}
	b.console.Printf("Saved debug archive: %s\n", b.options.target())
	return nil
}

// captureOnce captures the static targets.
func (b *bundle) captureOnce(ctx context.Context) {
	for _, once := range []struct {
		target, path string
	}{
		{"agent", apiclient.SelfPath},
		{"host", "/v1/agent/host"},
	} {
		if b.options.wants(once.target) {
			r := apiclient.Request{Method: http.MethodGet, Path: once.path}
			b.failed(once.target, b.fetch(ctx, once.target+".json", r))
		}
	}
	if b.options.wants("members") {
		b.failed("members", b.members(ctx))
	}
}

// members writes the LAN and WAN members as one list. WAN member names include the datacenter.
func (b *bundle) members(ctx context.Context) error {
	var lan, wan []json.RawMessage
	err := errors.Join(b.client.Get(ctx, apiclient.MembersPath, nil, &lan),
		b.client.Get(ctx, apiclient.MembersPath, url.Values{"wan": {"1"}}, &wan))
	text, failed := json.Marshal(append(append([]json.RawMessage{}, lan...), wan...))
	if failed != nil {
		return failed
	}
	return errors.Join(err, b.write("members.json", text))
}

// captureChanges captures logs, profiles and metrics concurrently and waits for them. Streams stop when the duration
// elapses; canceling ctx stops everything.
func (b *bundle) captureChanges(ctx context.Context, profiles bool) {
	until, cancel := context.WithTimeout(ctx, b.options.duration)
	defer cancel()
	var group sync.WaitGroup
	defer group.Wait()
	if b.options.wants("logs") {
		group.Go(func() { b.failed("logs", b.logs(until)) })
	}
	if profiles {
		group.Go(func() { b.failed("profile", b.profile(ctx, "profile", "profile.prof")) })
		group.Go(func() { b.failed("trace", b.profile(ctx, "trace", "trace.out")) })
	}
	b.captureIntervals(ctx, until.Done(), profiles)
}

// captureIntervals samples metrics and profiles immediately and at each interval, until over is closed.
func (b *bundle) captureIntervals(ctx context.Context, over <-chan struct{}, profiles bool) {
	tick := time.NewTicker(b.options.interval)
	defer tick.Stop()
	for n := 1; ; n++ {
		if b.options.wants("metrics") {
			b.failed("metrics", b.append(ctx, "metrics.json", apiclient.Request{Method: http.MethodGet, Path: "/v1/agent/metrics"}))
		}
		if profiles {
			for _, kind := range []string{"heap", "goroutine"} {
				r := apiclient.Request{Method: http.MethodGet, Path: "/debug/pprof/" + kind}
				b.failed(kind, b.fetch(ctx, filepath.Join(strconv.Itoa(n), kind+".prof"), r))
			}
		}
		select {
		case <-over:
			return
		case <-tick.C:
		}
	}
}

// mayProfile checks access to pprof with its cheapest endpoint.
func (b *bundle) mayProfile(ctx context.Context) error {
	res, err := b.client.Do(ctx, apiclient.Request{Method: http.MethodGet, Path: "/debug/pprof/cmdline"})
	if err != nil {
		return err
	}
	return res.Body.Close()
}

// profile captures one profile that spans the whole duration.
func (b *bundle) profile(ctx context.Context, kind, name string) error {
	seconds := strconv.Itoa(int(b.options.duration.Seconds()))
	return b.fetch(ctx, name, apiclient.Request{Method: http.MethodGet, Path: "/debug/pprof/" + kind, Query: url.Values{"seconds": {seconds}}})
}

func (b *bundle) logs(ctx context.Context) error {
	file, err := os.Create(filepath.Join(b.dir, "consul.log"))
	if err != nil {
		return err
	}
	return errors.Join(copyLog(ctx, b.client, logRequest{to: file, level: "TRACE"}), file.Close())
}

func (b *bundle) fetch(ctx context.Context, name string, r apiclient.Request) error {
	return b.save(ctx, name, r, os.O_TRUNC)
}

func (b *bundle) append(ctx context.Context, name string, r apiclient.Request) error {
	return b.save(ctx, name, r, os.O_APPEND)
}

func (b *bundle) save(ctx context.Context, name string, r apiclient.Request, mode int) error {
	// A full-length profile arrives shortly after the duration has elapsed.
	ctx, cancel := context.WithTimeout(ctx, b.options.duration+minDebugInterval)
	defer cancel()
	res, err := b.client.Do(ctx, r)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	path := filepath.Join(b.dir, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	file, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|mode, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(file, res.Body)
	return errors.Join(err, file.Close())
}

func (b *bundle) write(name string, content []byte) error {
	path := filepath.Join(b.dir, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return os.WriteFile(path, content, 0o600)
}

// failed records a failed target without stopping the others. It ignores timeouts and cancellation.
func (b *bundle) failed(target string, err error) {
	if err == nil || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.errors = append(b.errors, fmt.Sprintf("%s: %s", target, err))
	b.progress.Fprintf(b.console.Err, "Could not capture %s: %s\n", target, err)
}

// index writes the capture's metadata.
func (b *bundle) index(start time.Time) error {
	text, err := json.MarshalIndent(map[string]any{
		"Node": b.self.Config.NodeName, "Datacenter": b.self.Config.Datacenter, "AgentVersion": b.self.Config.Version,
		"Interval": b.options.interval.String(), "Duration": b.options.duration.String(), "Targets": b.options.capture,
		"Start": start.UTC(), "End": time.Now().UTC(), "Errors": b.errors,
	}, "", "\t")
	if err != nil {
		return err
	}
	return b.write("index.json", text)
}

// finish archives the directory, or renames it to the output path.
func (b *bundle) finish() error {
	if !b.options.archive {
		return os.Rename(b.dir, b.options.output)
	}
	file, err := os.OpenFile(b.options.target(), os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	err = errors.Join(pack(file, b.dir, filepath.Base(b.options.output)), file.Close())
	if err != nil {
		return errors.Join(err, os.Remove(file.Name()))
	}
	return nil
}

// pack writes dir as a .tar.gz whose top-level directory is root.
func pack(w io.Writer, dir, root string) error {
	z := gzip.NewWriter(w)
	t := tar.NewWriter(z)
	err := filepath.WalkDir(dir, func(path string, entry os.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		name, err := filepath.Rel(dir, path)
		if err != nil {
			return err
		}
		header := &tar.Header{Name: filepath.ToSlash(filepath.Join(root, name)), Mode: 0o600, Size: int64(len(content)), ModTime: time.Now()}
		if err := t.WriteHeader(header); err != nil {
			return err
		}
		_, err = t.Write(content)
		return err
	})
	return errors.Join(err, t.Close(), z.Close())
}
