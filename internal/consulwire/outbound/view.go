package outbound

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"

	"lictor/catalog"
	wire "lictor/internal/consulwire"
	"lictor/internal/foundation/retry"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/view"
)

const (
	// followWait is the timeout of the blocking queries behind a stream. It limits how long a stream misses an ACL change or the
	// loss of its server's leader, neither of which wakes a query. It equals the default lifetime of Consul's ACL cache.
	followWait = 30 * time.Second
	// minFollowInterval paces queries that return at once without a change, as some do for a token that may read nothing.
	minFollowInterval = time.Second
	// pollInterval paces the stream of a volatile result.
	pollInterval = 10 * time.Second
	// maxLastContact is how long a server may lack a leader before its streams move to another server.
	maxLastContact = 5 * time.Second
)

// volatileMeta is the metadata of a result that comes without any.
var volatileMeta = wire.QueryMeta{Index: 1, KnownLeader: true, Volatile: true}

// asVolatile marks a result whose changes do not end a blocking query.
func asVolatile(m wire.QueryMeta) wire.QueryMeta {
	m.Volatile = true
	return m
}

// Fetch runs a query once, as view.Source does.
func (c *Client) Fetch(ctx context.Context, h rpc.Header, q *view.Request) (*view.Response, error) {
	response, refreshed, err := readInMode(c.newCall(h, q.ReadOptions), q.ReadOptions, func(c *call) (*view.Response, time.Duration, error) {
		response, err := c.read(ctx, q, q.CachedVersion)
		if err != nil {
			return nil, 0, err
		}
		return response, response.LastContact, nil
	})
	if err == nil && refreshed {
		response.Refreshed = true
	}
	return response, err
}

// readInMode runs a read in a consistency mode. Consul's servers leave MaxStale to their callers, so a result that exceeds it is
// read again from the leader.
func readInMode[R any](c *call, opts state.ReadOptions, read func(*call) (_ R, lastContact time.Duration, _ error)) (_ R, refreshed bool, _ error) {
	result, lastContact, err := read(c.withOptions(opts))
	if err != nil || opts.Consistency != state.Stale || opts.MaxStale == 0 || lastContact <= opts.MaxStale {
		return result, false, err
	}
	result, _, err = read(c.withOptions(state.ReadOptions{}))
	return result, true, err
}

// Follow delivers a query's result and its changes, as view.Source does.
func (c *Client) Follow(ctx context.Context, h rpc.Header, q *view.Request, deliver func(*view.Response) error) error {
	if q.Query == catalog.ServiceHealthQuery.Name {
		return (&healthFollower{Client: c, header: h, request: q, deliver: deliver}).run(ctx)
	}
	return c.followBlocking(ctx, h, q, deliver)
}

// followBlocking is Follow with blocking queries. After the first read they are stale, which spares the leader.
func (c *Client) followBlocking(ctx context.Context, h rpc.Header, q *view.Request, deliver func(*view.Response) error) error {
	last, err := c.Fetch(ctx, h, q)
	if err != nil {
		return err
	}
	if err := deliver(last); err != nil {
		return err
	}
	call := c.newCall(h, state.ReadOptions{Consistency: state.Stale})
	call.MinQueryIndex, call.MaxQueryTime = last.Index, followWait
	for pause := time.Duration(0); ; {
		if last.Volatile {
			call.MinQueryIndex, pause = 0, pollInterval
		}
		if err := retry.Sleep(ctx, pause); err != nil {
			return err
		}
		start := time.Now()
		next, err := call.readWithin(ctx, 2*followWait, q, last.Version)
		switch {
		case err != nil:
			return err
		case !next.KnownLeader || next.LastContact > maxLastContact:
			return state.ErrNoLeader
		case !next.Unchanged:
			if err := deliver(next); err != nil {
				return err
			}
		}
		took, blocked := time.Since(start), call.MinQueryIndex > 0
		call.MinQueryIndex, pause = next.Index, 0
		if next.Index == last.Index {
			pause = minFollowInterval - took
			if blocked && took < followWait { // a restore ends a query with its old result, and may lower the index
				call.MinQueryIndex = 0
			}
		}
		last = next
	}
}

func (c *call) readWithin(ctx context.Context, timeout time.Duration, q *view.Request, held view.Version) (*view.Response, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return c.read(ctx, q, held)
}

// read runs a query for a caller that holds a version of its result.
func (c *call) read(ctx context.Context, q *view.Request, held view.Version) (*view.Response, error) {
	translate, ok := queryTranslations[q.Query]
	if !ok {
		return nil, c.Unsupported(q.Query)
	}
	result, meta, err := translate(ctx, c, q.Args)
	if err != nil {
		return nil, err
	}
	return newResponse(result, meta, held)
}

// newResponse encodes a result, unless the caller holds its version.
func newResponse(result any, meta wire.QueryMeta, held view.Version) (*view.Response, error) {
	r := &view.Response{Index: max(meta.Index, 1), KnownLeader: meta.KnownLeader, LastContact: meta.LastContact, Volatile: meta.Volatile}
	// Consul has no versions of results, and an ACL change alters one without moving its index. So the content names it.
	hash, err := contentHash(result)
	if err != nil {
		return nil, err
	}
	r.Version = view.Version{Server: hash, Seq: r.Index}
	r.Unchanged = r.Version == held
	if !r.Unchanged {
		r.Body, err = rpc.Append(nil, result)
	}
	return r, err
}

// contentHash hashes a result. Service health hashes alike whether it came from an RPC or from events, which lose the types of
// numbers and the difference between nil and empty.
func contentHash(result any) (uint64, error) {
	if health, ok := result.(*catalog.Listing[*catalog.Entry]); ok {
		text, err := json.Marshal(wire.ConvertRows(health.Rows, withNonNilMaps))
		if err == nil { // a proxy's Config may hold a value that JSON lacks
			result = []any{text, health.Filtered}
		}
	}
	sum := sha256.New()
	err := codec.NewEncoder(sum, wire.CanonicalHandle).Encode(result)
	return binary.BigEndian.Uint64(sum.Sum(nil)), err
}
