package server

import (
	"context"

	"github.com/tinylib/msgp/msgp"

	"lictor/internal/foundation/fairqueue"
	"lictor/internal/foundation/sys/heapsize"
	"lictor/internal/rpc"
)

// encodeReply encodes the reply to another agent's method call. A large one waits for memory and for its turn.
func (s *Server) encodeReply(ctx context.Context, r *request, reply any) (encoded []byte, err error) {
	var size int
	if sizer, ok := reply.(msgp.Sizer); ok {
		size = sizer.Msgsize()
	} else {
		size = heapsize.Of(reply)
	}
	if size <= fairqueue.FreeCost || r.traits.Class == rpc.ClassCluster {
		return rpc.Append(nil, reply)
	}
	r.call.Grant, err = s.Views.Queue.Encode(ctx, r.Origin().Caller(), size, func(*fairqueue.Work) (held int, err error) {
		encoded, err = rpc.Append(nil, reply)
		return cap(encoded), err
	})
	return encoded, err
}
