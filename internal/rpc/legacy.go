package rpc

import (
	"cmp"
	"encoding/binary"

	"lictor/internal/foundation/reason"
)

// Before versionReason, an error frame has no reason:
//
//	0        1             +2
//	+--------+--- ... ---+--------+--- ... ---+--- ... ---+
//	| length | code      | length | cause     | text      |
//	+--------+--- ... ---+--------+--- ... ---+--- ... ---+
//
// cause is the text of the wrapped error that has the code, and identifies a sentinel. It is empty if it equals text, or is longer
// than maxCause.
const maxCause = 8 << 10

func (e *wireError) appendCause(b []byte) []byte {
	cause := e.cause
	if cause == e.text || len(cause) > maxCause {
		cause = ""
	}
	return append(binary.BigEndian.AppendUint16(b, uint16(len(cause))), cause...)
}

// inferReason sets the reason of an error that arrived without one.
func (e *wireError) inferReason(sentinels []error) {
	cause := cmp.Or(e.cause, e.text)
	for _, s := range sentinels {
		if s.Error() == cause && CodeOf(s) == e.code {
			e.reason, e.subject = reason.Get(s)
			return
		}
	}
	e.reason, e.subject = reason.FromText(e.text)
}
