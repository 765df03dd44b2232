package top

import (
	"context"
	"sync"
)

// A Trace is the context of one request, which it counts once however many RPCs and queries serve it. The first of those names
// the operation. A request that waits is counted when it starts to wait, and any other when it ends.
type Trace struct {
	context.Context
	meter *Meter

	mu      sync.Mutex // guards the fields below
	request Request    // does not change once it has an Operation
	size    int        // bytes that are not counted yet
	waits   []*Request // open in the meter; if there are any, the request has been counted
	ended   bool
}

type traceKey struct{}

// Start returns the trace of a request. agent is as in Request. The caller must call End.
func (m *Meter) Start(ctx context.Context, source, agent string) *Trace {
	return &Trace{Context: ctx, meter: m, request: Request{Source: source, Agent: agent}}
}

// Value implements context.Context.
func (t *Trace) Value(key any) any {
	if key == (traceKey{}) {
		return t
	}
	return t.Context.Value(key)
}

// TraceOf returns the trace in ctx. It is nil for a server's own work, which is not counted.
func TraceOf(ctx context.Context) *Trace {
	t, _ := ctx.Value(traceKey{}).(*Trace)
	return t
}

// Describe sets the operation, token and subject of the request, unless an earlier call has.
func (t *Trace) Describe(operation, token string, write bool, subject Subject) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if r := &t.request; r.Operation == "" {
		r.Operation, r.Token, r.Write, r.Subject = operation, token, write, subject
	}
}

// Described reports whether the request has an operation.
func (t *Trace) Described() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.request.Operation != ""
}

// Block marks a described request as a blocking query or stream until End.
func (t *Trace) Block() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.waits) == 0 {
		t.wait(&t.request)
	}
}

// subscribe adds one of the streams of a described request, which may have several.
func (t *Trace) subscribe(operation string, subject Subject) {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.request
	r.Operation, r.Subject = operation, subject
	t.wait(&r)
}

// wait opens r. The caller holds t.mu.
func (t *Trace) wait(r *Request) {
	if t.ended { // background work can outlive the request whose context it has
		return
	}
	if len(t.waits) == 0 {
		t.meter.Count(&t.request, t.size)
		t.size = 0
	}
	t.waits = append(t.waits, r)
	t.meter.setWaiting(r, true)
}

// AddBytes adds bytes that were received or sent.
func (t *Trace) AddBytes(n int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.waits) == 0 {
		t.size += n
	} else { // a stream may stay open for days
		t.meter.add(&t.request, &counts{bytes: uint64(n)})
	}
}

// Write adds the length of p, so that a Trace can count the bytes of a copy.
func (t *Trace) Write(p []byte) (int, error) {
	t.AddBytes(len(p))
	return len(p), nil
}

// End finishes the request. Call it once.
func (t *Trace) End() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.ended = true
	if len(t.waits) == 0 {
		t.meter.Count(&t.request, t.size)
	}
	for _, r := range t.waits {
		t.meter.setWaiting(r, false)
	}
}

// QueryTracer implements view.Tracer: it describes the trace in a query's context.
type QueryTracer struct{}

// Read implements view.Tracer.
func (QueryTracer) Read(ctx context.Context, query, token string, args any, blocking bool) {
	if t := TraceOf(ctx); t != nil {
		t.Describe(query, token, false, SubjectOf(args))
		if blocking {
			t.Block()
		}
	}
}

// Subscribe implements view.Tracer.
func (QueryTracer) Subscribe(ctx context.Context, query, token string, args any) {
	if t := TraceOf(ctx); t != nil {
		subject := SubjectOf(args)
		t.Describe(query, token, false, subject)
		t.subscribe(query, subject)
	}
}
