package client

import (
	"context"

	"lictor/internal/foundation/fairqueue"
	"lictor/internal/rpc"
)

// Call implements rpc.Caller.
func (c *Client) Call(ctx context.Context, h rpc.Header, method string, args, reply any) error {
	traits, ok := c.cfg.Registry.Traits(method)
	if !ok {
		return rpc.Unknown("method", method)
	}
	buffer := rpc.BufferFor(args)
	defer buffer.Release()
	body, err := rpc.Append(buffer.Space(), args)
	if err != nil {
		return err
	}
	encoded, err := c.Router.Call(ctx, h, method, body, traits)
	if err != nil {
		return c.noteRefusal(h, err)
	}
	queue, caller, size := c.Views.Queue, h.Origin().Caller(), len(encoded)
	if traits.Class == rpc.ClassCluster {
		caller.Lane = fairqueue.Exempt
	}
	grant, fits := queue.Memory.TryReceive(caller, size)
	if !fits && traits.ReadOnly && traits.Idempotent { // drop the reply, and read again when there is memory for it
		if grant, err = queue.Memory.Receive(ctx, caller, size); err != nil {
			return err
		}
		h.Repeat = true
		if encoded, err = c.Router.Call(ctx, h, method, body, traits); err != nil {
			grant.Release()
			return c.noteRefusal(h, err)
		}
	}
	defer grant.Release()
	return queue.Compute(ctx, caller, len(encoded), func(*fairqueue.Work) error { return rpc.Decode(encoded, reply) })
}
