package txn

import (
	"cmp"

	"lictor/internal/foundation/reason"
)

func newOpError(index int, err error) OpError {
	kind, subject := reason.Get(err)
	return OpError{OpIndex: index, What: err.Error(), Reason: string(cmp.Or(kind, reason.Other)), Subject: subject}
}

// ReasonOf returns why a transaction failed: the first specific reason among its operations, or else reason.RolledBack.
func ReasonOf(failed []OpError) (kind reason.Kind, subject string) {
	for _, e := range failed {
		kind, subject = reason.Kind(e.Reason), e.Subject
		if kind == "" { // from Consul
			kind, subject = reason.FromText(e.What)
		}
		if kind != "" && kind != reason.Other {
			return kind, subject
		}
	}
	return reason.RolledBack, ""
}
