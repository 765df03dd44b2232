package writecost

import (
	"context"
	"fmt"
	"math"
	"reflect"
	"strings"
	"sync/atomic"

	"lictor/agent/router"
	"lictor/internal/rpc"
	"lictor/internal/view"
)

// A connection reads from the server as a client agent does.
type connection struct {
	*datacenter
	pool *rpc.Pool
}

func (c connection) target() rpc.Target { return rpc.Target{Address: c.server.Addr + ":8300"} }

func (c connection) fetch(q view.Request) (p view.Response, err error) {
	reply, err := c.pool.Call(c.Context(), c.target(), rpc.Header{Token: watcherToken}, router.FetchMethod, c.encode(&q))
	if err == nil {
		err = rpc.Decode(reply, &p)
	}
	return p, err
}

func (c connection) encode(value any) []byte {
	encoded, err := rpc.Append(nil, value)
	if err != nil {
		c.Fatal(err)
	}
	return encoded
}

// A watch is a stream of one query and arguments.
type watch struct {
	connection
	request  view.Request
	label    string // the same in every datacenter
	reply    reflect.Type
	version  view.Version // of the server's last evaluation
	result   any
	received atomic.Int64 // bytes since the last call of observe
}

// A cost is what one write has caused for one watch.
type cost struct {
	evaluated, changed bool
	bytes              int64
}

func (c cost) isWaste() bool { return !c.changed && (c.evaluated || c.bytes > 0) }

// openWatch returns an error if the server refuses the arguments. The stream ends with ctx.
func (c connection) openWatch(ctx context.Context, query string, args reflect.Value, reply reflect.Type) (*watch, error) {
	w := &watch{connection: c, request: view.Request{Query: query, Args: c.encode(args.Addr().Interface())}, reply: reply}
	w.label = fmt.Sprintf("%#v", args.Interface())
	for i, id := range c.ids {
		w.label = strings.ReplaceAll(w.label, id, fmt.Sprint("ID ", i))
	}
	if _, err := c.fetch(w.request); err != nil {
		return nil, err
	}
	q := w.request
	q.Deltas, q.FieldDiffs = true, true
	q.IndexUpdates = true
	stream, err := c.pool.Stream(ctx, c.target(), rpc.Header{Token: watcherToken}, router.FollowMethod, c.encode(&q))
	if err != nil {
		return nil, err
	}
	go func() {
		defer stream.Close()
		for message, err := stream.Next(ctx); err == nil; message, err = stream.Next(ctx) {
			w.received.Add(int64(len(message)))
		}
	}()
	return w, nil
}

// observe returns the cost since its last call. Each evaluation has a new version.
func (w *watch) observe() cost {
	c := cost{bytes: w.received.Swap(0)}
	c.evaluated, c.changed = w.update(w.version)
	return c
}

// isOutdated evaluates the query again, and reports whether the server had an outdated result. A server does that for a caller that holds
// a newer version than its own.
func (w *watch) isOutdated() bool {
	_, changed := w.update(view.Version{Server: w.version.Server, Seq: math.MaxUint64})
	return changed
}

func (w *watch) update(cached view.Version) (evaluated, changed bool) {
	q := w.request
	q.CachedVersion = cached
	p, err := w.fetch(q)
	if err != nil {
		w.Fatalf("%s %s: %v", q.Query, w.label, err)
	}
	if p.Unchanged {
		return false, false
	}
	result := reflect.New(w.reply).Interface()
	if err := rpc.Decode(p.Body, result); err != nil {
		w.Fatal(err)
	}
	changed = !reflect.DeepEqual(result, w.result)
	w.version, w.result = p.Version, result
	return true, changed
}
