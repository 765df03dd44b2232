package catalogsync

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"

	"lictor/internal/apiclient"
	"lictor/internal/foundation/reason"
)

// The limits of a transaction. The size is half of the default txn_max_req_len.
const (
	maxOps      = 128
	maxTxnBytes = 256 << 10
)

// An op is an operation of /v1/txn.
type op struct {
	KV      *kvOp      `json:",omitempty"`
	Node    *nodeOp    `json:",omitempty"`
	Service *serviceOp `json:",omitempty"`
	Check   *checkOp   `json:",omitempty"`
}

type kvOp struct {
	Verb, Key, Session string
	Value              []byte `json:",omitempty"`
	Flags              uint64 `json:",omitempty"`
}

type nodeOp struct {
	Verb string
	Node catalogNode
}

type catalogNode struct {
	ID            string `json:",omitempty"`
	Node, Address string
	Meta          map[string]string
}

type serviceOp struct {
	Verb, Node string
	Service    *instance
}

type checkOp struct {
	Verb  string
	Check check
}

type check struct {
	Node, CheckID                                string
	Name, Status, Notes, Output, ServiceID, Type string                       `json:",omitempty"`
	Definition                                   struct{ SessionName string } `json:",omitzero"`
}

func readinessID(instanceID string) string { return instanceID + "/readiness" }

// ops returns the operations of a change.
func (c *change) ops(node string) []op {
	var ops []op
	if c.put != nil {
		ops = append(ops, op{Service: &serviceOp{Verb: "set", Node: node, Service: c.put}})
	}
	if c.status != "" {
		output := "Kubernetes reports a ready endpoint"
		if c.status == critical {
			output = "Kubernetes reports no ready endpoint: the pods are unready, terminating or absent"
		}
		readiness := check{Node: node, CheckID: readinessID(c.id), Name: "Kubernetes readiness", ServiceID: c.id, Status: c.status, Output: output}
		ops = append(ops, op{Check: &checkOp{Verb: "set", Check: readiness}})
	}
	for _, id := range c.removeChecks {
		ops = append(ops, op{Check: &checkOp{Verb: "delete", Check: check{Node: node, CheckID: id}}})
	}
	if c.remove != "" {
		// The API requires a service name here, but finds the instance by its ID.
		ops = append(ops, op{Service: &serviceOp{Verb: "delete", Node: node, Service: &instance{ID: c.remove, Service: c.remove}}})
	}
	return ops
}

// A rollback is the error of a transaction in which at least one operation failed.
type rollback struct {
	Errors []struct {
		OpIndex int
		What    string
	}
	reason reason.Kind
}

func (r *rollback) Error() string { return r.Errors[0].What }

// transact runs a transaction. It returns a *rollback if an operation fails.
func (a *agent) transact(ctx context.Context, ops ...op) error {
	body, err := json.Marshal(ops)
	if err != nil {
		return err
	}
	err = a.put(ctx, "/v1/txn", body)
	if status, ok := errors.AsType[*apiclient.Status](err); ok && status.Code == http.StatusConflict {
		r := &rollback{}
		r.reason, _ = reason.Get(err)
		if json.Unmarshal([]byte(status.Text), r) == nil && len(r.Errors) > 0 {
			return r
		}
	}
	return err
}
