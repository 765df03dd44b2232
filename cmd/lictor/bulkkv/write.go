package bulkkv

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"

	"lictor/internal/apiclient"
	"lictor/internal/txn"
)

// ErrConflict means that the check-and-set of a single operation failed.
var ErrConflict = errors.New("check-and-set failed")

// A Failure is a write that did not succeed.
type Failure struct {
	Key string // the key that caused it, or "" if that is unknown
	Err error
}

func (f *Failure) Error() string {
	if f.Key == "" {
		return f.Err.Error()
	}
	return fmt.Sprintf("key %q: %v", f.Key, f.Err)
}

// Unwrap returns the cause.
func (f *Failure) Unwrap() error { return f.Err }

// A Writer writes batches.
type Writer struct {
	Client *apiclient.Client
	// OnWrite, unless it is nil, is called with the operations of each request that succeeded.
	OnWrite func([]Op)
	// OnSplit, unless it is nil, is called before a batch that the agent found too large is sent as two halves.
	OnSplit func()
}

// Write applies one result of Batches, atomically unless it has to be split. It returns how many of the first operations were
// applied, and a *Failure unless all were. After a network error, the last request may have been applied too.
func (w *Writer) Write(ctx context.Context, batch []Op) (int, error) {
	err := w.send(ctx, batch)
	switch {
	case err == nil:
		if w.OnWrite != nil {
			w.OnWrite(batch)
		}
		return len(batch), nil
	case len(batch) == 1:
		return 0, &Failure{Key: batch[0].Key, Err: err}
	case !TooLarge(err):
		return 0, blame(batch, err)
	}
	if w.OnSplit != nil {
		w.OnSplit()
	}
	first, err := w.Write(ctx, batch[:len(batch)/2])
	if err != nil {
		return first, err
	}
	second, err := w.Write(ctx, batch[first:])
	return first + second, err
}

// send writes a single key without a transaction, where base64 would leave less room for its value.
func (w *Writer) send(ctx context.Context, batch []Op) error {
	if len(batch) > 1 {
		return transact(ctx, w.Client, batch, nil)
	}
	var done bool
	if err := w.Client.Call(ctx, batch[0].request(), &done); err != nil {
		return err
	}
	if !done {
		return ErrConflict
	}
	return nil
}

// request returns the request to /v1/kv that does the same as op.
func (op Op) request() apiclient.Request {
	r := apiclient.Request{Method: http.MethodPut, Path: "/v1/kv/" + op.Key, Query: url.Values{}, Body: bytes.NewReader(op.Value)}
	if op.Verb == txn.DeleteCAS {
		r.Method = http.MethodDelete
	}
	if op.Verb != txn.Set {
		r.Query.Set("cas", strconv.FormatUint(op.Index, 10))
	}
	if op.Flags != 0 {
		r.Query.Set("flags", strconv.FormatUint(op.Flags, 10))
	}
	if op.TTL != "" {
		r.Query.Set("ttl", op.TTL)
	}
	return r
}

// blame names the first failed operation of a transaction that was rolled back.
func blame(batch []Op, err error) *Failure {
	status, responded := errors.AsType[*apiclient.Status](err)
	var response struct{ Errors []txn.OpError }
	if !responded || json.Unmarshal([]byte(status.Text), &response) != nil || len(response.Errors) == 0 {
		return &Failure{Err: err}
	}
	first := response.Errors[0]
	failure := &Failure{Err: errors.New(first.What)}
	if first.OpIndex >= 0 && first.OpIndex < len(batch) {
		failure.Key = batch[first.OpIndex].Key
	}
	return failure
}
