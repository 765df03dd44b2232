package catalog

import (
	"lictor/internal/rpc"
)

// PeerQuery returns the name under which agents of 0.12.0 send a query whose Peer is set. It goes with support for them.
func PeerQuery[A comparable, R any](q rpc.Query[A, R]) rpc.Query[A, R] {
	return rpc.Query[A, R]{Name: "Peer" + q.Name}
}
