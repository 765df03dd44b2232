// Package bulkkv reads and writes many keys with few requests, for "kv import", "kv export", "apply" and "export". It uses only
// Consul's HTTP API.
package bulkkv

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"unicode"
	"unicode/utf8"

	"lictor/internal/apiclient"
	"lictor/internal/foundation/keypath"
	"lictor/internal/txn"
)

// MaxBytes is the servers' default limit for the JSON of a transaction, and also for a value.
const MaxBytes = 512 << 10

// An Op is an operation on one key.
type Op struct {
	Verb  string // txn.Set, txn.CAS or txn.DeleteCAS, unless the operation reads
	Key   string
	Value []byte `json:",omitempty"`
	Flags uint64 `json:",omitempty"`
	Index uint64 `json:",omitempty"` // for check-and-set; 0 means that the key must not exist
	TTL   string `json:",omitempty"`
}

// element is an operation in the body of a transaction.
type element struct{ KV Op }

// size returns the bytes that the operation adds to the body of a transaction, with its comma.
func (op Op) size() int {
	encoded, _ := json.Marshal(element{op}) // plain data
	return len(encoded) + 1
}

// Alone reports whether the operation cannot be part of a transaction, because of its size or its key.
func (op Op) Alone() bool { return 1+op.size() > MaxBytes || op.hasOddKey() }

// hasOddKey reports whether an agent may refuse the key in a path. Consul cannot address one with a doubled slash, for example.
func (op Op) hasOddKey() bool { return !IsPlainName(op.Key) || keypath.Clean(op.Key) != op.Key }

// IsPlainName reports whether a name is printable UTF-8. JSON would alter an invalid key. By default, agents refuse an unprintable
// one in a path, so a transaction would create a key that other commands cannot read or delete.
func IsPlainName(name string) bool {
	return utf8.ValidString(name) && !strings.ContainsFunc(name, func(r rune) bool { return !unicode.IsPrint(r) })
}

// Batches splits ops into as few transactions as their order allows. A repeated key starts a new batch, so that each write of it
// has its own index.
func Batches(ops []Op) [][]Op {
	var batches [][]Op
	for len(ops) > 0 {
		n := batchLength(ops)
		batches = append(batches, ops[:n:n])
		ops = ops[n:]
	}
	return batches
}

// batchLength returns how many of the first operations form a batch, which is at least one.
func batchLength(ops []Op) int {
	ops = ops[:min(len(ops), txn.MaxOps)]
	seen := make(map[string]bool, len(ops))
	size := 1
	for i, op := range ops {
		size += op.size()
		if size > MaxBytes || seen[op.Key] || op.hasOddKey() {
			return max(i, 1)
		}
		seen[op.Key] = true
	}
	return len(ops)
}

var errTenancy = errors.New("transactions cannot select a namespace or partition: omit -namespace, -partition and CONSUL_NAMESPACE")

// transact sends a transaction and decodes the response into out, which may be nil.
func transact(ctx context.Context, cl *apiclient.Client, ops []Op, out any) error {
	if cl.SelectsTenancy() { // Consul ignores the query parameters here, and would use the keys of the default namespace
		return errTenancy
	}
	elements := make([]element, len(ops))
	for i, op := range ops {
		elements[i] = element{op}
	}
	body, err := json.Marshal(elements)
	if err != nil {
		return err
	}
	return cl.Call(ctx, apiclient.Request{Method: http.MethodPut, Path: "/v1/txn", Body: bytes.NewReader(body)}, out)
}

// TooLarge reports whether the agent refused a request for its size.
func TooLarge(err error) bool {
	status, ok := errors.AsType[*apiclient.Status](err)
	return ok && status.Code == http.StatusRequestEntityTooLarge
}
