package lock

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"lictor/internal/apiclient"
	"lictor/internal/foundation/retry"
)

// lockName is the name of the lock key under the prefix.
const lockName = ".lock"

// A key's flags identify the kind of lock. Consul's clients use the same values.
const (
	mutexFlags     = 0x2ddccbc058a50c18
	semaphoreFlags = 0xe0f69a2baa414de0
)

const (
	// readRetry is the wait after a failed read.
	readRetry = time.Second
	// writeTimeout limits a write. Writes ignore the caller's cancellation, which would leave their outcome unknown.
	writeTimeout = 10 * time.Second
)

// store reads and writes keys.
type store struct {
	agent   apiclient.Doer
	retries int
}

// pair is a KV entry from the HTTP API.
type pair struct {
	Key         string
	Flags       uint64
	Value       []byte
	Session     string
	ModifyIndex uint64
}

// A query reads a key or a prefix.
type query struct {
	key        string
	recurse    bool
	consistent bool
	index      uint64 // to block on, or 0
}

// read runs a query, retrying transient failures. It returns the entries and the next index to block on.
func (s store) read(ctx context.Context, q query) ([]pair, uint64, error) {
	values := url.Values{}
	if q.recurse {
		values.Set("recurse", "")
	}
	if q.consistent {
		values.Set("consistent", "")
	}
	for left := s.retries; ; left-- {
		res, err := apiclient.Read(ctx, s.agent, apiclient.Request{Path: "/v1/kv/" + q.key, Query: values}, q.index)
		if err == nil {
			return decode(res, q.index)
		}
		if ctx.Err() != nil {
			return nil, 0, ctx.Err()
		}
		if left <= 0 || !isTransient(err) {
			return nil, 0, fmt.Errorf("failed to read lock: %w", err)
		}
		if err := retry.Sleep(ctx, readRetry); err != nil {
			return nil, 0, err
		}
		q.index = 0
	}
}

func decode(res apiclient.Answer, old uint64) ([]pair, uint64, error) {
	var all []pair
	if !res.Missing {
		if err := json.Unmarshal(res.Body, &all); err != nil {
			return nil, 0, fmt.Errorf("failed to read lock: %w", err)
		}
	}
	return all, res.NextIndex(old), nil
}

// isTransient reports whether a request is worth retrying, which is true for every error but an HTTP status below 500.
func isTransient(err error) bool {
	var s *apiclient.Status
	return !errors.As(err, &s) || s.Code >= http.StatusInternalServerError
}

// A change is a write to a key.
type change struct {
	key   string
	verb  string // acquire, release or cas
	value string // the verb's argument
	flags uint64
	body  []byte
}

// write reports whether the write took effect.
func (s store) write(ctx context.Context, c change) (bool, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), writeTimeout)
	defer cancel()
	body, err := put(ctx, s.agent, apiclient.Request{Path: "/v1/kv/" + c.key, Body: bytes.NewReader(c.body),
		Query: url.Values{c.verb: {c.value}, "flags": {strconv.FormatUint(c.flags, 10)}}})
	return string(bytes.TrimSpace(body)) == "true", err
}

// remove deletes a key. A non-zero index makes it a check-and-set.
func (s store) remove(ctx context.Context, key string, index uint64) error {
	q := url.Values{}
	if index > 0 {
		q.Set("cas", strconv.FormatUint(index, 10))
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), writeTimeout)
	defer cancel()
	_, err := send(ctx, s.agent, apiclient.Request{Method: http.MethodDelete, Path: "/v1/kv/" + key, Query: q})
	return err
}

// nextIndex returns index. If that is 0, the next query will not block, so it sleeps first to avoid a busy loop.
func nextIndex(ctx context.Context, index uint64) (uint64, error) {
	if index > 0 {
		return index, nil
	}
	return 0, retry.Sleep(ctx, readRetry)
}
