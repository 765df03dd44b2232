package schema

import (
	"lictor/internal/session"
	"lictor/internal/state"
	"lictor/kv"
	"lictor/kv/replication"
)

// operations lists the values of the op label, by command name.
var operations = map[string][]string{
	"kvs":     {"set", "cas", "delete", "delete-cas", "delete-tree", "lock", "unlock", "expire", "replicate"},
	"session": {"create", "destroy"},
}

// writeMetrics names the write latency timers, by command name.
var writeMetrics = map[string]string{
	"kvs": "kvs.apply", "register": "catalog.register", "deregister": "catalog.deregister", "session": "session.apply",
	"txn": "txn.apply",
}

// operationLabel returns the op label of a KV or session command, and "" for other commands.
func operationLabel(cmd state.Command) string {
	switch c := cmd.(type) {
	case *kv.Put:
		if c.CAS {
			return "cas"
		}
		return "set"
	case *kv.Delete:
		switch {
		case c.Recurse:
			return "delete-tree"
		case c.CAS:
			return "delete-cas"
		}
		return "delete"
	case *session.Lock:
		if c.Release {
			return "unlock"
		}
		return "lock"
	case *kv.Expire:
		return "expire"
	case *replication.Batch:
		return "replicate"
	case *session.Create:
		return "create"
	case *session.Destroy:
		return "destroy"
	}
	return ""
}
