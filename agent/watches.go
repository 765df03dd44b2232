package agent

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"lictor/agent/watch"
	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/retry"
	"lictor/internal/foundation/sys/subprocess"
	"lictor/internal/foundation/telemetry"
)

// watches holds the running watches. A reload keeps unchanged ones, so that no result is delivered twice.
type watches struct {
	*lifecycle
	api http.Handler

	drainer subprocess.Drainer // for the background jobs of handlers
	locks   singletonLocks

	mu      sync.Mutex // guards the fields below
	stopped bool
	active  map[string]*runningWatch // by definition
	retired []*runningWatch          // removed by a reload, oldest first; their handlers may still be running
}

// maxRetired limits the handlers of removed watches that may still run. Beyond it, the oldest is killed.
const maxRetired = 64

// A runningWatch runs until stop or kill is called, and has ended when done is closed.
type runningWatch struct {
	endQuery context.CancelFunc
	kill     context.CancelFunc // ends the query and the handler
	done     chan struct{}

	singleton bool

	mu      sync.Mutex // guards the fields below
	busy    bool       // the handler is running
	stopped bool
}

// stop ends the query and reports whether the handler is still running. It will not be started again.
func (h *runningWatch) stop() (busy bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.stopped = true
	h.endQuery()
	return h.busy
}

// setBusy records whether the handler runs, and returns false if the watch has been stopped.
func (h *runningWatch) setBusy(busy bool) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.busy = busy && !h.stopped
	return !h.stopped
}

func (h *runningWatch) ended() bool { return retry.Closed(h.done) }

// startWatches starts the configured watches.
func (w *watches) startWatches(api http.Handler, metrics *telemetry.Registry, definitions []watch.Definition) error {
	w.api = api
	metrics.Collect(w.locks.collect)
	w.active = map[string]*runningWatch{}
	w.onStop(func() error { w.stopWatches(); return nil })
	w.replaceWatches(definitions)
	return nil
}

// stopWatches kills all handlers and waits for them, but only a second for those that cannot be killed.
func (w *watches) stopWatches() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.stopped = true
	for _, h := range w.all() {
		h.kill()
	}
	for _, h := range w.all() {
		<-h.done
	}
	w.drainer.Close()
}

// all returns the retired and the active watches. The caller holds mu.
func (w *watches) all() []*runningWatch {
	return slices.AppendSeq(slices.Clone(w.retired), maps.Values(w.active))
}

// replaceWatches stops removed watches and starts new ones. It does not wait for the handlers of removed watches, because
// a handler may itself have requested the reload.
func (w *watches) replaceWatches(definitions []watch.Definition) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.stopped || w.active == nil {
		return
	}
	wanted := map[string]watch.Definition{}
	for _, d := range definitions {
		wanted[identity(d, wanted)] = d
	}
	for id, h := range w.active {
		if _, ok := wanted[id]; !ok {
			delete(w.active, id)
			w.retire(h)
		}
	}
	for id, d := range wanted {
		if w.active[id] == nil {
			w.active[id] = w.start(d)
		}
	}
}

// retire stops a watch and tracks it until its handler has finished. The caller holds mu.
func (w *watches) retire(h *runningWatch) {
	if busy := h.stop(); !busy {
		<-h.done
		return
	}
	w.retired = append(slices.DeleteFunc(w.retired, (*runningWatch).ended), h)
	if len(w.retired) > maxRetired {
		w.Log.Warn("killing the oldest handler of a removed watch: too many are still running", "limit", maxRetired)
		w.retired[0].kill()
		<-w.retired[0].done
		w.retired = slices.Delete(w.retired, 0, 1)
	}
}

// identity returns a key for a watch definition. Duplicates get distinct keys.
func identity(d watch.Definition, taken map[string]watch.Definition) string {
	text, _ := json.Marshal(struct {
		watch.Definition
		Kind string
	}{d, fmt.Sprintf("%T", d.Handler)})
	for n := 0; ; n++ {
		id := fmt.Sprintf("%d %s", n, text)
		if _, ok := taken[id]; !ok {
			return id
		}
	}
}

// start runs one watch in a goroutine until it is stopped.
func (w *watches) start(d watch.Definition) *runningWatch {
	ctx, cancel := context.WithCancel(w.ctx)
	queryCtx, endQuery := context.WithCancel(ctx)
	h := &runningWatch{endQuery: endQuery, kill: cancel, done: make(chan struct{}), singleton: d.Singleton}
	log := w.Log.With("module", "agent.watch", "type", d.Type)
	target := cmp.Or(d.Key, d.Prefix, d.Name, d.Service, d.ServiceID, d.State)
	if script, ok := d.Handler.(*watch.Script); ok {
		d.Handler = &watch.Script{Args: script.Args, Line: script.Line, Drainer: &w.drainer, Guarded: d.Singleton, Log: log.With("target", target)}
	}
	source := &localAPI{handler: w.api, token: d.Token, datacenter: d.Datacenter, stale: d.Stale}
	handle := func(ctx context.Context, c watch.Change) error { return h.handle(ctx, d.Handler, c, log) }
	w.tasks.Go(func() {
		defer close(h.done)
		defer cancel()
		if d.Singleton {
			w.runSingleton(queryCtx, d, &watch.Singleton{Source: source, Handle: func(held context.Context, c watch.Change) error {
				run, kill := context.WithCancel(ctx)
				defer kill()
				defer context.AfterFunc(held, kill)()
				return handle(run, c)
			}}, log)
			return
		}
		subject := strings.TrimSpace(d.Type + " " + target)
		defer w.Problems.Report(problem.WatchFailed, subject, nil)
		plan, err := watch.New(reportingSource{source, w.Problems, subject}, d.Query)
		if err != nil {
			log.Error("failed to start watch", "error", err)
			return
		}
		_ = plan.Run(queryCtx, func(c watch.Change) error { return handle(ctx, c) }, func(err error, next time.Duration) {
			problem.WatchFailed.LogError(log, "watch query failed", "error", err, "retry_in", next)
		})
	})
	return h
}

// A reportingSource reports the result of each query, because a watch that recovers calls no handler unless its result has changed.
type reportingSource struct {
	watch.Source
	problems *problem.Tracker
	subject  string
}

func (s reportingSource) Get(ctx context.Context, q watch.Request) (watch.Response, error) {
	resp, err := s.Source.Get(ctx, q)
	if ctx.Err() == nil {
		s.problems.Report(problem.WatchFailed, s.subject, err)
	}
	return resp, err
}

// handle runs the handler and logs its failure. It returns context.Canceled if the watch has been stopped or the handler killed,
// and for a singleton watch also watch.ErrUnavailable.
func (h *runningWatch) handle(ctx context.Context, handler watch.Handler, c watch.Change, log *slog.Logger) error {
	if !h.setBusy(true) {
		return context.Canceled
	}
	defer h.setBusy(false)
	output, err := handler.Handle(ctx, c)
	switch {
	case err == nil:
		log.Debug("watch handler finished", "index", c.Index, "output", output)
	case ctx.Err() != nil:
		return context.Canceled
	case h.singleton && errors.Is(err, watch.ErrUnavailable):
		log.Warn("watch handler failed", "error", err, "index", c.Index, "output", output)
		return err
	default:
		log.Error("watch handler failed", "error", err, "index", c.Index, "output", output)
	}
	return nil
}

// localAPI calls the agent's HTTP API in process.
type localAPI struct {
	handler           http.Handler
	token, datacenter string
	stale             bool
}

// Get implements watch.Source.
func (o *localAPI) Get(ctx context.Context, q watch.Request) (watch.Response, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://127.0.0.1"+q.Path, nil)
	if err != nil {
		return watch.Response{}, err
	}
	r.URL.Path = q.Path + q.Name
	r.URL.RawPath = q.Path + strings.ReplaceAll(url.PathEscape(q.Name), ".", "%2E")
	r.URL.RawQuery = o.parameters(q).Encode()
	got := o.serve(r)
	switch {
	case ctx.Err() != nil:
		return watch.Response{}, ctx.Err()
	case got.full:
		return watch.Response{}, errors.New("watch response exceeds the size limit")
	}
	result := watch.Response{Hash: got.header.Get("X-Consul-ContentHash")}
	result.Index, _ = strconv.ParseUint(got.header.Get("X-Consul-Index"), 10, 64)
	switch got.status {
	case 0, http.StatusOK:
		result.Body = got.body.Bytes()
	case http.StatusNotFound:
		result.Missing = true
	default:
		return watch.Response{}, watch.ResponseError(got.status, got.header, got.body.Bytes())
	}
	return result, nil
}

func (o *localAPI) serve(r *http.Request) *recorder {
	r.RequestURI = r.URL.RequestURI()
	r.RemoteAddr = "127.0.0.1:0"
	if o.token != "" {
		r.Header.Set("X-Consul-Token", o.token)
	}
	got := &recorder{header: http.Header{}}
	o.handler.ServeHTTP(got, r)
	return got
}

func (o *localAPI) parameters(q watch.Request) url.Values {
	out := url.Values{}
	for name, values := range q.Query {
		out[name] = values
	}
	if o.datacenter != "" {
		out.Set("dc", o.datacenter)
	}
	if o.stale {
		out.Set("stale", "")
	}
	if q.Index > 0 {
		out.Set("index", strconv.FormatUint(q.Index, 10))
	}
	if q.Hash != "" {
		out.Set("hash", q.Hash)
	}
	return out
}

// maxWatchResponse limits a watch response, in bytes.
const maxWatchResponse = 64 << 20

// A recorder buffers an HTTP response.
type recorder struct {
	header http.Header
	status int
	body   bytes.Buffer
	full   bool // the response exceeded the limit
}

func (r *recorder) Header() http.Header { return r.header }

func (r *recorder) WriteHeader(status int) {
	if r.status == 0 {
		r.status = status
	}
}

func (r *recorder) Write(b []byte) (int, error) {
	if r.full = r.full || r.body.Len()+len(b) > maxWatchResponse; r.full {
		return len(b), nil
	}
	return r.body.Write(b)
}
