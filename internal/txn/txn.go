// Package txn authorizes and atomically applies transactions on keys, nodes, services, checks and sessions. Packages
// kv, catalog and session implement the individual operations.
package txn

import (
	"time"

	"lictor/catalog"
	"lictor/internal/session"
	"lictor/kv"
)

//go:generate go tool msgp -o txn_gen.go -tests=false -io=false

// MaxOps is the maximum number of operations in a transaction.
const MaxOps = 128

// Ops lists the operations of a transaction in order. It is the body of /v1/txn.
type Ops []Op

// An Op is one operation. Only its first non-nil field is used, and an empty Op does nothing.
type Op struct {
	KV      *KVOp      `msg:"KV,omitempty"`
	Node    *NodeOp    `msg:"Node,omitempty"`
	Service *ServiceOp `msg:"Service,omitempty"`
	Check   *CheckOp   `msg:"Check,omitempty"`
	Session *SessionOp `msg:"Session,omitempty"`
}

// A KVOp is an operation on a key or, for the -tree verbs, on all keys with the prefix Key.
type KVOp struct {
	Verb    string
	Key     string
	Value   []byte `msg:"Value,omitempty"`
	Flags   uint64 `msg:"Flags,omitempty"`
	Index   uint64 `msg:"Index,omitempty"`
	Session string `msg:"Session,omitempty"`
	TTL     string `msg:"TTL,omitempty"` // TTL of a written key; "" means none
}

// A NodeOp is an operation on a node. The check-and-set verbs compare Node.ModifyIndex.
type NodeOp struct {
	Verb string
	Node catalog.Node
}

// A ServiceOp is an operation on an instance, like a NodeOp.
type ServiceOp struct {
	Verb    string
	Node    string
	Service catalog.Instance
}

// A CheckOp is an operation on a check, like a NodeOp.
type CheckOp struct {
	Verb  string
	Check catalog.Check
}

// A SessionOp invalidates the session with the ID Session.ID.
type SessionOp struct {
	Verb    string
	Session session.Session
}

// The values of Verb. Each kind of operation supports a subset.
const (
	Set            = "set"
	CAS            = "cas"
	Lock           = "lock"
	Unlock         = "unlock"
	Get            = "get"
	GetOrEmpty     = "get-or-empty"
	GetTree        = "get-tree"
	CheckIndex     = "check-index"
	CheckSession   = "check-session"
	CheckNotExists = "check-not-exists"
	Delete         = "delete"
	DeleteTree     = "delete-tree"
	DeleteCAS      = "delete-cas"
)

// A Result is one row that an operation returns. Deletions return none, and KV writes omit the value.
type Result struct {
	KV      *kv.Entry         `json:",omitempty"`
	Node    *catalog.Node     `json:",omitempty"`
	Service *catalog.Instance `json:",omitempty"`
	Check   *catalog.Check    `json:",omitempty"`
}

// An OpError describes why the operation at OpIndex failed.
type OpError struct {
	OpIndex int
	What    string
	// Reason is a reason.Kind. It is empty if the server runs Consul. Neither the HTTP body nor Consul's RPC
	// has these fields.
	Reason  string `json:"-" codec:"-"`
	Subject string `json:"-" codec:"-"`
}

// A Response is the outcome of a write transaction: either results or errors.
type Response struct {
	Results []Result  `msg:"Results,allownil"`
	Errors  []OpError `msg:"Errors,allownil"`

	// Removals describes the delete-tree operations, for the leader's log. It is not sent to the caller.
	Removals []kv.Removal `json:"-" msg:"-"`
}

// A ReadResponse is the outcome of a read-only transaction, with query metadata, in the format of the HTTP API. If validation or
// ACLs rejected the transaction, Index is 0 and KnownLeader is false.
type ReadResponse struct {
	Backend               int
	ConsistencyLevel      string
	Errors                []OpError `msg:"Errors,allownil"`
	Index                 uint64
	KnownLeader           bool
	LastContact           time.Duration
	NotModified           bool
	Results               []Result `msg:"Results,allownil"`
	ResultsFilteredByACLs bool
}

// ReadOnly reports whether the transaction has no write operations.
func (ops Ops) ReadOnly() bool {
	for i := range ops {
		if !ops[i].readOnly() {
			return false
		}
	}
	return true
}

func (op *Op) readOnly() bool {
	switch {
	case op.KV != nil:
		switch op.KV.Verb {
		case Set, CAS, Lock, Unlock, Delete, DeleteTree, DeleteCAS:
			return false
		}
		return true
	case op.Node != nil:
		return op.Node.Verb == Get
	case op.Service != nil:
		return op.Service.Verb == Get
	case op.Check != nil:
		return op.Check.Verb == Get
	case op.Session != nil:
		return false
	}
	return true
}
