package apiclient

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
)

// A Doer sends API requests. Client implements it.
type Doer interface {
	// Do returns the response, whose body the caller closes. Any status but 200 is a *Status error.
	Do(context.Context, Request) (*http.Response, error)
}

// An Answer is the result of a blocking query.
type Answer struct {
	Body     []byte // JSON, nil if Missing
	Missing  bool   // the response was a 404
	Hash     string // content hash, from endpoints that block on a hash instead of an index
	Index    uint64 // X-Consul-Index; 0 if the response has none
	NoLeader bool   // the server that responded knows no leader
}

// Read runs a blocking query. With a non-zero index it blocks until the index changes or the agent's wait time ends. A 404 is not
// an error.
func Read(ctx context.Context, d Doer, r Request, index uint64) (Answer, error) {
	q := url.Values{}
	for k, v := range r.Query {
		q[k] = v
	}
	if index > 0 {
		q.Set("index", strconv.FormatUint(index, 10))
	}
	r.Method, r.Query = http.MethodGet, q
	res, err := d.Do(ctx, r)
	if err != nil {
		var s *Status
		if errors.As(err, &s) && s.Code == http.StatusNotFound {
			return Answer{Missing: true, Index: indexOf(s.header), NoLeader: noLeader(s.header)}, nil
		}
		return Answer{}, err
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err != nil {
		return Answer{}, fmt.Errorf("read response from %s: %w", r.Path, err)
	}
	return Answer{Body: body, Index: indexOf(res.Header), Hash: res.Header.Get("X-Consul-ContentHash"), NoLeader: noLeader(res.Header)}, nil
}

// NextIndex returns the index for the query that follows one with index old. It is 0 if the index went backwards, as after a snapshot
// restore, so that the next query does not block.
func (a Answer) NextIndex(old uint64) uint64 {
	if a.Index < old {
		return 0
	}
	return a.Index
}

func noLeader(h http.Header) bool { return h.Get("X-Consul-KnownLeader") == "false" }

func indexOf(h http.Header) uint64 {
	index, err := strconv.ParseUint(h.Get("X-Consul-Index"), 10, 64)
	if err != nil {
		return 0
	}
	return index
}
