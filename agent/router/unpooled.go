package router

import (
	"context"

	"lictor/internal/rpc"
)

// CallUnpooled calls a Lictor server on a new connection, which it closes afterwards.
func (p *Pool) CallUnpooled(ctx context.Context, t rpc.Target, h rpc.Header, method string, args []byte) ([]byte, error) {
	return p.lictor.CallUnpooled(ctx, t, h, method, args)
}
