// Package watch parses watch definitions, runs their blocking queries and invokes a script or HTTP handler on each
// change. The caller supplies the connection to the agent.
package watch

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"time"

	"lictor/internal/foundation/retry"
)

// A Source sends HTTP API requests to an agent.
type Source interface {
	// Get sends a request. If Index or Hash is set, it blocks until the result changes or the query times out.
	Get(ctx context.Context, q Request) (Response, error)
}

// A Request is a GET of Path followed by Name. Name is literal text, so a Source must escape it.
type Request struct {
	Path, Name string
	Query      url.Values
	// Index and Hash come from the last response. Without them, the request does not block.
	Index uint64
	Hash  string
}

// A Response is the result of a Request.
type Response struct {
	Body    []byte // JSON, nil if Missing
	Missing bool   // the status was 404
	Index   uint64 // 0 if the response has no index
	Hash    string // content hash, for endpoints without an index
}

// A Change is a new result of a watch.
type Change struct {
	Index uint64 // index of the response
	JSON  []byte // the result, on one line
}

// A Watch runs one query repeatedly. It is not safe for concurrent use.
type Watch struct {
	agent   Source
	request Request // with the last index or hash
	kind    kind
	encode  encoder

	last      []byte // last result returned by Next
	delivered bool   // Next has returned a result
	failures  int    // errors that Run has seen since the last valid response
}

// New returns a Watch, or an error if the query is invalid. It sends no request.
func New(agent Source, q Query) (*Watch, error) {
	k, err := q.kind()
	if err != nil {
		return nil, err
	}
	return &Watch{agent: agent, request: k.request(q), kind: k, encode: k.newEncoder()}, nil
}

// unindexedPause is the polling interval when responses have no index or hash.
const unindexedPause = time.Second

// Next returns the current result on the first call. Later calls block until the result changes. The Watch remains usable after an
// error.
func (w *Watch) Next(ctx context.Context) (Change, error) {
	q := &w.request
	for {
		blocking := q.Index > 0 || q.Hash != ""
		if w.delivered && !blocking {
			if err := retry.Sleep(ctx, unindexedPause); err != nil {
				return Change{}, err
			}
		}
		resp, err := w.agent.Get(ctx, *q)
		if err != nil {
			return Change{}, err
		}
		if resp.Missing && !w.kind.allowMissing {
			return Change{}, fmt.Errorf("agent endpoint not found: %s%s", q.Path, q.Name)
		}
		if w.delivered && blocking && resp.Index == q.Index && resp.Hash == q.Hash {
			continue // the blocking query timed out
		}
		text, err := w.encode(resp)
		if err != nil {
			return Change{}, fmt.Errorf("unexpected response from %s%s: %w", q.Path, q.Name, err)
		}
		w.failures = 0
		w.advance(resp)
		if w.delivered && (bytes.Equal(text, w.last) || w.kind.unordered && string(text) == noEvents) {
			continue
		}
		w.last, w.delivered = text, true
		return Change{Index: resp.Index, JSON: text}, nil
	}
}

// advance records the index and hash for the next request. If the index went backwards, as after a snapshot restore, the next
// request must not block.
func (w *Watch) advance(a Response) {
	backwards := !w.kind.unordered && a.Index < w.request.Index
	w.request.Index, w.request.Hash = a.Index, a.Hash
	if backwards {
		w.request.Index = 0
	}
}

// Run calls handle for each change until ctx is done or handle fails, and returns that error. It retries failed requests with
// backoff, and calls failed with each error and the next delay.
func (w *Watch) Run(ctx context.Context, handle func(Change) error, failed func(error, time.Duration)) error {
	backoff := retry.Backoff{Min: time.Second, Max: 30 * time.Second}
	for {
		change, err := w.Next(ctx)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			if w.failures == 0 {
				backoff.Reset()
			}
			w.failures++
			wait := backoff.Next()
			failed(err, wait)
			if err := retry.Sleep(ctx, wait); err != nil {
				return err
			}
			w.request.Index, w.request.Hash = 0, "" // do not block: the agent may have restarted
			continue
		}
		if err := handle(change); err != nil {
			return err
		}
	}
}

// An encoder converts a response to the JSON that handlers receive.
type encoder func(Response) ([]byte, error)

// compact returns the response body on one line.
func compact(a Response) ([]byte, error) {
	if a.Missing {
		return []byte("null"), nil
	}
	var out bytes.Buffer
	err := json.Compact(&out, bytes.TrimSpace(a.Body))
	return out.Bytes(), err
}

// A pair is a KV entry as API clients encode it, with no fields omitted.
type pair struct {
	Key         string
	CreateIndex uint64
	ModifyIndex uint64
	LockIndex   uint64
	Flags       uint64
	Value       []byte
	Session     string
}

func pairs(a Response) ([]pair, error) {
	if a.Missing {
		return nil, nil
	}
	var all []pair
	err := json.Unmarshal(a.Body, &all)
	return all, err
}

func onePair(a Response) ([]byte, error) {
	all, err := pairs(a)
	if err != nil || len(all) == 0 {
		return []byte("null"), err
	}
	return json.Marshal(all[0])
}

func allPairs(a Response) ([]byte, error) {
	all, err := pairs(a)
	if err != nil {
		return nil, err
	}
	return json.Marshal(all)
}

const noEvents = "[]"

// newEvents returns an encoder for event lists that omits the events it has already returned.
func newEvents() encoder {
	last := ""
	return func(a Response) ([]byte, error) {
		var all []json.RawMessage
		if err := json.Unmarshal(a.Body, &all); err != nil {
			return nil, err
		}
		ids := make([]string, len(all))
		for i, e := range all {
			var event struct{ ID string }
			if err := json.Unmarshal(e, &event); err != nil {
				return nil, err
			}
			ids[i] = event.ID
		}
		if len(ids) == 0 {
			return []byte(noEvents), nil
		}
		fresh := all[slices.Index(ids, last)+1:]
		last = ids[len(ids)-1]
		return json.Marshal(fresh)
	}
}
