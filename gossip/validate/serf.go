package validate

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/memberlist"
)

// checkMember validates a member's name and metadata, which stay in memory as long as the member does.
func checkMember(name string, meta []byte) error {
	if len(name) > maxName || len(meta) > memberlist.MetaMaxSize {
		return fmt.Errorf("%w: member name (%d bytes) or tags (%d bytes) too long", errMalformed, len(name), len(meta))
	}
	return checkNested(meta, tagsMagic)
}

// checkNested validates the MessagePack value after a type byte, if that byte is one of kinds.
func checkNested(b []byte, kinds ...byte) error {
	if len(b) == 0 || !slices.Contains(kinds, b[0]) {
		return nil
	}
	return checkMsgpack(b[1:])
}

// checkSerf validates the fields of a serf message that serf uses unchecked.
func checkSerf(b []byte) error {
	switch {
	case len(b) == 0:
		return nil
	case b[0] == serfLeave || b[0] == serfJoin:
		var intent struct{ Node string }
		if err := Decode(b[1:], &intent); err != nil {
			return err
		}
		if len(intent.Node) > maxName {
			return fmt.Errorf("%w: member name too long (%d bytes)", errMalformed, len(intent.Node))
		}
		return nil
	case b[0] == serfQuery:
		return checkQuery(b[1:])
	case b[0] == serfQueryResponse:
		var r struct{ Payload []byte }
		if err := Decode(b[1:], &r); err != nil {
			return err
		}
		return checkNested(r.Payload, serfConflictResponse, serfKeyResponse)
	}
	return checkMsgpack(b[1:])
}

// checkQuery rejects empty filters and empty keyring payloads, on which serf panics, and validates their contents.
func checkQuery(b []byte) error {
	var q struct {
		Name    string
		Filters [][]byte
		Payload []byte
	}
	if err := Decode(b, &q); err != nil {
		return err
	}
	for _, f := range q.Filters {
		if len(f) == 0 {
			return errMalformed
		}
		if err := checkMsgpack(f[1:]); err != nil {
			return err
		}
	}
	if strings.HasPrefix(q.Name, "_serf_") && strings.HasSuffix(q.Name, "-key") {
		if len(q.Payload) == 0 {
			return errMalformed
		}
		return checkMsgpack(q.Payload[1:])
	}
	return nil
}
