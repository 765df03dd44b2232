package simulation

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

// watchTimeout is longer than a seed waits for convergence, so that a timeout cannot hide a lost wakeup.
const watchTimeout = 15 * time.Minute

var watchModes = []string{"", "stale", "consistent", "cached", "stream", "stream"}

// A watcher follows a query at one agent and reconnects after errors.
type watcher struct {
	node     *node
	dc, mode string
	subject  string       // "keys", "api", or one key
	failures atomic.Int64 // errors that it has received

	mu    sync.Mutex // guards state
	state map[string]string
}

func (w *watcher) set(state map[string]string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.state = state
}

func (w *watcher) get() map[string]string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.state
}

// startWatchers starts two watchers at each client agent and one at each server.
func (s *simulation) startWatchers() {
	ctx, cancel := context.WithCancel(context.Background())
	s.stopWatching = cancel
	s.startSingletons(ctx)
	for _, n := range append(s.nodesWhere(func(n *node) bool { return !n.Server }), s.nodes...) {
		w := &watcher{node: n, dc: pick(s.rng, append([]string{n.dc}, s.datacenters()...)), subject: pick(s.rng, []string{"keys", "api"}),
			mode: pick(s.rng, watchModes)}
		s.watchers = append(s.watchers, w)
		s.watching.Go(func() { s.follow(ctx, w) })
	}
}

// follow runs a watcher until ctx is done.
func (s *simulation) follow(ctx context.Context, w *watcher) {
	stream := &eventStream{simulation: s, watcher: w, rows: map[string]json.RawMessage{}}
	for index := ""; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
		if w.mode != "stream" {
			index = s.poll(ctx, w, index)
			continue
		}
		stream.read(ctx)
		w.failures.Add(1)
		time.Sleep(time.Second)
	}
}

// poll sends one blocking query and returns the index for the next.
func (s *simulation) poll(ctx context.Context, w *watcher, index string) string {
	state, next, ok := s.readSubject(ctx, w, index)
	if !ok {
		w.failures.Add(1)
		time.Sleep(time.Second)
		return index
	}
	w.set(state)
	old, _ := strconv.ParseUint(index, 10, 64) // "" counts as 0
	if current, err := strconv.ParseUint(next, 10, 64); err != nil || current < old {
		return "" // Consul's documentation tells clients to start over
	}
	return next
}

func (s *simulation) readSubject(ctx context.Context, w *watcher, index string) (state map[string]string, next string, ok bool) {
	p := w.node.process.Load()
	if w.subject == "keys" {
		rows, next, ok := s.readKV(ctx, p, kvRead{dc: w.dc, mode: w.mode, index: index})
		return keyState(rows), next, ok
	}
	path := "/v1/health/service/api?dc=" + w.dc + "&" + w.mode
	if w.subject != "api" {
		path = "/v1/kv/" + w.subject + "?" + w.mode
	}
	if index != "" {
		path += "&wait=10m&index=" + index
	}
	r := p.requestContext(ctx, "GET", path, "")
	if w.subject != "api" {
		var rows []kvRow
		ok = r.decode(&rows) || r.status == http.StatusNotFound
		return keyState(rowsByKey(rows)), r.header.Get("X-Consul-Index"), ok
	}
	var instances []instance
	ok = r.decode(&instances)
	return serviceState(instances), r.header.Get("X-Consul-Index"), ok
}

type instance struct {
	Node    struct{ Node string }
	Service struct{ Port int }
	Checks  []struct{ CheckID, Status string }
}

func keyState(rows map[string]kvRow) map[string]string {
	state := map[string]string{}
	for key, row := range rows {
		state[key] = fmt.Sprint(row.value(), "@", row.ModifyIndex)
	}
	return state
}

func serviceState(instances []instance) map[string]string {
	state := map[string]string{}
	for _, i := range instances {
		state[i.Node.Node] = fmt.Sprint(i.Service.Port, i.Checks)
	}
	return state
}

// An eventStream is a client of /v1/watch. It is the http.ResponseWriter of its request.
type eventStream struct {
	*httptest.ResponseRecorder
	simulation *simulation
	watcher    *watcher
	rows       map[string]json.RawMessage
	lastID     string
	pending    event // the read that the next complete batch ends
}

var serverSentEvent = regexp.MustCompile(`event: (.*)\n(?:id: (.*)\n)?data: (.*)\n\n`)

// read follows one connection until it ends.
func (es *eventStream) read(ctx context.Context) {
	w := es.watcher
	selector := cmp.Or(map[string]string{"api": "service=api", "keys": "prefix=data/"}[w.subject], "key="+w.subject)
	p, path := w.node.process.Load(), "/v1/watch?"+selector+"&dc="+w.dc
	r := httptest.NewRequest("GET", path, nil)
	r.Header.Set("Last-Event-ID", es.lastID)
	es.ResponseRecorder = httptest.NewRecorder()
	es.pending = es.simulation.history.begin(p, event{action: read, dc: w.dc, mode: "stream", query: path})
	p.serve(ctx, es, r)
}

func (es *eventStream) WriteString(text string) (int, error) { return es.Write([]byte(text)) }

func (es *eventStream) Write(b []byte) (int, error) {
	es.Body.Write(b)
	for {
		at := serverSentEvent.FindIndex(es.Body.Bytes())
		if at == nil {
			return len(b), nil
		}
		fields := serverSentEvent.FindStringSubmatch(string(es.Body.Next(at[1])))
		es.apply(fields[1], fields[2], fields[3])
	}
}

func (es *eventStream) apply(kind, id, text string) {
	var data struct {
		Key   string
		Value json.RawMessage
	}
	es.decode([]byte(text), &data)
	switch kind {
	case "put":
		es.rows[data.Key] = data.Value
	case "delete":
		delete(es.rows, data.Key)
	case "reset":
		clear(es.rows)
	}
	if id != "" {
		es.lastID = id
	}
	if id != "" && id != "partial" && kind != "heartbeat" && kind != "error" {
		es.publish()
	}
}

// publish hands over the rows after a complete batch.
func (es *eventStream) publish() {
	rows, instances := map[string]kvRow{}, []instance{}
	for value := range maps.Values(es.rows) {
		var row struct {
			kvRow
			instance
		}
		es.decode(value, &row)
		rows[row.Key], instances = row.kvRow, append(instances, row.instance)
	}
	if es.watcher.subject == "api" {
		es.watcher.set(serviceState(instances))
		return
	}
	es.watcher.set(keyState(rows))
	if es.watcher.subject != "keys" {
		return
	}
	es.simulation.recordRows(es.pending, rows)
	es.pending = es.simulation.history.begin(es.pending.process, es.pending)
}

func (es *eventStream) decode(data []byte, v any) {
	if err := json.Unmarshal(data, v); err != nil {
		es.simulation.Errorf("invalid event from %s: %v: %s", es.watcher.node.Name, err, data)
	}
}
