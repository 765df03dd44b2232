package consulwire

import (
	"cmp"
	"context"
	"errors"

	"github.com/hashicorp/go-msgpack/v2/codec"

	"lictor/internal/foundation/fairqueue"
	"lictor/internal/foundation/sys/heapsize"
	"lictor/internal/rpc"
)

// inTurn runs fn in the fair queue. The transport has put the agent's address in ctx, but the token is among the arguments.
func inTurn(ctx context.Context, token string, fn func(*fairqueue.Work) error) error {
	origin := rpc.OriginOf(ctx)
	origin.Token = token
	return origin.Do(ctx, fn)
}

// convertInTurn is ConvertRows in the fair queue, for a list that grows with the state. It fails only if ctx ends.
func convertInTurn[F, T any](ctx context.Context, token string, rows []F, convert func(F) T) (converted []T, err error) {
	if len(rows)*fairqueue.RowCost <= fairqueue.FreeCost {
		return ConvertRows(rows, convert), nil
	}
	err = inTurn(ctx, token, func(w *fairqueue.Work) error {
		w.Count(len(rows) * fairqueue.RowCost) // wait before the result is allocated
		converted = ConvertRows(rows, func(row F) T {
			w.Count(fairqueue.RowCost)
			return convert(row)
		})
		return nil
	})
	return converted, err
}

// EncodeReply is Encode for the reply to a request with these arguments. A reply that proves large is encoded again in the fair
// queue, so that a small one does not pay for decoding the token. The Origin of ctx must have a queue. The caller must release
// the grant once the reply is sent.
func EncodeReply(ctx context.Context, args []byte, values ...any) ([]byte, *fairqueue.Grant, error) {
	var b replyBuffer
	if err := b.encode(values); !b.large {
		return b.data, nil, err
	}
	origin := rpc.OriginOf(ctx)
	origin.Token = TokenOf(args)
	grant, err := origin.Queue.Encode(ctx, origin.Caller(), fairqueue.FreeCost+heapsize.Of(values), func(w *fairqueue.Work) (int, error) {
		b = replyBuffer{data: b.data[:0], queued: true, work: w}
		err := b.encode(values)
		return cap(b.data), err
	})
	if err != nil {
		return nil, nil, cmp.Or(ctx.Err(), err) // the codec turns the panic that unwinds canceled work into an error
	}
	return b.data, grant, nil
}

var errLargeReply = errors.New("reply is too large to encode outside the queue")

// A replyBuffer counts the bytes of a reply. Outside the queue it accepts only fairqueue.FreeCost of them.
type replyBuffer struct {
	data          []byte
	work          *fairqueue.Work
	queued, large bool
}

func (b *replyBuffer) encode(values []any) error {
	encoder := codec.NewEncoder(b, handle)
	for _, v := range values {
		if err := encoder.Encode(v); err != nil {
			return err
		}
	}
	return nil
}

// Write implements io.Writer.
func (b *replyBuffer) Write(p []byte) (int, error) {
	if !b.queued && len(b.data)+len(p) > fairqueue.FreeCost {
		b.large = true
		return 0, errLargeReply
	}
	b.work.Count(len(p))
	b.data = append(b.data, p...)
	return len(p), nil
}
