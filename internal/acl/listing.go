package acl

import (
	"encoding/json"

	"github.com/tinylib/msgp/msgp"

	"lictor/internal/rpc"
)

// A Listing is an ACL-filtered query result. Its JSON is an array of the rows, never null. The rows are shared and must
// not be modified.
type Listing[T any] struct {
	Rows     []T
	Filtered bool // ACLs removed at least one row
}

// MarshalJSON writes the rows.
func (l Listing[T]) MarshalJSON() ([]byte, error) {
	if len(l.Rows) == 0 {
		return []byte("[]"), nil
	}
	return json.Marshal(l.Rows)
}

// MarshalMsg implements msgp.Marshaler.
func (l Listing[T]) MarshalMsg(b []byte) ([]byte, error) {
	b = msgp.AppendMapHeader(b, 2)
	b = msgp.AppendBool(msgp.AppendString(b, "Filtered"), l.Filtered)
	return rpc.Append(msgp.AppendString(b, "Rows"), &l.Rows)
}

// UnmarshalMsg implements msgp.Unmarshaler.
func (l *Listing[T]) UnmarshalMsg(b []byte) ([]byte, error) {
	fields, b, err := msgp.ReadMapHeaderBytes(b)
	for ; fields > 0 && err == nil; fields-- {
		var name []byte
		if name, b, err = msgp.ReadMapKeyZC(b); err != nil {
			break
		}
		switch string(name) {
		case "Filtered":
			l.Filtered, b, err = msgp.ReadBoolBytes(b)
		case "Rows":
			b, err = rpc.DecodeNext(b, &l.Rows)
		default:
			b, err = msgp.Skip(b)
		}
	}
	return b, err
}

// FilteredByACLs reports whether ACLs removed any rows.
func (l Listing[T]) FilteredByACLs() bool { return l.Filtered }

// Empty reports whether there are no rows.
func (l Listing[T]) Empty() bool { return len(l.Rows) == 0 }
